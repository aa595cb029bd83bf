import type { ServiceId } from '@waiter/base'
import type { ManagedService } from '../services/managed-service.ts'
import { mayRunUnseen } from '../services/may-run-unseen.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { archivedOf, type ServiceArchive } from './service-archive.ts'

/** The interval at which the leader checks whether the kept records are still needed. */
const CHECK_EVERY_MS = 5_000

/**
 * Removes the stored records of deleted services, but keeps each one while an unreachable host may run its service. If
 * that host returns under a later leader, only the record tells which tokens the service belongs to.
 */
export class DeletedServices {
  readonly #state: LeaderState
  readonly #archive: ServiceArchive
  readonly #kept = new Set<ServiceId>()
  #isScheduled = false

  constructor(state: LeaderState, archive: ServiceArchive) {
    this.#state = state
    this.#archive = archive
  }

  /** Handles a service that the scheduler has deleted on all reachable hosts. */
  add(service: ManagedService): void {
    if (mayRunUnseen(this.#state.scheduler, service.id)) {
      this.#archive.put(service.id, { ...archivedOf(service), 'is-replaced': true, 'is-deleted': true })
      this.removeLater(service.id)
    } else this.#archive.remove(service.id)
  }

  /** Removes a kept record once no host can be running its service. */
  removeLater(id: ServiceId): void {
    this.#kept.add(id)
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#state.later(CHECK_EVERY_MS, () => this.#check())
  }

  /** Cancels a removal that is pending from an earlier deletion of the service. */
  cancel(id: ServiceId): void {
    this.#kept.delete(id)
  }

  #check(): void {
    this.#isScheduled = false
    const ids = [...this.#kept].filter(id => !this.#state.services.has(id))
    this.#kept.clear()
    for (const id of ids)
      if (mayRunUnseen(this.#state.scheduler, id)) this.removeLater(id)
      else this.#archive.remove(id)
  }
}
