import type { ManagedService } from './managed-service.ts'

/** Tells rollouts and scaling rules whether a version may have changed its token's data, as of its last review. */
export interface Migrations {
  /** Returns true if the last release step of the token was that of this service, and has succeeded. */
  hasMigrated(service: ManagedService): boolean
  /** Returns true if `cmd` has a `release` line that no step has completed, so that a starting instance may run it. */
  mayRunReleaseLine(service: ManagedService): boolean
}
