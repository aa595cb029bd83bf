import type { Clock } from '@waiter/base'
import type { Offer } from '../api/messages.ts'
import type { Subscription } from '../api/subscription.ts'
import type { Service, ServiceTable } from '../state/service-table.ts'
import type { Reconciler } from '../tasks/reconciler.ts'
import { createTaskInfo, type TaskSettings } from '../tasks/task-info.ts'
import { createStoredTask } from '../tasks/task-records.ts'
import type { TaskTracker } from '../tasks/task-tracker.ts'
import type { AgentHistory } from './agent-history.ts'
import { isMaintenanceDue } from './maintenance.ts'
import { type Demand, LAUNCHES_PER_ROUND_MAX, type Placement, placeTasks } from './place-tasks.ts'
import { ResourcePool } from './resource-pool.ts'

/**
 * Tells the master not to offer declined resources to Waiter again for 30 s. Waiter lifts this filter when it needs new
 * instances, and the filter does not apply to newly freed resources.
 */
const FILTERS = { refuse_seconds: 30 }
/**
 * How long a service waits for an offer of another agent before it uses one on which it has failed. The offers of
 * different agents need not arrive together.
 */
const BETTER_OFFER_MS = 1_000
/** While a service waits for a better offer, declined resources must come back soon, in case none arrives. */
const BRIEF_FILTERS = { refuse_seconds: 0.5 }

export interface OfferLoopOptions {
  readonly services: ServiceTable
  readonly tracker: TaskTracker
  readonly agents: AgentHistory
  readonly taskSettings: TaskSettings
  readonly clock: Clock
}

/**
 * Accepts or declines every Mesos resource offer immediately, and requests offers only while instances are missing.
 * Batches of offers are handled one at a time, so a call that stops offers (DECLINE, SUPPRESS) never arrives after a
 * later call that asks for them again (REVIVE).
 */
export class OfferLoop {
  readonly #options: OfferLoopOptions
  readonly #subscription: Subscription
  readonly #reconciler: Reconciler
  readonly #offers = new Map<string, Offer>()
  /**
   * The services that have been matched against every offer since Waiter last asked for all offers again (REVIVE). Any
   * other service might fit an offer that Waiter has declined, and that the master is therefore withholding.
   */
  #covered = new Set<Service>()
  #isSuppressed = true
  #isRunning = false
  #isDue = false

  constructor(subscription: Subscription, reconciler: Reconciler, options: OfferLoopOptions) {
    this.#subscription = subscription
    this.#reconciler = reconciler
    this.#options = options
  }

  add(offers: readonly Offer[]): void {
    for (const offer of offers) {
      this.#offers.set(offer.id.value, offer)
      this.#options.agents.noteOffer(offer.agent_id.value)
    }
    this.wake()
  }

  rescind(offerId: string): void {
    this.#offers.delete(offerId)
  }

  /** Schedules a round, because the demand for instances may have changed. */
  wake(): void {
    this.#isDue = true
    if (this.#isRunning) return
    this.#isRunning = true
    setImmediate(() => void this.#run().catch(error => this.#subscription.fail(error)))
  }

  async #run(): Promise<void> {
    while (this.#isDue && !this.#subscription.signal.aborted) {
      this.#isDue = false
      if (this.#offers.size > 0) await this.#answerOffers()
      await this.#signalDemand()
    }
    this.#isRunning = false
  }

  async #answerOffers(): Promise<void> {
    const { services, clock } = this.#options
    const offers = [...this.#offers.values()]
    this.#offers.clear()
    const postponed = this.#askAboutReturnedTasks(offers)
    const demands = services.waiting().flatMap(service => (postponed.has(service) ? [] : this.#toDemand(service)))
    const usable = offers.filter(offer => !isMaintenanceDue(offer.unavailability, clock.wallMs()))
    const placements = placeTasks(usable, demands, Math.random)
    const isPassingOver = demands.some(({ rank }) => usable.some(offer => !Number.isFinite(rank(offer.agent_id.value))))
    const filters = isPassingOver ? BRIEF_FILTERS : FILTERS
    const calls = placements.map(placement => this.#launch(placement, filters))

    const isCutShort = placements.flatMap(({ launches }) => launches).length === LAUNCHES_PER_ROUND_MAX
    const unserved = isCutShort ? [] : services.waiting()
    this.#covered = new Set(unserved.filter(service => this.#covered.has(service) && !postponed.has(service)))

    const used = new Set(placements.flatMap(placement => placement.offers))
    const isUnused = (offer: Offer): boolean => !used.has(offer)
    const offer_ids = offers.filter(isUnused).map(({ id }) => id)
    this.#noteLacks(unserved, usable.filter(isUnused))
    if (offer_ids.length > 0) calls.push(this.#subscription.send({ type: 'DECLINE', decline: { offer_ids, filters } }))
    await Promise.all(calls)
  }

  #toDemand(service: Service): Demand<Service> {
    const { services, agents } = this.#options
    const { id, effective: needs } = service.definition
    const isChoosy = services.measureWaitMs(service) < BETTER_OFFER_MS && agents.hasAlternative(id)
    const rank = (agentId: string): number => {
      const failures = agents.failures.rank(id, agentId)
      return isChoosy && failures > 0 ? Number.POSITIVE_INFINITY : failures
    }
    const agentIds = Array.from(service.tasks, ({ stored }) => stored.agentId)
    return { service, needs, missing: services.countMissing(service), agentIds, rank }
  }

  #noteLacks(unserved: readonly Service[], declined: readonly Offer[]): void {
    const pools =
      unserved.length === 0 ? [] : declined.map(({ resources = [] }) => new ResourcePool(resources, Math.random))
    for (const service of unserved) {
      const lacks = [...new Set(pools.flatMap(pool => pool.lacks(service.definition.effective)))].sort()
      if (lacks.length === 0 || lacks.join() === service.lacks?.join()) continue
      service.lacks = lacks
      this.#options.services.refresh(service)
    }
  }

  /**
   * Asks the master for the state of unreachable tasks whose agent is sending offers again. Returns the services of
   * these tasks, which need no replacements if the tasks turn out to be running.
   */
  #askAboutReturnedTasks(offers: readonly Offer[]): Set<Service> {
    const agentIds = new Set(offers.map(offer => offer.agent_id.value))
    const tasks = this.#options.services.waiting().flatMap(service => [...service.tasks])
    const returned = tasks.filter(
      ({ stored, stopReason }) => stored.isUnreachable && stopReason === undefined && agentIds.has(stored.agentId),
    )
    this.#reconciler.ask(returned)
    return new Set(returned.map(({ service }) => service))
  }

  async #launch({ offers, launches }: Placement<Service>, filters: typeof FILTERS): Promise<void> {
    const { tracker, taskSettings, clock } = this.#options
    const common = { frameworkId: this.#subscription.frameworkId, launchedAtMs: clock.wallMs() }
    const storing = launches.map(async ({ service, share: { ports, resources } }) => {
      const stored = createStoredTask(offers[0], { ...common, serviceId: service.definition.id, ports })
      return { task: await tracker.add(service, stored), resources }
    })
    // Skip tasks that were stopped while they were being written to the store, for example by deleting their service.
    const wanted = (await Promise.all(storing)).filter(({ task }) => task.stopReason === undefined)
    const task_infos = wanted.map(({ task, resources }) => createTaskInfo(task, resources, taskSettings))
    const operations = [{ type: 'LAUNCH', launch: { task_infos } }] as const
    const offer_ids = offers.map(({ id }) => id)
    await this.#subscription.send({ type: 'ACCEPT', accept: { offer_ids, operations, filters } })
    for (const { task } of wanted) this.#reconciler.review(task.stored.id)
  }

  async #signalDemand(): Promise<void> {
    const waiting = this.#options.services.waiting()
    const isKnown = waiting.length === 0 ? this.#isSuppressed : waiting.every(service => this.#covered.has(service))
    this.#covered = new Set(waiting)
    this.#isSuppressed = waiting.length === 0
    if (!isKnown) await this.#subscription.send({ type: this.#isSuppressed ? 'SUPPRESS' : 'REVIVE' })
  }
}
