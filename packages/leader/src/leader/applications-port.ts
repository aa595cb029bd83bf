import type { ServiceDefinition, TaskRequest } from '@waiter/services'
import type { InstanceLocks } from '../locks/instance-locks.ts'
import type { Shares } from '../scaling/shares.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { Migrations } from '../services/migrations.ts'
import type { StartGate } from '../services/start-gate.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { OpenSchedules } from '../state/schedules-port.ts'
import type { ServiceVersions } from '../versions/service-versions.ts'

/** Opens what `waiter deploy` adds to a leader. `../applications.ts` implements it, and the server passes that in. */
export interface LeaderApplications {
  readonly openSchedules: OpenSchedules
  readonly openParts: (state: LeaderState, core: CoreParts) => ApplicationParts
}

/** The parts of the core on which the application parts build. */
export interface CoreParts {
  readonly versions: ServiceVersions
  readonly locks: InstanceLocks
  readonly shares: Shares
}

/** Secrets, release steps and tasks, as the core sees them. */
export interface ApplicationParts {
  readonly gates: readonly StartGate[]
  readonly migrations: Migrations
  readonly tasks: Tasks
  /** Resolves when the work that earlier leaders have begun is known. No lock is granted before that. */
  readonly loaded: Promise<unknown>
  /**
   * Watches the store until the term ends.
   *
   * @param known resolves when that work, all tokens and all services are known
   */
  run(known: Promise<unknown>): Promise<unknown>
  tokenChanged(token: string): void
  /** Is called in each review of a service, before its scaling decision. */
  review(service: ManagedService): void
  /** Is called when a service has gone. That can happen without a review after its last instance has ended. */
  forget(service: ManagedService): void
}

export interface Tasks {
  /** Chooses where a task of this service would run. */
  place(definition: ServiceDefinition): Promise<string>
  /** Starts a task, unless it has started before. @returns a sentence that says why the task waits, or undefined */
  start(request: TaskRequest): Promise<string | undefined>
}
