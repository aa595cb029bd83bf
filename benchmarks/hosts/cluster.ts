import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, request, type TestResponse, within } from '../../packages/testkit/src/index.ts'
import type { Hosts } from './namespaces.ts'

const HTTP_PORT = 9091
const GRPC_PORT = 9190
const START_MS_MAX = 60_000
const IDLE_SERVICE = { cmd: 'true', cpus: 1, mem: 64, version: '1' }
const START = fileURLToPath(new URL('../../scripts/start.mjs', import.meta.url))

interface RunningHost {
  readonly child: ChildProcess
  readonly exited: Promise<void>
}

/** A Waiter with one node on each host, and the calls that users make to it. */
export class Cluster {
  readonly #hosts: Hosts
  readonly #directory: string
  readonly #running = new Map<number, RunningHost>()

  constructor(hosts: Hosts, directory: string) {
    this.#hosts = hosts
    this.#directory = directory
  }

  /** Resolves when the host is ready. */
  async start(host: number, seed?: number): Promise<void> {
    const address = this.#hosts.address(host)
    const where = ['--host', address, '--advertise', address]
    const own = ['--nodes', '1', '--workers', '1', '--name', `h${host}`, '--data-dir', this.#dataOf(host)]
    const join =
      seed === undefined
        ? []
        : [
            ...['--join', `${this.#hosts.address(seed)}:${GRPC_PORT}`],
            ...['--secret-file', `${this.#dataOf(seed)}/cluster-secret`],
          ]
    const [command, words] = this.#hosts.command(host, [process.execPath, START, '--json', ...where, ...own, ...join])
    // Only the namespaces of the benchmark reach this address.
    const env = { ...process.env, WAITER_AUTHENTICATOR_CONFIG__ONE_USER__ALLOW_REMOTE_ACCESS: 'true' }
    const child = spawn(command, words, { env, detached: true, stdio: ['ignore', 'pipe', 'ignore'] })
    const exited = new Promise<void>(resolve => child.once('close', () => resolve()))
    this.#running.set(host, { child, exited })
    const ready = new Promise<void>(resolve => child.stdout?.once('data', () => resolve()))
    const died = exited.then(() => Promise.reject(new Error(`host ${host} did not start`)))
    await within(Promise.race([ready, died]), `host ${host} to be ready`, { timeoutMs: START_MS_MAX })
  }

  /** Sends a signal to all processes of a host. */
  signal(host: number, name: NodeJS.Signals): void {
    const pid = this.#running.get(host)?.child.pid
    if (pid === undefined) return
    try {
      process.kill(-pid, name)
    } catch {
      // Gone already.
    }
  }

  async kill(host: number): Promise<void> {
    this.signal(host, 'SIGKILL')
    await this.#running.get(host)?.exited
  }

  killAll(): void {
    for (const host of this.#running.keys()) this.signal(host, 'SIGKILL')
  }

  async stop(): Promise<void> {
    for (const { child, exited } of this.#running.values()) {
      child.kill('SIGINT')
      await within(exited, 'a host to stop', { timeoutMs: START_MS_MAX })
    }
    this.#running.clear()
  }

  writeOnce(host: number, token: string, description: object = IDLE_SERVICE): Promise<TestResponse> {
    return request({
      host: this.#hosts.address(host),
      port: HTTP_PORT,
      method: 'POST',
      path: `/token?token=${token}`,
      headers: { 'content-type': 'application/json', accept: 'application/json' },
      body: JSON.stringify(description),
      signal: AbortSignal.timeout(START_MS_MAX),
    })
  }

  async write(host: number, token: string, description?: object): Promise<void> {
    const { status, text } = await this.writeOnce(host, token, description)
    if (status !== 200) throw new Error(`writing ${token} at host ${host} was answered ${status}: ${text}`)
  }

  async untilWritten(host: number, token: string): Promise<void> {
    const attempt = async (): Promise<true | undefined> =>
      (await this.writeOnce(host, token)).status === 200 || undefined
    await eventually(attempt, `${token} to be written at host ${host}`)
  }

  async untilKnown(host: number, token: string): Promise<void> {
    const attempt = async (): Promise<true | undefined> =>
      (await this.read(host, `/token?token=${token}`)).status === 200 || undefined
    await eventually(attempt, `host ${host} to know ${token}`)
  }

  async untilVoters(host: number, count: number): Promise<void> {
    await eventually(async () => {
      const { members = [] } = JSON.parse((await this.read(host, '/cluster/members')).text)
      const isVoter = (member: Record<string, unknown>): boolean => member['role'] === 'voter' && !!member['active?']
      return members.filter(isVoter).length === count || undefined
    }, 'all hosts to vote')
  }

  async leader(asked: number): Promise<number> {
    const { leader } = JSON.parse((await this.read(asked, '/cluster/members')).text)
    return Number(/^h(\d)-/.exec(leader)?.[1])
  }

  read(host: number, path: string, method = 'GET'): Promise<TestResponse> {
    const signal = AbortSignal.timeout(START_MS_MAX)
    return request({ host: this.#hosts.address(host), port: HTTP_PORT, path, method, signal })
  }

  /** Sends a request to the service of a token. */
  call(host: number, token: string, method: string, timeoutMs: number, path = '/'): Promise<TestResponse> {
    const target = { host: this.#hosts.address(host), port: HTTP_PORT, path, method }
    return request({ ...target, headers: { 'x-waiter-token': token }, signal: AbortSignal.timeout(timeoutMs) })
  }

  #dataOf(host: number): string {
    return join(this.#directory, String(host))
  }
}
