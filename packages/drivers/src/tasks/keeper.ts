import { once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { TASK_ENDS } from '@waiter/applications'
import type { CancelTimer, Clock } from '@waiter/base'
import { waitAtMost } from '@waiter/schedulers/driver'
import type {
  TaskEnd,
  TaskInput,
  TaskOutput,
  TaskQuery,
  TaskReceipt,
  TaskReport,
  TaskState,
  TerminalSize,
} from '@waiter/services'
import { TaskLog, type TaskLogCopy } from './task-log.ts'

/** A task is stopped when its client has been silent for this long. */
export const TASK_CLIENT_SILENT_MS_MAX = 60_000
/** How long a call waits for the command to take its input. */
const INPUT_MS_MAX = 5_000

/** What a keeper is to do. On a host, the plan includes secrets, so it is never stored. */
export interface KeeperPlan<Launch> {
  readonly launch: Launch
  readonly timeMsMax: number
  readonly graceMs: number
  /** Who reads the output. The command waits for that reader, and is stopped when the reader has gone. */
  readonly follower: 'user' | 'starter' | 'nobody'
}

export type KeeperCall =
  | { readonly kind: 'read'; readonly query: TaskQuery }
  | { readonly kind: 'send'; readonly input: TaskInput }
  | { readonly kind: 'stop'; readonly why: string }

export interface TaskResult {
  readonly state: TaskEnd | { readonly kind: 'lost' }
  readonly log?: TaskLogCopy
}

/** Runs a task's command in its keeper. It resolves when nothing of it runs, with undefined if `stop` has ended it. */
export type RunTask<Launch> = (launch: Launch, keeper: TaskKeeping) => Promise<TaskEnd | undefined>

/** A keeper offers these functions to the code that runs its command. */
export interface TaskKeeping {
  readonly stop: AbortSignal
  /** The time from SIGTERM to SIGKILL. */
  readonly graceMs: number
  /** Takes the output of a stream. The keeper pauses `source` while its client is behind. */
  print(stream: TaskOutput['stream'], bytes: Buffer, source: Readable): void
  /** Says that the command has ended, so that its last output is taken without a pause. */
  flush(): void
  attach(controls: TaskControls): void
  /** Resolves when the client has all output, or the task is stopped. */
  untilRead(): Promise<void>
}

export interface TaskControls {
  readonly stdin: Writable
  signal(name: NonNullable<TaskInput['signal']>): void
  resize(size: TerminalSize): void
}

/** The state of one running task. */
export class TaskKeeper<Launch> implements TaskKeeping {
  readonly graceMs: number
  readonly #plan: KeeperPlan<Launch>
  readonly #clock: Clock
  readonly #log = new TaskLog()
  /** The reason of this abort becomes the task's result. */
  readonly #stopping = new AbortController()
  readonly #controls = Promise.withResolvers<TaskControls | undefined>()
  readonly #paused = new Set<Readable>()
  #news = Promise.withResolvers<void>()
  #state: TaskState = { kind: 'running' }
  #isFlushing = false
  #taken = 0
  /** The number of output bytes that the client has. */
  #readBytes = 0
  #onRead: () => void = () => undefined
  #cancelSilence: CancelTimer | undefined

  constructor(plan: KeeperPlan<Launch>, clock: Clock) {
    this.graceMs = plan.graceMs
    this.#plan = plan
    this.#clock = clock
  }

  get stop(): AbortSignal {
    return this.#stopping.signal
  }

  /** Runs the command. Readers learn of its end only when `store` has returned. */
  async run(runTask: RunTask<Launch>, store: (result: TaskResult) => void): Promise<void> {
    const { launch, timeMsMax } = this.#plan
    const cancelLimit = this.#clock.schedule(timeMsMax, () => this.#stopping.abort(TASK_ENDS.timeLimit(timeMsMax)))
    this.#noteClient()
    const state = (await runTask(launch, this)) ?? (this.stop.reason as TaskEnd)
    cancelLimit()
    try {
      store({ state, log: this.#log.copy() })
    } catch {
      // The disk has no room for the output, so the client reads it from here.
      await this.untilRead()
      store({ state, log: { start: this.#log.end, output: [] } })
    }
    this.#cancelSilence?.()
    this.#state = state
    this.#controls.resolve(undefined)
    this.#news.resolve()
  }

  print(stream: TaskOutput['stream'], bytes: Buffer, source: Readable): void {
    this.#log.add(stream, bytes)
    if (this.#plan.follower === 'nobody' || this.stop.aborted) this.#log.trim()
    else if (this.#log.isFull && !this.#isFlushing) this.#paused.add(source.pause())
    this.#news.resolve()
    this.#news = Promise.withResolvers()
  }

  flush(): void {
    this.#isFlushing = true
    this.#resume()
  }

  attach(controls: TaskControls): void {
    this.#controls.resolve(controls)
  }

  untilRead(): Promise<void> {
    return new Promise(resolve => {
      this.#onRead = () => {
        if (this.#plan.follower === 'nobody' || this.stop.aborted || this.#readBytes >= this.#log.end) resolve()
      }
      this.stop.addEventListener('abort', this.#onRead)
      this.#onRead()
    })
  }

  async answer(call: KeeperCall): Promise<object> {
    if (call.kind === 'read') return await this.#read(call.query)
    if (call.kind === 'send') return await this.#send(call.input)
    this.#stopping.abort(TASK_ENDS.stopped(call.why))
    return {}
  }

  async #read({ from, waitMs, user }: TaskQuery): Promise<TaskReport> {
    const { follower } = this.#plan
    if (follower === 'starter' || (follower === 'user' && user !== undefined)) {
      this.#noteClient()
      this.#log.dropBefore(from)
      if (!this.#log.isFull) this.#resume()
      this.#readBytes = from
      this.#onRead()
    }
    if (from >= this.#log.end) await this.#awaitNews(from, this.#clock.nowMs() + waitMs)
    return this.#log.report(this.#state, from)
  }

  async #awaitNews(from: number, untilMs: number): Promise<void> {
    const clock = this.#clock
    while (from >= this.#log.end && this.#state.kind === 'running' && clock.nowMs() < untilMs)
      await waitAtMost(clock, untilMs - clock.nowMs(), this.#news.promise)
  }

  async #send({ stdin, signal, size }: TaskInput): Promise<TaskReceipt> {
    this.#noteClient()
    const controls = await this.#controls.promise
    if (controls !== undefined && this.#state.kind === 'running') {
      if (size !== undefined) controls.resize(size)
      if (signal !== undefined) controls.signal(signal)
      if (stdin !== undefined) await this.#write(controls, stdin)
    }
    return { taken: this.#taken }
  }

  async #write({ stdin }: TaskControls, { at, base64, isLast }: NonNullable<TaskInput['stdin']>): Promise<void> {
    if (stdin.writableNeedDrain)
      await once(stdin, 'drain', { signal: AbortSignal.timeout(INPUT_MS_MAX) }).catch(() => undefined)
    if (stdin.writableNeedDrain || at > this.#taken) return
    const bytes = Buffer.from(base64, 'base64').subarray(this.#taken - at)
    this.#taken += bytes.length
    if (stdin.writable) stdin.write(bytes)
    if (isLast) stdin.end()
  }

  #noteClient(): void {
    if (this.#plan.follower !== 'user' || this.#state.kind !== 'running') return
    this.#cancelSilence?.()
    this.#cancelSilence = this.#clock.schedule(TASK_CLIENT_SILENT_MS_MAX, () =>
      this.#stopping.abort(TASK_ENDS.stopped('its client has gone')),
    )
  }

  #resume(): void {
    for (const source of this.#paused) source.resume()
    this.#paused.clear()
  }
}
