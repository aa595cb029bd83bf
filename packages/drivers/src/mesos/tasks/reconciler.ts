import { type Clock, type Logger, sleep } from '@waiter/base'
import type { Subscription } from '../api/subscription.ts'
import type { Task } from '../state/service-table.ts'
import { nameOf } from './task-records.ts'
import type { TaskTracker } from './task-tracker.ts'

/** An exponential back-off: the delay between rounds doubles from `firstMs` up to `longestMs`. */
interface Pace {
  readonly firstMs: number
  readonly longestMs: number
}

const OPEN_QUESTIONS: Pace = { firstMs: 1_000, longestMs: 10_000 }
/**
 * The back-off for implicit reconciliation. After a master failover, agents reregister within minutes, but the master
 * does not announce their tasks.
 */
const ALL_TASKS: Pace = { firstMs: 15_000, longestMs: 120_000 }
const TASKS_PER_CALL_MAX = 1_000

export interface ReconcilerOptions {
  readonly tracker: TaskTracker
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Reconciles Waiter's tasks with the master during one subscription. Explicit reconciliation finds tasks that are gone,
 * and implicit reconciliation finds tasks that should not run. Mesos can drop any call, and a new master reports
 * nothing about agents that have not reregistered, so reconciliation and kill calls are repeated until a status update
 * arrives.
 */
export class Reconciler {
  readonly #subscription: Subscription
  readonly #options: ReconcilerOptions
  /** The ids of tasks that the master has not confirmed as running, and that Waiter therefore keeps asking about. */
  readonly #open: Set<string>
  /** Tasks from before this subscription for which the master has not sent a status update yet. */
  readonly #unanswered: Set<string>

  constructor(subscription: Subscription, options: ReconcilerOptions) {
    this.#subscription = subscription
    this.#options = options
    this.#open = new Set(options.tracker.tasks.keys())
    this.#unanswered = new Set(this.#open)
  }

  start(): void {
    const rounds = [this.#repeat(ALL_TASKS, () => this.#doubtAll()), this.#repeat(OPEN_QUESTIONS, () => this.#insist())]
    Promise.all(rounds).catch(error => this.#subscription.fail(error))
  }

  /**
   * Updates whether the master must still be asked about this task. Call it after launching the task and after each of
   * its status updates.
   */
  review(taskId: string): void {
    const { tracker, log } = this.#options
    const task = tracker.tasks.get(taskId)
    if (task !== undefined && (task.instance === undefined || task.stored.isUnreachable)) this.#open.add(taskId)
    else this.#open.delete(taskId)
    if (this.#unanswered.delete(taskId) && this.#unanswered.size === 0)
      log.info({ tasks: tracker.tasks.size }, 'reconciled all tasks with Mesos')
  }

  ask(tasks: readonly Task[]): void {
    for (let from = 0; from < tasks.length; from += TASKS_PER_CALL_MAX) {
      const names = tasks.slice(from, from + TASKS_PER_CALL_MAX).map(({ stored }) => nameOf(stored))
      void this.#subscription.send({ type: 'RECONCILE', reconcile: { tasks: names } })
    }
  }

  /** Starts an implicit reconciliation. Tasks that it does not confirm are reconciled explicitly in the next round. */
  #doubtAll(): void {
    // Skip tasks that have never been reported as running. Either they are already awaiting reconciliation (`#open`),
    // or their launch call is still in flight, in which case the master would wrongly report them as gone.
    for (const [id, { instance }] of this.#options.tracker.tasks) if (instance !== undefined) this.#open.add(id)
    void this.#subscription.send({ type: 'RECONCILE', reconcile: { tasks: [] } })
  }

  #insist(): void {
    const { tasks, pendingKills } = this.#options.tracker
    for (const id of this.#open) if (!tasks.has(id)) this.review(id)
    this.ask([...this.#open].flatMap(id => tasks.get(id) ?? []))
    for (const kill of pendingKills.values()) void this.#subscription.send({ type: 'KILL', kill })
  }

  async #repeat({ firstMs, longestMs }: Pace, round: () => void): Promise<void> {
    const { signal } = this.#subscription
    for (let delayMs = firstMs; !signal.aborted; delayMs = Math.min(2 * delayMs, longestMs)) {
      round()
      await sleep(this.#options.clock, delayMs, signal)
    }
  }
}
