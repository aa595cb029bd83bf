import { BoundedMap, type Clocks, type Millis, type ServiceId } from '@waiter/base'
import { FailedPlaces } from '@waiter/schedulers/driver'
import type { StoredTask } from '../state/framework-store.ts'
import { describeAgent } from '../tasks/task-records.ts'

/** An agent counts as a possible alternative for this long after its last offer. */
const OFFERED_MS = 600_000
const AGENTS_MAX = 1_000

/** Remembers which agents make offers, and on which of them each service has failed to start. */
export class AgentHistory {
  readonly failures: FailedPlaces
  readonly #offeredAtMs = new BoundedMap<string, Millis>(AGENTS_MAX)
  readonly #clock: Clocks

  constructor(clock: Clocks) {
    this.#clock = clock
    this.failures = new FailedPlaces(clock)
  }

  noteOffer(agentId: string): void {
    this.#offeredAtMs.setNewest(agentId, this.#clock.nowMs())
  }

  noteFailure(task: StoredTask, reason: string): void {
    this.failures.note(task.serviceId, { id: task.agentId, name: describeAgent(task) }, reason)
  }

  noteSuccess({ serviceId, agentId }: StoredTask): void {
    this.failures.clear(serviceId, agentId)
  }

  /** Whether an agent that is not avoided for this service has lately made an offer. */
  hasAlternative(serviceId: ServiceId): boolean {
    const sinceMs = this.#clock.nowMs() - OFFERED_MS
    for (const [agentId, atMs] of this.#offeredAtMs)
      if (atMs > sinceMs && !this.failures.isAvoided(serviceId, agentId)) return true
    return false
  }
}
