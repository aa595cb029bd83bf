import type { InstanceId, Millis } from '@waiter/base'

/**
 * An instance and the number of concurrent requests that one router may send to it. The leader assigns this
 * (`SlotLedger`), and the router uses it (`ReservationMachine`). It is plain JSON.
 */
export interface AssignedInstance {
  readonly instanceId: InstanceId
  readonly host: string
  readonly port: number
  /** How many requests this router may have in flight on the instance. With 0, the instance is still tracked. */
  readonly slots: number
  readonly startedAtMs: Millis
  /** True if the instance is too old or fails too often. It is then used only if no other instance has a free slot. */
  readonly expired?: boolean
  /** True if the instance gets only requests of the sessions that it has. */
  readonly isSessionsOnly?: boolean
  /** True while the leader tests whether the instance is sick (rule E9). */
  readonly isTested?: boolean | undefined
}

/**
 * The instance to which a request is sent. All requests to an instance share one mutable object, so that a grant
 * allocates nothing. Each grant must be followed by exactly one `release` of the same object.
 */
export interface Slot {
  readonly instanceId: InstanceId
  readonly host: string
  readonly port: number
  readonly startedAtMs: Millis
  /** Assigned slots; may fall below `inUse` after a new assignment. */
  readonly slots: number
  readonly inUse: number
  readonly isExpired: boolean
  /** True if the leader has withdrawn the instance. Running requests may finish, but it gets no new ones. */
  readonly isRetired: boolean
}

/**
 * How a request ended, seen from the instance.
 *
 * - `success`, `client-error`, `generic-error`: not the instance's fault; its failure history is cleared.
 * - `success-async`: answered 202; the history is cleared and the slot *stays in use* until a second release.
 * - `instance-error` (timeout, broken stream): ejects, see `EjectionConfig`.
 * - `instance-busy` (503, gRPC status 14): makes the instance the last choice for a moment.
 * - `connect-failed`: nothing listens there; ejects at once and definitely, for a short while.
 * - `unused`: nothing was sent; history is kept.
 */
export type ReleaseStatus =
  | 'success'
  | 'success-async'
  | 'client-error'
  | 'generic-error'
  | 'instance-error'
  | 'instance-busy'
  | 'connect-failed'
  | 'unused'

/** How long failing instances are ejected. */
export interface EjectionConfig {
  /** The first ejection time after an `instance-error`. It doubles with each repeat, up to 4 times. */
  readonly baseMs: number
  readonly maxMs: number
  /** The first ejection time after a `connect-failed`. It doubles with each repeat. */
  readonly connectBaseMs: number
  readonly connectMaxMs: number
  /** After this many consecutive failures, the instance is reported to the leader as suspect. */
  readonly suspectAfterFailures: number
}

/**
 * The default ejection times. A refused connection is retried within a second or two, because the instance is either
 * about to be replaced or about to listen.
 */
export const DEFAULT_EJECTION: EjectionConfig = {
  baseMs: 10_000,
  maxMs: 300_000,
  connectBaseMs: 100,
  connectMaxMs: 1_000,
  suspectAfterFailures: 5,
}
