import type { ServiceId, WorkQueue } from '@waiter/base'
import type { ManagedService } from '../services/managed-service.ts'
import { mayRunUnseen } from '../services/may-run-unseen.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { archivedOf, type ServiceArchive } from './service-archive.ts'

/** The interval at which the leader checks whether the kept records are still needed. */
const CHECK_EVERY_MS = 5_000
const SERVICES_PER_TURN = 100

/**
 * Removes the stored records of services that were deleted, or that ended with a reboot and are superseded. It keeps
 * each one while an unreachable host may run its service. If that host returns under a later leader, only the record
 * tells which tokens the service belongs to.
 */
export class DeletedServices {
  readonly #state: LeaderState
  readonly #archive: ServiceArchive
  readonly #kept: WorkQueue<ServiceId>

  constructor(state: LeaderState, archive: ServiceArchive) {
    this.#state = state
    this.#archive = archive
    this.#kept = state.openQueue({ work: id => this.#check(id), atOnce: SERVICES_PER_TURN })
  }

  /** Handles a service that the scheduler has deleted on all reachable hosts. Resolves when the store knows that. */
  add(service: ManagedService): Promise<void> {
    if (!mayRunUnseen(this.#state.scheduler, service.id)) return this.#archive.removeEnded(service)
    this.removeLater(service.id)
    return this.#archive.put(service.id, { ...archivedOf(service), 'is-replaced': true, 'is-deleted': true })
  }

  /** Removes a kept record once no host can be running its service. */
  removeLater(id: ServiceId): void {
    this.#kept.markAfter(id, CHECK_EVERY_MS)
  }

  /** Cancels a removal that is pending from an earlier deletion of the service. */
  cancel(id: ServiceId): void {
    this.#kept.unmark(id)
  }

  #check(id: ServiceId): void {
    if (this.#state.services.has(id)) return
    if (mayRunUnseen(this.#state.scheduler, id)) this.removeLater(id)
    else void this.#archive.remove(id)
  }
}
