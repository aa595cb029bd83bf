import type { Millis } from '@waiter/base'

/** WebSockets get a close frame this long before their instance is stopped, so that peers have time to reply. */
export const GOODBYE_MS = 3_000

/** The removal of an instance, which is first withdrawn from the routers and then stopped. */
export interface Removal {
  readonly reason: string
  readonly sinceMs: Millis
  isStopping: boolean
  /** A user asked to stop this instance, or it must make way for its replacement, so rising load does not cancel the removal. */
  readonly isFinal?: boolean
  /** The deadline for in-flight requests. If absent, the configured drain timeout applies. */
  drainUntilMs?: Millis
  /** True once routers were told to close the instance's WebSockets, because its drain time is nearly over. */
  isClosing?: boolean
  /**
   * True if the instance is removed only to save cost. Its in-flight requests may then take as long as they need,
   * unless capacity runs short.
   */
  isPatient?: boolean
  /** True if the instance is killed without a grace period. */
  readonly isHard?: boolean
  /** True if the instance stops without a busy check. */
  readonly isUnconditional?: boolean
  /**
   * The reason why the instance does not stop yet. With `sessions`, routers keep it for its own sessions. Only
   * `ManagedService.changeRemoval` changes this field and `isHurried`.
   */
  readonly stay?: 'sessions' | 'busy' | undefined
  /** True if something needs the instance's room. Its sessions end, and it may be busy only until the drain times out. */
  readonly isHurried?: boolean
}

/** The deletion of a service, which is first withdrawn from the routers and then deleted. */
export interface Deletion {
  readonly reason: string
  /** The reason with which the scheduler was told to delete the service. It also says if a job was cut short. */
  finalReason?: string
  /** The deadline for in-flight requests. */
  readonly drainUntilMs: Millis
  /** When streams are closed, if that is earlier than shortly before `drainUntilMs`. */
  readonly closeStreamsAtMs?: Millis
  /** True if a new request cancels the deletion. */
  readonly isRevocable: boolean
  /** True if the instances stop without a busy check. */
  readonly isUnconditional?: boolean
  /** True once routers were told to close the service's WebSockets, because its drain time is nearly over. */
  isClosing?: boolean
  isStarted: boolean
}
