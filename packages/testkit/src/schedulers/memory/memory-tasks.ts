import { isTaskOver, reportTaskState, TASK_ENDS } from '@waiter/applications'
import type { Clock } from '@waiter/base'
import { type HostTasks, schedulerError, type TaskRunner } from '@waiter/schedulers'
import { waitAtMost } from '@waiter/schedulers/driver'
import type {
  KeptFiles,
  NotedTask,
  TaskOrder,
  TaskQuery,
  TaskReceipt,
  TaskRef,
  TaskReport,
  TaskRoom,
  TaskState,
} from '@waiter/services'

interface MemoryTask {
  /** Undefined if the task was stopped before it began. */
  readonly order: TaskOrder | undefined
  state: TaskState
  output: Buffer
  readonly over: PromiseWithResolvers<void>
}

/** Tasks without processes. Each runs until its time limit, or until the test calls `exit` or `lose`. */
export class MemoryTasks implements TaskRunner, HostTasks {
  readonly all: Map<string, MemoryTask> = new Map()
  /** Called when a command begins. */
  onBegin: (id: string, order: TaskOrder) => void = () => undefined
  readonly #place: string
  readonly #clock: Clock

  constructor(place: string, clock: Clock) {
    this.#place = place
    this.#clock = clock
  }

  /** Ends a running task. Its output appears at once. */
  exit(id: string, exitCode: number, output = ''): void {
    this.#end(id, TASK_ENDS.exited(exitCode), output)
  }

  /** Ends all running tasks without an outcome, as a power loss does. */
  lose(): void {
    for (const id of this.all.keys()) this.#end(id, { kind: 'lost' })
  }

  async place(_definition: unknown, avoided: readonly string[] = []): Promise<string> {
    if (avoided.includes(this.#place)) throw schedulerError('WTR_NO_HOST', 'There is no other place.')
    return this.#place
  }

  async check(): Promise<TaskRoom> {
    return { isFull: false }
  }

  async list(): Promise<readonly NotedTask[]> {
    return [...this.all].flatMap(([id, { order, state }]) =>
      order?.note === undefined || isTaskOver(state) ? [] : [{ id, note: order.note }],
    )
  }

  async survey(adopt: (task: NotedTask) => Promise<void>): Promise<void> {
    await Promise.all((await this.list()).map(adopt))
  }

  async start({ id }: TaskRef, order: TaskOrder): Promise<void> {
    if (this.all.has(id)) return
    const { over } = this.#add(id, order)
    const { timeMsMax } = order
    void over.promise.then(this.#clock.schedule(timeMsMax, () => this.#end(id, TASK_ENDS.timeLimit(timeMsMax))))
    this.onBegin(id, order)
  }

  async read({ id }: TaskRef, query: TaskQuery): Promise<TaskReport> {
    const task = this.all.get(id)
    if (task === undefined) return reportTaskState({ kind: 'unknown' }, query)
    if (!isTaskOver(task.state) && query.waitMs > 0) await waitAtMost(this.#clock, query.waitMs, task.over.promise)
    const base64 = task.output.subarray(query.from).toString('base64')
    if (base64 === '') return reportTaskState(task.state, query)
    return { state: task.state, output: [{ stream: 'stdout', base64 }], next: task.output.length, skipped: 0 }
  }

  async send(): Promise<TaskReceipt> {
    return { taken: 0 }
  }

  async stop({ id }: TaskRef, why: string): Promise<void> {
    const { order } = this.all.get(id) ?? this.#add(id, undefined)
    this.#end(id, order === undefined ? TASK_ENDS.barred(why) : TASK_ENDS.stopped(why))
  }

  async keepFiles(): Promise<KeptFiles> {
    return { kind: 'unchanged' }
  }

  #add(id: string, order: TaskOrder | undefined): MemoryTask {
    const task: MemoryTask = {
      order,
      state: { kind: 'running' },
      output: Buffer.alloc(0),
      over: Promise.withResolvers(),
    }
    this.all.set(id, task)
    return task
  }

  #end(id: string, state: TaskState, output = ''): void {
    const task = this.all.get(id)
    if (task === undefined || isTaskOver(task.state)) return
    task.state = state
    task.output = Buffer.from(output)
    task.over.resolve()
  }
}
