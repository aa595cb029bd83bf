// The response bodies of `/overview`, `/explain` and `/token-versions`. Keys are wire names, and times are ISO 8601.

export type StatusState = 'idle' | 'starting' | 'running' | 'failing'

/** One token, or one service that has no token. Every user may read it: it has no variables and no output of instances. */
export interface StatusRow {
  /** The token, or the id of a service without one. */
  readonly name: string
  readonly kind: 'token' | 'service'
  readonly owner: string
  readonly state: StatusState
  /** When the state began. Null: unknown. */
  readonly since: string | null
  /** True if it is failing, its newest version was withdrawn, or it lacks or loses instances. */
  readonly 'needs-attention': boolean
  readonly reason: string
  /** The `version` parameter of the service that serves requests. Null if no instance is healthy. */
  readonly 'serving-version': string | null
  /** The `version` parameter that the token has now. */
  readonly 'wanted-version': string | null
  /** The service that gets the requests. Null: none runs. */
  readonly 'service-id': string | null
  /** Healthy instances of that service. */
  readonly instances: number
  readonly 'wanted-instances': number
  readonly 'running-requests': number
  readonly 'waiting-requests': number
  /** Requests that ended in about the last minute. This and the next two are null if they are unknown. */
  readonly requests: number | null
  /** The requests with a status of 500 or above, a broken connection, a timeout, or no available instance. */
  readonly errors: number | null
  readonly 'median-latency-ms': number | null
  readonly 'last-request': string | null
}

export type EventKind =
  | 'service-started'
  | 'service-stopped'
  | 'instance-started'
  | 'instance-healthy'
  | 'instance-unhealthy'
  | 'instance-stopped'
  | 'instance-failed'
  | 'took-over'
  | 'withdrawn'

/** When something happened, and to which version of the token. */
export interface Occurrence {
  readonly time: string
  readonly 'service-id': string
  readonly version: string
}

export interface ExplainedEvent extends Occurrence {
  readonly kind: EventKind
  readonly 'instance-id': string | null
  readonly cause: string
  /** Healthy instances of the service afterwards. */
  readonly instances: number
}

export interface ExplainedDecision extends Occurrence {
  /** Instances before and after. */
  readonly from: number
  readonly to: number
  readonly reason: string
}

/**
 * - `schedule`: from the leader's order until the platform reports an instance.
 * - `retry`: instances that failed, and the pauses after them.
 * - `start`: until the instance passes a health check.
 * - `route`: until a router confirms that it uses the instance.
 */
export type ColdStartPhase = 'schedule' | 'retry' | 'start' | 'route'

export interface ExplainedColdStart extends Occurrence {
  readonly 'instance-id': string
  readonly 'total-ms': number
  /** In order. They add up to the total. */
  readonly phases: readonly { readonly phase: ColdStartPhase; readonly ms: number }[]
}

/** An instance that runs now. `time` is its start. */
export interface ExplainedInstance extends Occurrence {
  readonly 'instance-id': string
  readonly state: 'starting' | 'healthy' | 'unhealthy' | 'stopping'
  readonly host: string
  readonly port: number
}

/** The rollout state of a token's current version. */
export interface Deployment {
  readonly etag: string
  readonly version: string | null
  /** `probation`: it serves, and may still be withdrawn. `blocked`: the token is incomplete, suspended or in maintenance. */
  readonly state: 'idle' | 'starting' | 'probation' | 'serving' | 'withdrawn' | 'failed' | 'blocked'
  readonly reason: string
  /** The version that gets the requests in its place. */
  readonly instead: string | null
}

/** Explains the state of a token or a service. Lists cover all its recent versions, newest entry first. */
export interface Explanation {
  readonly status: StatusRow
  /** Null for a service. */
  readonly deployment: Deployment | null
  /** What to do about a failure. */
  readonly advice: string | null
  /** The last lines of a failed instance. Empty unless the caller may inspect the service. */
  readonly output: readonly string[]
  readonly instances: readonly ExplainedInstance[]
  readonly decisions: readonly ExplainedDecision[]
  readonly events: readonly ExplainedEvent[]
  readonly 'cold-starts': readonly ExplainedColdStart[]
  /** Why the answer is incomplete. */
  readonly warnings: readonly string[]
}

/** One write of a token. */
export interface HistoryEntry {
  readonly etag: string
  readonly version: string | null
  readonly time: string | null
  readonly user: string | null
  /** `current`: requests are meant for it, but no instance serves it at present. */
  readonly state: 'serving' | 'current' | 'withdrawn' | 'superseded'
  /** Why it was withdrawn. */
  readonly reason: string | null
  /** Keys that differ from the write before it. */
  readonly changes: readonly string[]
}

export interface DeploymentReport extends Deployment, Pick<Explanation, 'advice' | 'output'> {
  /** Healthy instances of the version. */
  readonly instances: number
}

export type VersionWritten = Pick<Deployment, 'etag' | 'version'>

/** What a restart replaces. Both lists are empty if the token is idle. */
export interface Restart {
  readonly 'service-ids': readonly string[]
  readonly 'instance-ids': readonly string[]
}
