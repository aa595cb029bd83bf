import type { Millis, ServiceId } from '@waiter/base'
import type { CapacityFinding, ServiceDescription, SourceToken, Symptom } from '@waiter/services'
import type { ServiceCondition, TroubleFacts } from '../diagnosis/facts.ts'
import type {
  ExplainedColdStart,
  ExplainedDecision,
  ExplainedEvent,
  ExplainedFailedPlace,
  ExplainedInstance,
  NewestFirstCause,
  Occurrence,
  StatusState,
} from './answers.ts'

// The status data that the leader sends to routers, as JSON. Timestamps use the wall clock.

/** The idle instance that a service keeps on standby. */
export interface StandbyStatus {
  readonly sinceMs: Millis
  readonly place: string
  readonly memMb: number
  readonly cpus: number | null
}

/** The status of a service that is running or has stopped recently. */
export interface ServiceStatus extends Omit<ServiceCondition, 'facts'> {
  readonly version: string
  readonly user: string
  /** The token versions that resolved to this service. */
  readonly sources: readonly SourceToken[]
  /** Present for a pinned service, which has no `sources`: its token, and the id of its version. */
  readonly pinned?: { readonly token: string; readonly id: string } | undefined
  readonly state: StatusState
  readonly sinceMs: Millis | null
  /** The reason of the most important trouble, or a plain sentence if there is none. */
  readonly reason: string
  readonly needsAttention: boolean
  readonly symptom?: Symptom | null | undefined
  /** The only port on which a starting process listens, if that is not `$PORT0`. */
  readonly otherPort?: number | undefined
  /** Present while the service has trouble. */
  readonly facts?: TroubleFacts | undefined
  /** The other users whose variables the service has. Present only if `facts` names routes, to decide who sees them. */
  readonly envOwners?: readonly string[] | undefined
  /** Never sent. A router sets it on a copy, for an answer to a user who may read the service's logs. */
  readonly showsRoutes?: boolean | undefined
  /** True if only tokens have led to the service, and none does any more. */
  readonly isSuperseded?: true | undefined
  /** True while a single instance serves on for its job, of this service or of the version that it replaces. */
  readonly awaitsJob?: true | undefined
  /** True if instances fail to start. False if the platform does not even try to start them. */
  readonly isCrashing: boolean
  /** The time of the last request, or 0 if there was none. */
  readonly lastRequestMs: Millis
  readonly standby?: StandbyStatus | undefined
  /**
   * The rollouts from one token version to the next in which this service takes part. `version` is the etag of the
   * newer token version.
   */
  readonly successions: readonly {
    readonly version: string
    readonly kind: 'pending' | 'ready' | 'withdrawn'
    readonly reason: string
    /** True if requests of the version go wrong, and a verdict may follow soon. */
    readonly isInDoubt?: boolean
  }[]
}

/**
 * A router's position in the leader's feed of service status changes. `epoch` changes when the feed starts over, so
 * revisions of different epochs cannot be compared.
 */
export interface StatusCursor {
  readonly epoch: string
  readonly revision: number
}

/**
 * The service statuses that changed after a cursor. If the cursor's epoch is outdated, they list all services afresh.
 */
export interface StatusChanges extends StatusCursor {
  readonly changed: readonly ServiceStatus[]
  readonly removed: readonly ServiceId[]
  readonly moreFollows: boolean
}

export type Timed<Entry extends Occurrence> = Omit<Entry, keyof Occurrence> & { readonly atMs: Millis }

/** A service's recent history. Each list is ordered oldest first. */
export interface ServiceHistory {
  readonly decisions: readonly Timed<ExplainedDecision>[]
  readonly events: readonly Timed<ExplainedEvent>[]
  readonly coldStarts: readonly Timed<ExplainedColdStart>[]
}

export interface ServiceDetails extends ServiceHistory {
  readonly status: ServiceStatus
  readonly instances: readonly Timed<ExplainedInstance>[]
  readonly failedPlaces?: readonly Timed<ExplainedFailedPlace>[]
  /** Present if `auto-tune` has a level. With `affinity`, it limits no requests. */
  readonly level?: NonNullable<CapacityFinding['level']> & { readonly hasAffinity?: boolean }
  /** Present while a rule of `auto-tune` decides. */
  readonly rule?: CapacityFinding['rule']
  /** Present while new requests may overtake in the queue. */
  readonly newestFirst?: NewestFirstCause
  /** Present for a superseded version. Whatever runs on it ends at `endsAtMs`. */
  readonly remains?:
    | { readonly endsAtMs: Millis; readonly sessions?: { readonly instances: number; readonly idleSecs: number } }
    | undefined
  /** The latest failure, present while the service needs attention. `description` determines who may read `output`. */
  readonly failure?:
    | { readonly advice: string | null; readonly output: readonly string[]; readonly description: ServiceDescription }
    | undefined
}
