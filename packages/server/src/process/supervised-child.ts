import { fork } from 'node:child_process'
import { type BackoffLimits, computeRetryMs, type Logger, WaiterError } from '@waiter/base'
import { type ChildHandle, InnerChild } from './channel.ts'
import type { ChildAddresses, ChildNews, FromChild, NewsForChild, StartMessage, ToChild } from './messages.ts'

/** The longest restart delay of a crash-looping child. The first restart is immediate, and then the delay doubles. */
const RESTART: BackoffLimits = { firstMs: 100, maxMs: 5_000 }
/** A child that has run this long resets the restart back-off. */
const HEALTHY_AFTER_MS = 10_000
/** The time that a child gets to exit after its grace period, before SIGKILL. */
const STOP_SLACK_MS = 2_000
/** How long a stop waits for the restart of a child that has to stop the instances. */
const RESTART_WAIT_MS_MAX = 20_000
/** Limits malloc arenas. By default glibc gives each thread its own, which wastes 2 to 3 MiB per process. */
export const MALLOC_SETTINGS = { MALLOC_ARENA_MAX: '1' }

/** The flags of a child, and the listeners for its events. */
export interface SupervisedChildOptions {
  /** Flags for Node and V8, in addition to those of this process. */
  readonly engineFlags?: readonly string[]
  /** If true, the child runs in this process, which must have been started with its flags. */
  readonly isInner?: boolean | undefined
  /** Called when the child is ready, also after a restart, when its addresses may differ. */
  readonly onReady?: (addresses: ChildAddresses) => void
  readonly onNews?: (news: ChildNews) => void
  /** Called when the child has died and will be restarted. */
  readonly onDeath?: () => void
}

/** Keeps one child process alive until `stop`. */
export class SupervisedChild {
  readonly #entry: string
  readonly #log: Logger
  readonly #options: SupervisedChildOptions
  readonly #startMessage: () => StartMessage
  #process: ChildHandle | undefined
  /** The last process that has finished its start. */
  #ready: ChildHandle | undefined
  #addresses: ChildAddresses | undefined
  #isStopping = false
  #restartTimer: NodeJS.Timeout | undefined
  /** Set while the child is being restarted. Resolves when that attempt has succeeded or failed. */
  #attempt: PromiseWithResolvers<void> | undefined
  #deaths = 0
  #startedAtMs = 0
  /** The deadline of a child that is stopping. */
  #deadline: NodeJS.Timeout | undefined

  /**
   * @param entry the file that the child runs
   * @param startMessage called for each start, while `addresses` still has the previous ones, so that they can be reused
   */
  constructor(entry: string, startMessage: () => StartMessage, log: Logger, options: SupervisedChildOptions = {}) {
    this.#entry = entry
    this.#startMessage = startMessage
    this.#log = log
    this.#options = options
  }

  get pid(): number | undefined {
    return this.#process?.pid
  }

  /** The pid, unless the child is still starting or has ended. */
  get readyPid(): number | undefined {
    return this.#ready?.connected ? this.#ready.pid : undefined
  }

  /** The child's current or last addresses. Undefined before its first start. */
  get addresses(): ChildAddresses | undefined {
    return this.#addresses
  }

  /** Sends a message to the child if it is running. */
  send(message: NewsForChild): void {
    if (this.#process?.connected) this.#process.send(message satisfies ToChild)
  }

  /**
   * Starts the child and waits until it serves.
   *
   * @returns its address
   * @throws WaiterError if the child fails to start
   */
  async start(): Promise<string> {
    this.#isStopping = false
    const address = await this.#launch()
    this.#superviseCurrent()
    return address
  }

  /**
   * Asks the child to stop within `graceMs`, and kills it otherwise. Resolves when it has exited. See `StopMessage` for
   * `stopsInstances` and `lingerMs`.
   */
  async stop(graceMs: number, stopsInstances = false, lingerMs = 0): Promise<void> {
    // Only a child that has started can stop the instances, which have outlived its predecessor.
    if (stopsInstances && this.#attempt !== undefined) {
      const late = setTimeout(this.#attempt.resolve, RESTART_WAIT_MS_MAX)
      await this.#attempt.promise
      clearTimeout(late)
    }
    this.#isStopping = true
    clearTimeout(this.#restartTimer)
    this.#endAttempt()
    const child = this.#process
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const gone = new Promise<void>(resolve => child.once('exit', () => resolve()))
    this.#setDeadline(child, lingerMs + graceMs)
    if (child.connected) child.send({ kind: 'stop', graceMs, stopsInstances, lingerMs } satisfies ToChild)
    else child.kill('SIGKILL')
    await gone
    clearTimeout(this.#deadline)
  }

  #endAttempt(): void {
    this.#attempt?.resolve()
    this.#attempt = undefined
  }

  #setDeadline(child: ChildHandle, graceMs: number): void {
    clearTimeout(this.#deadline)
    this.#deadline = setTimeout(() => child.kill('SIGKILL'), graceMs + STOP_SLACK_MS)
  }

  #launch(): Promise<string> {
    this.#startedAtMs = performance.now()
    const execArgv = [...process.execArgv, ...(this.#options.engineFlags ?? [])]
    const env = { ...MALLOC_SETTINGS, ...process.env }
    const child: ChildHandle = this.#options.isInner
      ? new InnerChild(this.#entry)
      : fork(this.#entry, [], { execArgv, env, stdio: ['ignore', 2, 2, 'ipc'] })
    this.#process = child
    child.send(this.#startMessage() satisfies ToChild)
    return new Promise((resolve, reject) => {
      child.on('message', (message: FromChild) => {
        switch (message.kind) {
          case 'ready':
            this.#ready = child
            this.#addresses = message
            resolve(message.address)
            this.#options.onReady?.(message)
            break
          case 'failed':
            reject(new WaiterError(message.message, { code: message.code }))
            break
          case 'stops-instances':
            if (this.#isStopping) this.#setDeadline(child, message.withinMs)
            break
          default:
            this.#options.onNews?.(message)
        }
      })
      // Keep this listener for the child's lifetime, because an unhandled error event would crash this process.
      child.on('error', error => reject(error))
      child.once('exit', (code, signal) =>
        reject(
          new WaiterError(`a process of the node ended while starting (${signal ?? code})`, { code: 'WTR_CHILD_DIED' }),
        ),
      )
    })
  }

  #superviseCurrent(): void {
    this.#process?.once('exit', (code, signal) => {
      if (!this.#isStopping) this.#restart(`${signal ?? `exit code ${code}`}`)
    })
    const child = this.#process
    if (child && !this.#isStopping && (child.exitCode !== null || child.signalCode !== null))
      this.#restart('early death')
  }

  #restart(cause: string): void {
    if (performance.now() - this.#startedAtMs > HEALTHY_AFTER_MS) this.#deaths = 0
    const delayMs = this.#deaths === 0 ? 0 : computeRetryMs(RESTART, this.#deaths, Math.random)
    this.#deaths += 1
    this.#attempt = Promise.withResolvers()
    this.#options.onDeath?.()
    this.#log.warn({ entry: this.#entry, cause, delayMs }, 'a child process died; restarting it')
    this.#restartTimer = setTimeout(() => {
      if (this.#isStopping) return
      this.#launch().then(
        () => {
          this.#endAttempt()
          this.#superviseCurrent()
        },
        error => {
          this.#endAttempt()
          this.#log.error({ err: error }, 'could not restart a child process; retrying')
          this.#process?.kill('SIGKILL')
          if (!this.#isStopping) this.#restart('failed start')
        },
      )
    }, delayMs)
  }
}
