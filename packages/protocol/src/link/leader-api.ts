import type { InstanceId, Millis, RouterId, ServiceId, Term } from '@waiter/base'
import type { InstanceRecord, LogEntry, LogPiece, LogRange, OutputChunk, OutputQuery } from '@waiter/schedulers'
import type { ServiceDefinition, TaskRequest } from '@waiter/services'
import type { HistoryQuery, ServiceDetails, StatusChanges, StatusCursor, UsageHistory } from '@waiter/status'
import type { LeaderStream, ServiceSummary, SourceToken } from './leader-link.ts'

/** The log output of several services, merged from all hosts and platforms. */
export interface MergedOutput {
  readonly chunks: readonly OutputChunk[]
  /** The position in each log source at which the next read continues. */
  readonly positions: readonly (readonly [source: string, position: number])[]
  /** True if the query's limits cut the output short. */
  readonly isCut: boolean
  readonly warnings: readonly string[]
}

/** The recorded request history of a token, with wall-clock times. */
export interface RecordedDemand {
  readonly sinceMs: Millis
  readonly untilMs: Millis
  readonly intervalMs: number
  /** How long the latest start of an instance took. */
  readonly startSeconds: number | null
  /** The intervals that had arrivals. `busyMs` is the time that instances spent on those requests. */
  readonly intervals: readonly (readonly [startMs: Millis, arrivals: number, busyMs: number])[]
}

/** The full state of a service, for display. */
export interface ServiceView {
  readonly definition: ServiceDefinition
  readonly summary: ServiceSummary
  readonly instances: readonly InstanceRecord[]
  readonly scaling: Readonly<Record<string, unknown>>
  /**
   * Further ways in which the service was reached: by tokens during its earlier runs, or by its service id. They do not
   * affect whether it counts as replaced by a newer version (stale).
   */
  readonly otherReferences?: readonly (readonly SourceToken[])[]
  /** The latest load report from each running instance. */
  readonly externalMetrics?: readonly ExternalMetricsRow[]
}

/** The leader's view of all running services. */
export interface ClusterView {
  readonly term: Term
  readonly leaderId: string
  readonly services: readonly ServiceView[]
  readonly routers: readonly { routerId: RouterId; httpUrl: string }[]
}

/** A user's request to stop or replace one instance. */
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

/** The load that an instance has reported itself, for a service whose clients bypass the routers. */
export interface ExternalMetricsRow {
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
  readonly updatedAtMs: Millis
  readonly activeRequests: number
  /** The original report. Absent or empty if it was not kept. */
  readonly reportJson?: string
  /** The time of the instance's last request, or 0 if it reported none. */
  readonly lastRequestMs: Millis
}

/** The healthy instances of the changed services, or of all services if `isFull` is set. */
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
  /** Fetches the leader's view of one or all services. @throws WaiterError WTR_CONTROL_UNREACHABLE */
  viewServices(serviceId?: ServiceId): Promise<ClusterView>
  /** Reads status changes after a cursor. */
  readStatus(cursor: StatusCursor): Promise<StatusChanges>
  /** @param token adds this token's superseded services that still run */
  explainServices(serviceIds: readonly ServiceId[], token?: string): Promise<readonly ServiceDetails[]>
  deleteService(serviceId: ServiceId): Promise<{ readonly isDeleted: boolean }>
  listLogs(serviceId: ServiceId, instanceId: InstanceId, path: string): Promise<readonly LogEntry[]>
  readLog(serviceId: ServiceId, instanceId: InstanceId, path: string, range: LogRange): Promise<LogPiece>
  readOutput(query: OutputQuery): Promise<MergedOutput>
  /** Checks logs for new lines. The result has one entry per query, which is null if that log may have new lines. */
  probeOutput(queries: readonly OutputQuery[]): Promise<readonly (MergedOutput | null)[]>
  /**
   * Resolves when the signal is accepted, not when the instance has stopped. `isFound` is false for an unknown
   * instance.
   */
  signalInstance(signal: InstanceSignal): Promise<{ readonly isFound: boolean }>
  /**
   * Withdraws a token's latest version without waiting for its requests to fail. The result has a sentence that says why
   * the version stays, if it does. Resolves to undefined if the leader's release lacks this call.
   */
  withdrawVersion(wish: {
    readonly serviceId: ServiceId
    readonly token: string
    readonly etag: string
    readonly reason: string
  }): Promise<{ readonly refusal?: string } | undefined>
  /** Sends a question to every attached router, including this one. */
  askRouters(topic: string, argument: unknown, timeoutMs: number): Promise<RouterAnswers>
  /**
   * Sends the load that instances have reported. `isUsed` is false if all reports were stale or for stopped instances.
   */
  reportExternalMetrics(rows: readonly ExternalMetricsRow[]): Promise<{ readonly isUsed: boolean }>
  /** Returns a token's requests in the last `seconds`, as far as they are recorded. */
  readDemand(token: string, seconds: number, user: string): Promise<RecordedDemand>
  readHistory(query: HistoryQuery): Promise<UsageHistory>
  /** Chooses the host for a task of a service. */
  placeTask(definition: ServiceDefinition): Promise<string>
  /** Starts a task, unless it has started before. @returns why it waits, or undefined */
  startTask(request: TaskRequest): Promise<string | undefined>
  /** Streams a full list, then changes. The stream ends with the connection, or when `signal` aborts. */
  watchInstances(signal: AbortSignal): AsyncIterable<InstancesChange>
}

/** A router's whole connection to the leader. */
export type LeaderLink = LeaderStream & LeaderApi
