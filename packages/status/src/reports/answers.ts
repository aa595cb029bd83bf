// The response bodies of `/overview`, `/explain` and `/token-versions`. Keys are wire names, and times are ISO 8601.
import type { GitCommit, LevelSource, StepRun, Symptom } from '@waiter/services'
import type { Finding } from '../diagnosis/trouble.ts'
import type { Call } from './calls.ts'

export type StatusState = 'idle' | 'starting' | 'running' | 'failing'

/** Why `auto-tune` lets the newest requests go first: routers see clients leave, or the queue only grows. */
export type NewestFirstCause = 'clients-leave' | 'queue-grows'

/**
 * The status of one token, or of one service without a token. Every user may read it, because it contains no variables
 * and no instance output.
 */
export interface StatusRow {
  /** The token, or the id of a service without one. */
  readonly name: string
  readonly kind: 'token' | 'service'
  readonly owner: string
  readonly state: StatusState
  /** When the state began, or null if that is unknown. */
  readonly since: string | null
  /** True if the service is failing, its newest version was withdrawn, or it lacks or is losing instances. */
  readonly 'needs-attention': boolean
  readonly reason: string
  /** True if the state is `running`, but many requests fail. */
  readonly degraded?: boolean
  /** These three belong to the most important `Finding`, which `reason` describes. They are null if all is well. */
  readonly cause?: string | null
  readonly remedy?: string | null
  readonly command?: string | null
  /** The required parameters that an invalid token lacks. */
  readonly 'missing-parameters'?: readonly string[]
  /** The `version` parameter of the service that serves requests. Null if no instance is healthy. */
  readonly 'serving-version': string | null
  /** The token's current `version` parameter. */
  readonly 'wanted-version': string | null
  /** The service that gets the requests, or null if none is running. */
  readonly 'service-id': string | null
  /** The number of healthy instances of all versions, also of pinned ones. */
  readonly instances: number
  readonly 'wanted-instances': number
  readonly 'running-requests': number
  readonly 'waiting-requests': number
  /** Requests that ended in about the last minute. This and the next two are null if they are unknown. */
  readonly requests: number | null
  /** The requests with a status of 500 or above, a broken connection, a timeout, or no available instance. */
  readonly errors: number | null
  readonly 'median-latency-ms': number | null
  /** The time until an answer began or the request ended without one, including the queue. Absent if it is unknown. */
  readonly 'median-delay-ms'?: number
  readonly 'p99-delay-ms'?: number
  readonly 'last-request': string | null
  /** The calls from and to the token. Only answers of the API have them, for users who may change one of the two ends. */
  readonly calls?: readonly Call[]
  /** Present while the only instance is on standby. The state is `running` then. */
  readonly standby?: {
    readonly since: string
    /** The host or node whose budget the instance uses. */
    readonly place: string
    /** The memory in use, in MiB. */
    readonly mem: number
    /** The cores in use, or null until they have been measured. */
    readonly cpus: number | null
  }
}

export type EventKind =
  | 'service-started'
  | 'service-stopped'
  | 'instance-started'
  | 'instance-healthy'
  | 'instance-unhealthy'
  | 'instance-stays'
  | 'instance-stopped'
  | 'instance-failed'
  | 'standby-began'
  | 'standby-ended'
  | 'took-over'
  | 'withdrawn'

/** The time of an event, and the token version that it concerns. */
export interface Occurrence {
  readonly time: string
  readonly 'service-id': string
  readonly version: string
}

export interface ExplainedEvent extends Occurrence {
  readonly kind: EventKind
  readonly 'instance-id': string | null
  readonly cause: string
  /** The number of healthy instances of the service after the event. */
  readonly instances: number
}

export interface ExplainedDecision extends Occurrence {
  /** The instance count before (`from`) and after (`to`) the scaling decision. */
  readonly from: number
  readonly to: number
  readonly reason: string
}

/**
 * The phases of a cold start:
 * - `schedule`: from the leader's order until the platform reports an instance.
 * - `retry`: failed instances, and the backoff after them.
 * - `start`: until the instance passes a health check.
 * - `route`: until a router confirms that it uses the instance.
 * - `first-answer`: the wait for the instance's first answer, if that was slow.
 */
export type ColdStartPhase = 'schedule' | 'retry' | 'start' | 'route' | 'first-answer'

export interface ExplainedColdStart extends Occurrence {
  readonly 'instance-id': string
  readonly 'total-ms': number
  /** The phases in order. Their durations add up to `total-ms`. */
  readonly phases: readonly { readonly phase: ColdStartPhase; readonly ms: number }[]
}

/** A running instance. `time` is its start time. */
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
  /**
   * `probation` means that the version serves but may still be withdrawn. `blocked` means that the token is incomplete,
   * suspended or in maintenance.
   */
  readonly state: 'idle' | 'starting' | 'probation' | 'serving' | 'withdrawn' | 'failed' | 'blocked'
  readonly reason: string
  /** The version that gets the requests instead of the current one, if any. */
  readonly instead: string | null
  /** Present while an update or a restart waits for the job of a single instance. */
  readonly 'awaits-job'?: true
}

/** A host or a platform's machine at which a service has failed to start. `time` is that of the last failure. */
export interface ExplainedFailedPlace extends Occurrence {
  readonly place: string
  readonly reason: string
  /** The number of consecutive failures. */
  readonly failures: number
  /** Whether other places are preferred at present. */
  readonly avoided: boolean
}

/** Explains the state of a token or a service. Lists cover all its recent versions, newest entry first. */
export interface Explanation {
  readonly status: StatusRow
  /** The token's rollout state. Null if a service is being explained. */
  readonly deployment: Deployment | null
  /** All causes of trouble, the most important first. */
  readonly findings?: readonly Finding[]
  /** The remedy of the first finding. */
  readonly advice: string | null
  /** The last lines of a failed instance. Empty unless the caller may inspect the service. */
  readonly output: readonly string[]
  readonly instances: readonly ExplainedInstance[]
  readonly decisions: readonly ExplainedDecision[]
  readonly events: readonly ExplainedEvent[]
  readonly 'cold-starts': readonly ExplainedColdStart[]
  /** Where starts have failed lately. */
  readonly 'failed-places'?: readonly ExplainedFailedPlace[]
  /** The requests that `auto-tune` gives one instance at once, if it has such a level. */
  readonly level?: { readonly requests: number; readonly source: LevelSource; readonly reason: string }
  /** The rule of `auto-tune` that decides now, if any does. */
  readonly rule?: { readonly name: string; readonly reason: string }
  /** Why new requests overtake in the queue, if they do. */
  readonly order?: { readonly cause: NewestFirstCause; readonly reason: string }
  /** The reasons why the explanation is incomplete. */
  readonly warnings: readonly string[]
}

/** One write of a token. */
export interface HistoryEntry {
  readonly etag: string
  readonly version: string | null
  readonly time: string | null
  readonly user: string | null
  /** Present if `waiter deploy` has taken the code from a Git repository. */
  readonly commit?: GitCommit | undefined
  /** `current` means that requests are routed to this version, but it has no serving instance at present. */
  readonly state: 'serving' | 'current' | 'withdrawn' | 'superseded'
  /** Why the version was withdrawn, or that its release is gone. */
  readonly reason: string | null
  /** The keys that differ from the previous write. */
  readonly changes: readonly string[]
  /** Absent if the write is no version of the present owner, and until all routers know addresses. */
  readonly address?: VersionAddress | undefined
}

/** How requests reach one version of a token. */
export interface VersionAddress {
  readonly id: string
  /** The tags of the version. */
  readonly tags: readonly string[]
  /** The value for `x-waiter-token`. */
  readonly token: string
  /** The first one is the one to show. A token that has only names without a wildcard has none. */
  readonly urls: readonly string[]
  /** True if the token's callers may use the version. Otherwise only those who manage the token may. */
  readonly open: boolean
  /** Why the version does not answer at this address. */
  readonly refusal: string | null
  /** The requests to the version, or in a `TagEntry` those that depend on the tag. */
  readonly use?: VersionUse | undefined
}

/** The requests to a version or to a tag. */
export interface VersionUse {
  /** Null if no request is known. */
  readonly 'last-request': string | null
  /** Those who have named the version, newest first. Present only for those who manage the token. */
  readonly callers?: readonly {
    readonly user: string | null
    readonly address: string
    readonly agent: string | null
    readonly 'last-request': string
  }[]
}

/** A version of a token in its status. */
export interface VersionStatus {
  readonly id: string
  readonly version: string | null
  readonly tags: readonly string[]
  readonly latest: boolean
  /** The healthy instances of the version's ordinary and pinned services. */
  readonly instances: number
  /** The services that run for the version's address. */
  readonly pinned: readonly { readonly 'service-id': string; readonly state: StatusState; readonly reason: string }[]
  readonly use: VersionUse
}

/** A tag of a token. Its address has the tag in place of the version's id. */
export interface TagEntry {
  readonly name: string
  readonly version: string | null
  readonly address: VersionAddress
  /** True if the token describes this version at present. */
  readonly latest: boolean
  /** True if the version is a trial that runs its release step. */
  readonly 'release-step': boolean
  readonly 'expires-after-hours': number | null
  /** When the tag was last set or changed, and by whom. */
  readonly time: string
  readonly user: string
}

export interface DeploymentReport extends Deployment, Pick<Explanation, 'advice' | 'output'> {
  /** For each other version that still gets traffic although this one serves: how much, and what ends that. */
  readonly elsewhere?: readonly string[]
  /** The etags that the write had before the leader added kept paths to it, and then all its kept paths. */
  readonly amends?: readonly string[]
  readonly keep?: readonly string[] | undefined
  /** Healthy instances of the version. */
  readonly instances: number
  readonly symptom?: Symptom | null | undefined
  /** The user whose service the report is about, if `for-owner` has chosen another one than the caller. */
  readonly 'started-for'?: string | undefined
  /** The only port on which a starting process listens, if that is not `$PORT0`. */
  readonly 'other-port'?: number | undefined
  /** Present while requests of a version on probation go wrong, and a verdict may follow soon. */
  readonly doubt?: string | undefined
  /** The newest run of the version's release step. Absent if there is none. */
  readonly 'release-step'?: StepReport | undefined
  /** Present while a release step of any version of the token runs. */
  readonly 'is-step-running'?: true | undefined
}

export interface StepReport extends Pick<StepRun, 'state' | 'etag' | 'version'> {
  readonly task: string
  readonly host: string
  readonly reason: string | null
}

/** A run with a piece of its output, in Base64. `next` and `skipped` are those of `TaskReport`. */
export interface StepOutputReport extends StepReport {
  readonly output: string
  readonly next: number
  readonly skipped: number
}

export type VersionWritten = Pick<Deployment, 'etag' | 'version'>

export interface RolledBack extends VersionWritten {
  /** The keys that have kept their values, because the earlier ones would admit more callers. */
  readonly 'kept-access'?: readonly string[]
}

/** The services and instances that a restart replaces. Both lists are empty if the token is idle. */
export interface Restart {
  readonly 'service-ids': readonly string[]
  readonly 'instance-ids': readonly string[]
}
