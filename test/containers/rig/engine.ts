// Starts, kills and asks the engine of one test host. It shares no code with Waiter's client, whose work it checks.
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { eventually } from '@waiter/testkit'
import { describeLogs, startDaemon } from './daemons.ts'
import { ADDRESSES, type EngineKind, type HostName, STATE, socketOf } from './layout.ts'

export interface ListedContainer {
  readonly Id: string
  readonly ImageID: string
  readonly State: string
  readonly Labels: Readonly<Record<string, string>>
}

const CALL_MS_MAX = 120_000

export class TestEngine {
  readonly kind: EngineKind
  readonly host: HostName
  readonly socket: string
  /** The address of its host. */
  readonly address: string
  /** These words in front of a command run it on the engine's host. */
  readonly wrapper: readonly string[]

  constructor(kind: EngineKind, host: HostName, wrapper: readonly string[] = []) {
    this.kind = kind
    this.host = host
    this.socket = socketOf(host)
    this.address = ADDRESSES[host]
    this.wrapper = wrapper
  }

  get pid(): number {
    return Number(readFileSync(this.#pidFile, 'utf8'))
  }

  get #pidFile(): string {
    return `${STATE}/${this.host}/engine.pid`
  }

  /** Starts the engine, or starts it again after `kill`. Resolves when it answers. */
  async start(): Promise<void> {
    const url = `unix://${this.socket}`
    const command = this.kind === 'docker' ? ['dockerd', `--host=${url}`] : ['podman', 'system', 'service', '-t0', url]
    rmSync(this.socket, { force: true })
    const daemon = startDaemon(`${this.kind}-${this.host}`, [...this.wrapper, ...command])
    writeFileSync(this.#pidFile, String(daemon.pid))
    const isUp = async (): Promise<boolean | undefined> =>
      daemon.exitCode === null ? await this.call('GET', '/_ping').then(Boolean, () => undefined) : false
    if (!(await eventually(isUp, `${this.kind} to answer`, { timeoutMs: CALL_MS_MAX })))
      throw new Error(`${this.kind} did not start on this machine:\n${describeLogs()}`)
  }

  /** Ends the process that serves the API, and waits for its end. After SIGKILL, the containers keep running. */
  async kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const { pid } = this
    process.kill(pid, signal)
    await eventually(() => !exists(pid) || undefined, `${this.kind} to end`, { timeoutMs: CALL_MS_MAX })
  }

  /** Calls the Docker Engine API. */
  async call(method: string, path: string, body?: unknown): Promise<{ status: number; text: string }> {
    const headers = { 'content-type': 'application/json' }
    const signal = AbortSignal.timeout(CALL_MS_MAX)
    const sent = request({ socketPath: this.socket, method, path, headers, signal, agent: false })
    sent.end(body === undefined ? undefined : JSON.stringify(body))
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    return { status: response.statusCode ?? 0, text: await text(response) }
  }

  /** Calls the API and parses the answer. Throws if the status is an error. */
  // biome-ignore lint/suspicious/noExplicitAny: tests read answers of many shapes; a wrong guess fails the test.
  async api(method: string, path: string, body?: unknown): Promise<any> {
    const { status, text } = await this.call(method, path, body)
    if (status >= 400) throw new Error(`${this.kind} answered ${status} to ${method} ${path}: ${text}`)
    return text === '' ? undefined : JSON.parse(text)
  }

  /** Lists all containers, also those that do not run. */
  containers(): Promise<ListedContainer[]> {
    return this.api('GET', '/containers/json?all=true')
  }

  async pull(image: string): Promise<void> {
    const { status, text } = await this.call('POST', `/images/create?fromImage=${encodeURIComponent(image)}`)
    if (status !== 200 || text.includes('"error"')) throw new Error(`${this.kind} cannot pull ${image}: ${text}`)
  }
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
