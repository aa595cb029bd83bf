import { sleep, WorkQueue } from '@waiter/base'
import type { NotedTask } from '@waiter/services'
import type { HostTasks } from '../tasks.ts'
import type { PlacementOptions } from './placement.ts'

const HOSTS_AT_ONCE = 64
/** How long a new leader waits for the answers. A host that hangs must not keep all single instances from starting. */
const ANSWER_MS_MAX = 3_000

type TaskSurveyOptions = Pick<PlacementOptions, 'followers' | 'clock' | 'log'>

/** Asks the hosts which tasks they run, because the store may have lost its records of them. */
export class TaskSurvey {
  readonly #hosts: HostTasks
  readonly #options: TaskSurveyOptions
  readonly #stopped = new AbortController()
  readonly #answered = new AbortController()
  readonly #awaited = new Set<string>()
  #queue: WorkQueue | undefined

  constructor(hosts: HostTasks, options: TaskSurveyOptions) {
    this.#hosts = hosts
    this.#options = options
  }

  /** See `TaskRunner.survey`. */
  async run(adopt: (task: NotedTask) => Promise<void>): Promise<void> {
    const { followers, clock, log } = this.#options
    const work = async (hostId: string): Promise<void> => {
      if (followers.get(hostId)?.isReachable) await Promise.all((await this.#hosts.list(hostId)).map(adopt))
      this.#awaited.delete(hostId)
      if (this.#awaited.size === 0) this.#answered.abort()
    }
    const onError = (err: unknown, hostId: string): void =>
      log.debug({ err, hostId }, 'cannot ask a host for its tasks; retrying')
    const retry = { firstMs: 250, maxMs: 10_000, onError }
    this.#queue = new WorkQueue({ work, atOnce: HOSTS_AT_ONCE, retry, clock, signal: this.#stopped.signal })
    for (const hostId of followers.keys()) this.ask(hostId)
    if (followers.size > 0) await sleep(clock, ANSWER_MS_MAX, this.#answered.signal)
  }

  /** Call it when a host has connected. */
  ask(hostId: string): void {
    if (this.#queue === undefined) return
    this.#awaited.add(hostId)
    this.#queue.mark(hostId)
  }

  stop(): void {
    this.#stopped.abort()
    this.#answered.abort()
  }
}
