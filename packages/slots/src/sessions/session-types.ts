import type { InstanceId, ServiceId } from '@waiter/base'

/** The instance that has a session. */
export interface SessionPlace {
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
}

export interface SessionBinding extends SessionPlace {
  /** A hash of the value that identifies the session. */
  readonly key: string
}

/** A router's question about one session. */
export interface SessionQuestion {
  /** The versions that may have the session. */
  readonly serviceIds: string[]
  /** If this is empty, the router only asks whether `proposal` still keeps its sessions. */
  readonly key: string
  /** The session gets this instance, unless it has one. */
  readonly proposal: SessionPlace | undefined
}

export interface SessionQuery extends SessionQuestion {
  readonly queryId: number
}

export interface SessionAnswer {
  readonly queryId: number
  /** Undefined if no instance has the session. */
  readonly place: SessionPlace | undefined
}

/** The message about sessions between a router and the leader, in either direction. */
export interface SessionUpdate {
  /**
   * From the leader: a number to confirm, or 0. From a router: it has sent every binding that it had when the message
   * with this number arrived.
   */
  readonly round: number
  readonly bindings: SessionBinding[]
  /** The services whose bindings a router wants in full. */
  readonly wantedServiceIds: ServiceId[]
  readonly queries: SessionQuery[]
  readonly answers: SessionAnswer[]
}

/** The limit on the sessions of one service that are identified by a header. */
export const SESSIONS_MAX = 50_000
/** The limit on such sessions of all services in one process. */
export const SESSIONS_TOTAL_MAX = 500_000
/** The limit on the bindings, the queries and the answers in one message. */
export const UPDATE_ROWS_MAX = 1_000
