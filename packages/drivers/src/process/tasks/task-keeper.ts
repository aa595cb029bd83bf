import { once } from 'node:events'
import { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { CancelTimer, Clock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { waitAtMost } from '@waiter/schedulers/driver'
import {
  TASK_ENDS,
  type TaskEnd,
  type TaskInput,
  type TaskOutput,
  type TaskQuery,
  type TaskReceipt,
  type TaskReport,
  type TaskState,
} from '@waiter/services'
import { parseJson } from '../state-files.ts'
import { answerStarter, type KeeperCall, type KeeperPlan, LIFELINE_FD, listenAsKeeper } from './keeper-link.ts'
import type { RunTask, TaskControls, TaskKeeping } from './task-driver.ts'
import { TaskLog } from './task-log.ts'
import { TaskRecords, type TaskResult } from './task-records.ts'

/** A task is stopped when its client has been silent for this long. */
export const TASK_CLIENT_SILENT_MS_MAX = 60_000
/** How long a call waits for the command to take its input. */
const INPUT_MS_MAX = 5_000

/**
 * The program of a keeper: the process that runs one task, holds it to its limits, and stores its outcome. It belongs to
 * no control process, so a crash, a reload or a new leader does not affect a task without a lifeline.
 */
export async function keepTask<Launch>(run: RunTask<Launch>): Promise<void> {
  const [folder = '', id = ''] = process.argv.slice(2)
  const records = new TaskRecords(folder)
  const plan = parseJson(await text(process.stdin)) as KeeperPlan<Launch> | undefined
  if (plan === undefined) {
    const isOwn = records.readClaim(id)?.keeper?.pid === process.pid && !records.isFinished(id)
    if (isOwn) records.finish(id, { state: TASK_ENDS.barred('Waiter ended on its host') })
    return
  }
  process.chdir(records.pathOf(id))
  const keeper = new TaskKeeper(plan, systemClock)
  const answer = (call: KeeperCall): Promise<object> => keeper.answer(call)
  const server = listenAsKeeper(answer)
  const stop = (why: string) => (): void => void keeper.answer({ kind: 'stop', why })
  process.on('SIGTERM', stop('its host is stopping'))
  if (plan.follower === 'starter') {
    server.on('error', () => undefined) // The disk may have no sockets. The starter needs none.
    const onGone = stop('its client has gone')
    answerStarter(new Socket({ fd: LIFELINE_FD }).on('error', onGone).on('end', onGone).unref(), answer)
  }
  await keeper.run(run, result => records.finish(id, result))
  server.close()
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
    this.#cancelSilence?.()
    store({ state, log: this.#log.copy() })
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

  async answer(call: KeeperCall): Promise<object> {
    if (call.kind === 'read') return await this.#read(call.query)
    if (call.kind === 'send') return await this.#send(call.input)
    this.#stopping.abort(TASK_ENDS.stopped(call.why))
    return {}
  }

  async #read({ from, waitMs, user }: TaskQuery): Promise<TaskReport> {
    if (user !== undefined || this.#plan.follower === 'starter') {
      this.#noteClient()
      this.#log.dropBefore(from)
      if (!this.#log.isFull) this.#resume()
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
