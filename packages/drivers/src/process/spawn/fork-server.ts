import { type ChildProcess, fork } from 'node:child_process'
import type { Logger } from '@waiter/base'
import type { ForkReport, ForkRequest } from './fork-server-main.ts'
import type { Child, Exit, ShellSpawn } from './spawn-shell.ts'

/**
 * How long the fork server (a helper process that spawns instances) may be silent. It then counts as stuck if a spawn
 * request is pending, because a fork takes only milliseconds, or as unused if it has no children.
 */
const SILENCE_MS_MAX = 30_000
/** V8 flags that keep the fork server's memory use low. */
const ENGINE_FLAGS = ['--max-semi-space-size=1', '--single-threaded', '--no-opt', '--no-maglev']

/**
 * A small process that starts shells and reports their exits.
 *
 * Node forks without `vfork`. A fork blocks the calling thread for a time that grows with the memory of the process, and every
 * page that it writes afterwards costs a fault. The fork server has little memory and can use another core.
 */
export class ForkServer {
  readonly #process: ChildProcess
  readonly #log: Logger
  readonly #starts = new Map<number, PromiseWithResolvers<Child>>()
  readonly #exits = new Map<number, (exit: Exit | null) => void>()
  readonly #silence: NodeJS.Timeout
  readonly #started = Promise.withResolvers<void>()
  #isOpen = true
  #nextId = 0

  constructor(log: Logger) {
    this.#log = log
    this.#process = fork(new URL('fork-server-main.ts', import.meta.url), {
      execArgv: ENGINE_FLAGS,
      env: { ...process.env, NODE_OPTIONS: '' },
      detached: true, // Ctrl-C does not reach it: it reports the exits of the instances that Waiter then stops
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    this.#process.on('message', (report: ForkReport) => this.#onReport(report))
    this.#process.on('error', cause => this.#fail(String(cause)))
    this.#process.on('disconnect', () => this.#fail('it has exited'))
    this.#silence = setTimeout(() => this.#onSilence(), SILENCE_MS_MAX).unref()
  }

  /** Resolves when the server is ready or has failed. */
  get started(): Promise<void> {
    return this.#started.promise
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Starts a shell. The server must be started and open. If this throws, the shell may still be running. */
  spawn(wanted: ShellSpawn): Promise<Child> {
    if (this.#starts.size === 0) this.#silence.refresh()
    const request: ForkRequest = { id: this.#nextId++, wanted }
    const start = Promise.withResolvers<Child>()
    this.#starts.set(request.id, start)
    this.#process.send(request)
    return start.promise
  }

  /** Ends the server. Its children keep running. */
  close(): void {
    this.#isOpen = false
    this.#started.resolve()
    clearTimeout(this.#silence)
    if (this.#process.pid !== undefined) this.#process.kill('SIGKILL')
    for (const start of this.#starts.values()) start.reject(new Error('the fork server has ended'))
    for (const resolve of this.#exits.values()) resolve(null)
    this.#starts.clear()
    this.#exits.clear()
  }

  #onReport(report: ForkReport): void {
    if (!this.#isOpen) return
    this.#silence.refresh()
    switch (report.kind) {
      case 'ready':
        this.#started.resolve()
        return
      case 'started': {
        const { id, pid, startTicks } = report
        const exited = new Promise<Exit | null>(resolve => this.#exits.set(id, resolve))
        take(this.#starts, id)?.resolve({ pid, startTicks, exited, detach: () => undefined })
        return
      }
      case 'failed':
        take(this.#starts, report.id)?.reject(Object.assign(new Error(report.message), { code: report.code }))
        return
      case 'exited':
        take(this.#exits, report.id)?.(report.exit)
        return
      default:
        this.#log.warn(...report.warning)
    }
  }

  #onSilence(): void {
    if (this.#starts.size > 0) this.#fail(`it has not answered for ${SILENCE_MS_MAX} ms`)
    else if (this.#exits.size === 0) this.close()
  }

  #fail(cause: string): void {
    if (!this.#isOpen) return
    this.#log.warn(
      { cause, instances: this.#exits.size },
      'the fork server failed; its instances keep running, but their exit codes will be unknown',
    )
    this.close()
  }
}

function take<Value>(map: Map<number, Value>, id: number): Value | undefined {
  const value = map.get(id)
  map.delete(id)
  return value
}
