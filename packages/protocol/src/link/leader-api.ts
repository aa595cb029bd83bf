import type { InstanceId, Millis, RouterId, ServiceId, Term } from '@waiter/base'
import type { InstanceRecord, LogEntry, LogPiece, LogRange, OutputChunk, OutputQuery } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { ServiceDetails, StatusChanges, StatusCursor } from '@waiter/services/status'
import type { LeaderStream, ServiceSummary, SourceToken } from './leader-link.ts'

/** The output of some services, from all hosts and platforms. */
export interface MergedOutput {
  readonly chunks: readonly OutputChunk[]
  /** Where the next read continues in each source. */
  readonly positions: readonly (readonly [source: string, position: number])[]
  /** True if the query's limits cut the output short. */
  readonly isCut: boolean
  readonly warnings: readonly string[]
}

/** The requests that a token got. Times are by the wall clock. */
export interface RecordedDemand {
  readonly sinceMs: Millis
  readonly untilMs: Millis
  readonly intervalMs: number
  /** How long the latest start of an instance took. */
  readonly startSeconds: number | null
  /** Only intervals with arrivals. `busyMs` is the time that instances worked on these arrivals. */
  readonly intervals: readonly (readonly [startMs: Millis, arrivals: number, busyMs: number])[]
}

/** The full state of a service, for display. */
export interface ServiceView {
  readonly definition: ServiceDefinition
  readonly summary: ServiceSummary
  readonly instances: readonly InstanceRecord[]
  readonly scaling: Readonly<Record<string, unknown>>
  /** Tokens of earlier runs, and its own id if a request named that. They do not count for staleness. */
  readonly otherReferences?: readonly (readonly SourceToken[])[]
  /** The newest report of each running instance. */
  readonly externalMetrics?: readonly ExternalMetricsRow[]
}

/** The leader's view of all running services. */
export interface ClusterView {
  readonly term: Term
  readonly leaderId: string
  readonly services: readonly ServiceView[]
  readonly routers: readonly { routerId: RouterId; httpUrl: string }[]
}

/** What a user wants to happen to one instance. */
export interface InstanceSignal {
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
  /** `expire` replaces the instance, then stops it. `soft-kill` drains it first. `force-kill` stops it immediately. */
  readonly kind: 'expire' | 'soft-kill' | 'force-kill'
  /** The drain timeout for `soft-kill`. With 0, the timeout of a scale-down applies. */
  readonly drainTimeoutMs: number
}

/** The responses of all routers to one question. */
export interface RouterAnswers {
  readonly answers: readonly { readonly routerId: RouterId; readonly answer: unknown }[]
  /** The attached routers that did not respond in time. */
  readonly silentRouterIds: readonly RouterId[]
}

/** The load that one instance of a bypass service has reported. */
export interface ExternalMetricsRow {
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
  readonly updatedAtMs: Millis
  readonly activeRequests: number
  /** The report as it came. Absent or empty if it was not kept. */
  readonly reportJson?: string
  /** The time of the instance's last request, or 0 if it reported none. */
  readonly lastRequestMs: Millis
}

/** Healthy instances of some services, or (`isFull`) of all. */
export interface InstancesChange {
  readonly isFull: boolean
  readonly services: readonly {
    readonly serviceId: ServiceId
    /** Undefined if the service has been deleted. */
    readonly definition: ServiceDefinition | undefined
    readonly instances: readonly InstanceRecord[]
  }[]
}

/** The calls that a router makes to the leader, mostly for its REST API. */
export interface LeaderApi {
  /** @throws WaiterError WTR_CONTROL_UNREACHABLE */
  viewServices(serviceId?: ServiceId): Promise<ClusterView>
  /** This call and the next resolve to undefined if the leader runs release 0.1.0. */
  readStatus(cursor: StatusCursor): Promise<StatusChanges | undefined>
  explainServices(serviceIds: readonly ServiceId[]): Promise<readonly ServiceDetails[] | undefined>
  /** Derives service details from `viewServices`, for a leader of release 0.1.0. */
  describeServices(serviceId?: ServiceId): Promise<readonly ServiceDetails[]>
  deleteService(serviceId: ServiceId): Promise<{ readonly isDeleted: boolean }>
  listLogs(serviceId: ServiceId, instanceId: InstanceId, path: string): Promise<readonly LogEntry[]>
  readLog(serviceId: ServiceId, instanceId: InstanceId, path: string, range: LogRange): Promise<LogPiece>
  readOutput(query: OutputQuery): Promise<MergedOutput>
  /** The answer to each query, or null if it may have lines. Undefined if the leader's release lacks this call. */
  probeOutput(queries: readonly OutputQuery[]): Promise<readonly (MergedOutput | null)[] | undefined>
  /**
   * Resolves when the signal is accepted, not when the instance has stopped. `isFound` is false for an unknown
   * instance.
   */
  signalInstance(signal: InstanceSignal): Promise<{ readonly isFound: boolean }>
  /** Sends a question to every attached router, including this one. */
  askRouters(topic: string, argument: unknown, timeoutMs: number): Promise<RouterAnswers>
  /** `isUsed` is false if every report was stale or named no running instance. */
  reportExternalMetrics(rows: readonly ExternalMetricsRow[]): Promise<{ readonly isUsed: boolean }>
  /** The requests that a token got in the last `seconds`, as far as the present leader saw them. */
  readDemand(token: string, seconds: number): Promise<RecordedDemand>
  /** Streams a full list, then changes. The stream ends with the connection, or when `signal` aborts. */
  watchInstances(signal: AbortSignal): AsyncIterable<InstancesChange>
}

/** A router's whole connection to the leader. */
export type LeaderLink = LeaderStream & LeaderApi
