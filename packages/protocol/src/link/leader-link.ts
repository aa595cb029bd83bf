import type { InstanceId, Millis, RouterId, ServiceId, Term } from '@waiter/base'
import type { Timings } from '@waiter/scaling'
import type { InstanceRef, PlatformStatus } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type * as proto from '../generated/waiter/v1/coordinator.ts'
import type { Fields } from '../rpc/fields.ts'
import type { PeerChange } from './peer-change.ts'
import type { RouteOrders, RouteRow } from './route-rows.ts'

/** A token through which a service was reached, with the token version that was read. */
export interface SourceToken {
  readonly token: string
  readonly version: string
}

/** One instance that this router may use, and how many of its slots. */
export interface InstanceLease extends Fields<Omit<proto.AssignedInstance, 'logDirectory' | 'isSessionsOnly'>> {
  readonly logDirectory: string | null
  /** True if the instance gets only requests of the sessions that it has. */
  readonly isSessionsOnly?: boolean
}

/** An instance for which sessions may wait, and a few other routers that have slots of it. */
export type SessionInstance = Fields<proto.SessionInstance>

/** The reason why no instance of a service can start. */
export interface ServiceProblem {
  /** For example `bad-startup-command`. */
  readonly key: string
  readonly message: string
  /** Details for users, such as the exit code and the last lines of stderr. */
  readonly details: Readonly<Record<string, unknown>>
}

/** A request to roll out a token's new version over an older one. */
export interface SuccessionRequest
  extends Fields<Pick<proto.SuccessionWanted, 'predecessorId' | 'share' | 'withdrawIfBad'>> {
  readonly definition: ServiceDefinition
  readonly sourceTokens: readonly SourceToken[]
  /** The token whose change created the new version, and that token's version. */
  readonly token: string
  readonly version: string
}

/** The progress of a rollout. */
export interface SuccessionState {
  readonly predecessorId: ServiceId
  readonly token: string
  readonly version: string
  /**
   * `pending`: the version is scaling up. `ready`: it serves and is being evaluated. `withdrawn`: it was rolled back.
   */
  readonly kind: 'pending' | 'ready' | 'withdrawn'
  readonly reason: string
  /** The number of instances that the new version needs. */
  readonly wanted: number
  /** True if routers should send some of the requests to the predecessor, so that the leader can compare the two. */
  readonly isCompared?: boolean
  /** True if requests of the version go wrong, and a verdict may follow soon. */
  readonly isInDoubt?: boolean
}

/** The tokens through which a service was reached. An empty list means that it was described by headers. */
export interface ReferenceRow {
  readonly serviceId: ServiceId
  readonly sourceTokens: readonly SourceToken[]
}

/** The fields of the message that need no conversion. */
type PlainSummary = Omit<
  proto.ServiceSummary,
  keyof ConvertedSummary | 'deploymentError' | 'sourceTokensJson' | 'successionsJson' | 'onTheFly' | 'stale'
>

/** The leader's summary of a service, which is the same for all routers. */
export interface ServiceSummary extends Readonly<PlainSummary>, ConvertedSummary {}

interface ConvertedSummary {
  readonly status: 'Failing' | 'Inactive' | 'Starting' | 'Running'
  readonly scalingState: 'scale-up' | 'scale-down' | 'stable'
  readonly problem: ServiceProblem | null
  /** Why further instances cannot start despite retries, for example because no port is free or every start fails. */
  readonly startTrouble: string | null
  /**
   * A text that says how far the starting instances have got. Absent or null if there is no such text, or if the leader
   * runs an earlier release.
   */
  readonly startProgress?: string | null
  /** True if the single instance of an earlier version has a job, and serves in this one's place until that has ended. */
  readonly awaitsJob?: boolean
  /** The most relevant output line of a failed instance. Only users who manage the service may see it. */
  readonly startOutput?: string | null
  /** Describes the recent failure of a serving instance, which aborted its requests. */
  readonly recentFailure?: string | null
  /**
   * Since when the service has had no healthy instance (leader's wall clock). Absent or 0 if it has one.
   */
  readonly startingSinceMs?: Millis
  readonly sourceTokens: readonly (readonly SourceToken[])[]
  /** True if a request has reached the service without a token. */
  readonly isOnTheFly: boolean
  /** True if a newer version has replaced the service, so that no token refers to it. */
  readonly isStale: boolean
  /** The rollouts in which this service replaces older versions. */
  readonly successions: readonly SuccessionState[]
}

/** The leader's orders on how all routers treat a service's requests: the fields of the message that need no conversion. */
export type Routing = Readonly<
  Partial<Omit<proto.ServiceAssignment, keyof ServiceLeases | 'serviceId' | 'definitionJson' | 'instances'>>
>

/** One router's assignment for a service. It replaces the router's previous state of that service. */
export interface ServiceLeases {
  readonly definition: ServiceDefinition
  readonly leases: readonly InstanceLease[]
  readonly summary: ServiceSummary
  /**
   * Requests that wait for a slot at other routers. The leader sends the number only while it could affect whether the
   * service's `max-queue-length` is reached.
   */
  readonly waitingElsewhere?: number
  /** Absent or undefined if no order is set. */
  readonly routing?: Routing | undefined
  readonly routeOrders?: RouteOrders | undefined
  /** Instances that will be stopped shortly, even with running requests. Their WebSockets get a close frame. */
  readonly closingInstanceIds?: readonly InstanceId[]
  /**
   * The instance of a service with a single slot, if another router has that slot. If that router and the leader's host
   * fail together, only the other routers can tell the next leader of the instance.
   */
  readonly soleInstance?: InstanceLease | undefined
  /** The other routers that lend slots of this service. */
  readonly lenderIds?: readonly RouterId[]
  /** With `affinity`: all instances for which a session may wait, whether or not this router has slots of them. */
  readonly sessionInstances?: readonly SessionInstance[]
}

/** An update from the leader, which a router must apply atomically. */
export interface AssignmentChange {
  /** If true, the services that are not listed have been removed. */
  readonly isFull: boolean
  readonly upserts: readonly ServiceLeases[]
  readonly removals: readonly ServiceId[]
  /** Services without instances that a full assignment leaves as they are. Later assignments list them. */
  readonly deferred?: readonly ServiceId[]
  readonly peers?: PeerChange
  /** The unreachable instances, whose running requests must be aborted. */
  readonly unreachable?: readonly InstanceRef[]
}

/** The fields that every load report has. The others count as 0, false or empty if they are absent. */
type BasicLoad = Pick<
  proto.ServiceLoad,
  'serviceId' | 'outstanding' | 'waiting' | 'total' | 'lastRequestMs' | 'finished' | 'failed' | 'latencyCounts'
>

/** One service's load report from one router. */
export interface ServiceLoadRow
  extends Fields<BasicLoad>,
    Partial<Fields<Omit<proto.ServiceLoad, keyof BasicLoad | 'instances' | 'knowsRoutes'>>> {
  readonly instances: readonly InstanceLoadRow[]
  readonly work?: WorkRow | undefined
  /** The instances at which requests have ended since the last report, or hang. */
  readonly outcomes?: readonly OutcomeRow[]
  /** The routes that have requests, or news since the last report. */
  readonly routes?: readonly RouteRow[]
  /** When the requests of a service with `auto-tune` were sent and ended, unless all of them are quick. */
  readonly timings?: Timings | undefined
}

/** How one router's requests have ended at an instance since its last report, also on borrowed slots. */
export interface OutcomeRow {
  readonly instanceId: InstanceId
  /** The good answers and the failures of requests that any instance could have got. */
  readonly answered: number
  readonly failed: number
  /** The good answers within sessions, and those that came after their client had left. */
  readonly otherAnswers: number
  /** The requests that have begun since the instance's last response head, once the first has waited unusually long. */
  readonly hanging: number
  readonly hangingMs: number
  /** True if another instance has since answered a request for the same URL as one of them. */
  readonly isOvertaken: boolean
  /** The failures that a full instance would cause too: 503, or a failure after a wait. */
  readonly overloads?: number | undefined
  /**
   * The requests that were refused, broke off, timed out, or got 503 without `Retry-After`, also within sessions. It
   * leaves out what the router's network may have caused.
   */
  readonly faults?: number | undefined
}

/**
 * What the instances of a service achieve with the requests that one router forwards, also on borrowed slots. It leaves
 * out `no-wake` requests and scheduled calls. `pending` is a gauge, and the others are running totals.
 */
export interface WorkRow {
  /** The requests at an instance that have no response head yet, even if their client has left. */
  readonly pending: number
  /** The response heads with a status below 500, even if they came after the client had left. */
  readonly answers: number
  /** The sum of the times from the grant of a slot to such a head. */
  readonly answerMs: number
  /** The sum of the router's event loop lags at those answers. Each lag has made an answer's time longer. */
  readonly lagMs: number
  /**
   * The requests whose client gave up before a response head, in the queue or at an instance. With `auto-tune`, a head
   * counts only once a byte of the body has followed.
   */
  readonly left: number
  /** Those of `left` that an instance had. */
  readonly dropped: number
}

export type InstanceLoadRow = Fields<proto.InstanceLoad>

/** One service's in-flight requests on this router. Instances without requests are omitted. */
export type ServiceUseRow = Fields<proto.ServiceUse>

/** The assigned slots and in-flight requests of one service, which a router reports when it attaches. */
export type ServiceSlotsRow = Fields<proto.ServiceBelief>

/**
 * The interface that a router provides to its agent, the component that talks to the leader. Every call is synchronous.
 */
export interface AgentHost {
  applyAssignment(change: AssignmentChange): void
  /** Called when the leader becomes unreachable, so that its data about other routers may be outdated. */
  leaderLost(): void
  /**
   * Returns the load reports that have changed since the last call, or all of them for a new leader.
   * @param lagMs how late the router's event loop has been recently
   */
  collectLoads(all: boolean, lagMs?: number): readonly ServiceLoadRow[]
  /** Marks every service that has requests as changed, so that the next `collectLoads` includes all of them. */
  markLoaded?(): void
  /** Frees the memory of services without instances. It is called every 30 s. */
  packDormant?(): void
  /** Returns the definition that the last assignment of a service had. Without this method, the agent keeps them all. */
  definitionOf?(serviceId: ServiceId): ServiceDefinition | undefined
  /** Returns the in-flight requests of the given services on all their instances. */
  collectUse(serviceIds: readonly ServiceId[]): readonly ServiceUseRow[]
  /**
   * Returns the in-flight requests of services that use more slots of an instance than they are assigned. A service is
   * reported once more when it is back within its assignment.
   */
  collectReducedUse(): readonly ServiceUseRow[]
  /** Returns the router's slots and in-flight requests, for a leader that does not know them yet. */
  collectSlots(): readonly ServiceSlotsRow[]
  /**
   * Returns the services that have waiting requests but no instance. They are requested again from every new leader.
   */
  collectNeeds(): readonly { definition: ServiceDefinition; sourceTokens: readonly SourceToken[] }[]
  /** Returns the routers that this one lends to or borrows from. A new leader waits for them, or declares them dead. */
  collectRelated(): readonly RouterId[]
  /** Returns the token references that have not been sent to a leader yet, or all known ones if `all` is set. */
  collectReferences(all: boolean): readonly ReferenceRow[]
  /** The router's copy of the table that says which instance has which session. */
  readonly sessions?: {
    receive(update: proto.SessionUpdate): void
    /** Returns the next message for the leader, or undefined if there is nothing to send. */
    collect(): proto.SessionUpdate | undefined
  }
}

/** Handles a query that the leader forwards. The topic determines the type of the argument. */
export type AnswerQuestion = (topic: string, argument: unknown) => Promise<unknown>

/** The stream on which a router reports its load and gets its assignments. */
export interface LeaderStream {
  /** The last known leader, and whether this router is connected to it. */
  readonly leader: { readonly isConnected: boolean; readonly leaderId: string | null; readonly term: Term }
  /** The leader's last report about its platforms. Empty or absent if all instances are local processes. */
  readonly platforms?: readonly PlatformStatus[]
  /** Immediately asks the leader to start a service for which a request is waiting and no instance is assigned. */
  needService(definition: ServiceDefinition, sourceTokens: readonly SourceToken[]): void
  /**
   * Asks the leader to scale up a new version that will replace an older one. The service's summary says when it is
   * ready.
   */
  wantSuccession(request: SuccessionRequest): void
  /**
   * Subscribes to a service for which this router has no request. With many routers, only some follow each service. An
   * unknown service is reported as removed.
   */
  followService(serviceId: ServiceId): void
  /**
   * Notes that a service's load has changed, or that it was reached through a new token. The change goes to the leader
   * with the next report, which is sent immediately if the minimum interval between reports has passed.
   */
  noteLoadChange(): void
  /** Starts or ends draining. A draining router gets no slots, even after a leader change. */
  setDraining(isDraining: boolean): void
  /**
   * Signals that a request has finished on an instance on which the leader has taken away some or all of this router's
   * slots.
   */
  noteReducedUse(): void
  /** Signals that `AgentHost.sessions` has a message for the leader. */
  noteSessions?(): void
  /** Tells the leader that this router sends and lends nothing any more, so that its slots are free at once. */
  leave?(): Promise<void>
  close(): void
}
