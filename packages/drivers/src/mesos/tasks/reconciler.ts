import type { Logger } from '@waiter/base'
import type { Timers } from '@waiter/schedulers'
import { pause } from '@waiter/schedulers/driver'
import type { Subscription } from '../api/subscription.ts'
import type { Task } from '../state/service-table.ts'
import { nameOf } from './task-records.ts'
import type { TaskTracker } from './task-tracker.ts'

/** The waits between two rounds double from the first to the longest. */
interface Pace {
  readonly firstMs: number
  readonly longestMs: number
}

const OPEN_QUESTIONS: Pace = { firstMs: 1_000, longestMs: 10_000 }
/** After a failover, agents return within minutes and the master announces none of their tasks. */
const ALL_TASKS: Pace = { firstMs: 15_000, longestMs: 120_000 }
const TASKS_PER_CALL_MAX = 1_000

export interface ReconcilerOptions {
  readonly tracker: TaskTracker
  readonly timers: Timers
  readonly log: Logger
}

/**
 * Compares Waiter's tasks with the master's during one subscription. Explicit reconciliation finds tasks that are gone, and
 * implicit reconciliation finds tasks that should not run. Mesos can drop any call, and a new master is silent about agents
 * that have not returned. So questions and kills are repeated until they are answered.
 */
export class Reconciler {
  readonly #subscription: Subscription
  readonly #options: ReconcilerOptions
  /** Tasks that are not confirmed as running. */
  readonly #open: Set<string>
  /** Tasks from before this subscription that the master has said nothing about. */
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

  /** Must be called after the launch of a task, and after each of its updates. */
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

  /** Tasks that the implicit reconciliation does not confirm are asked about by name in the next round. */
  #doubtAll(): void {
    // Other tasks are open already, or their ACCEPT is under way and the master would call them gone.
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
      await pause(this.#options.timers, delayMs, signal)
    }
  }
}
