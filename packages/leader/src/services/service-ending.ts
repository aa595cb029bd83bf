import type { Millis } from '@waiter/base'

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
}

/** The deletion of a service, which is first withdrawn from the routers and then deleted. */
export interface Deletion {
  readonly reason: string
  /** The deadline for in-flight requests. */
  readonly drainUntilMs: Millis
  /** When streams are closed, if that is earlier than shortly before `drainUntilMs`. */
  readonly closeStreamsAtMs?: Millis
  /** True if a new request cancels the deletion. */
  readonly isRevocable: boolean
  /** True once routers were told to close the service's WebSockets, because its drain time is nearly over. */
  isClosing?: boolean
  isStarted: boolean
}

/** The reason why a service may not start an instance before another one has ended. */
export interface StartWait {
  readonly message: string
  /** True if the wait may last until an operator acts. */
  readonly isTrouble: boolean
}
