import type { InstanceId, Millis, ServiceId, Term } from '@waiter/base'
import type { ServiceDefinition, StartFindings } from '@waiter/services'
import type { OutputAnswer, OutputQuery } from './output/output.ts'

/**
 * Runs instances of services somewhere: as local processes, in Kubernetes, on Mesos.
 *
 * The scheduler is the database of instances: the leader lists it before deciding anything. It keeps the requested
 * number of instances running by itself (a failed one is replaced, with back-off) and does the health checks.
 * Every call that changes something carries a fence; a call with a lower term than one seen before is refused with
 * `WTR_FENCED`, so that a deposed leader cannot act.
 */
export interface Scheduler {
  readonly name: string
  /**
   * Yields a full listing, then every change in order, and a new listing after a gap. The first listing is delivered
   * even if nothing runs. Ends when `signal` aborts.
   */
  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent>
  /** Makes the service known and requests `count` instances. Idempotent: an existing service is left alone. */
  create(service: ServiceDefinition, count: number, fence: Fence): Promise<void>
  /** Raises the requested count; a lower `to` than requested changes nothing. Unknown service: `WTR_NO_SUCH_SERVICE`. */
  scale(id: ServiceId, to: number, fence: Fence): Promise<void>
  /**
   * Lowers the requested count to `to`, but not below the running count, so no instance is stopped. Returns false if
   * nothing changed. If the method is absent, only `kill` lowers the count.
   */
  lower?(id: ServiceId, to: number, fence: Fence): Promise<boolean>
  /**
   * Stops this instance (SIGTERM to its whole group, SIGKILL after `graceMs`) and lowers the requested count by one.
   * The count is lowered before the signal, so that no replacement starts. Resolves when nothing of it runs any more.
   */
  kill(request: KillRequest, fence: Fence): Promise<KillResult>
  /**
   * Stops all instances and forgets the service. Resolves when nothing of it runs any more. Unknown: no error.
   *
   * @param reason a scheduler may record it as the `message` of these instances
   */
  delete(id: ServiceId, fence: Fence, reason?: string): Promise<void>
  /**
   * Applies a definition whose overrides have changed, also to running instances where that is possible. An unknown
   * service is ignored.
   */
  update(service: ServiceDefinition, fence: Fence): Promise<void>
  /**
   * Called repeatedly while the service gets requests. Unused services may be checked less often. A scheduler that does
   * not need this omits it.
   */
  noteUse?(id: ServiceId): void
  /**
   * Marks an instance whose latest health check is late as busy with requests. For `forMs`, check timeouts are ignored,
   * but refused connections and error statuses still count. If the method is absent, every failed check counts.
   */
  noteBusy?(instance: InstanceRef, forMs: number): void
  /**
   * True if no earlier leader can know the instance, not even one that still believes it leads: the instance started
   * after the first listing, and only this watcher saw it. If the method is absent, this is not known for any instance.
   */
  isUnheard?(instance: InstanceRef): boolean
  /** Whether any host is considered dead. An instance that is not listed may then belong to that host. */
  hasGivenUpHost?(): boolean
  /** Why the platform is unreachable at present; null while it answers. Absent: the scheduler depends on no remote API. */
  outage?(): PlatformOutage | null
  /** Reports the state of all platforms to one listener: now, and after each change. Absent: instances are local processes. */
  watchPlatforms?(listener: (platforms: readonly PlatformStatus[]) => void): void
  /** Lists files of an instance's working directory; `path` is relative to it and cannot leave it. */
  logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]>
  /** Reads at most `LOG_PIECE_BYTES_MAX` bytes of a file there; fewer at its end. */
  readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece>
  /** The output of all instances of some services, including deleted ones. Absent: `readLog` is used for known instances. */
  readOutput?(query: OutputQuery): Promise<readonly OutputAnswer[]>
}

/**
 * A scheduler that runs instances on its own host only. Each host has one, and the leader combines them
 * (`FleetScheduler`). When the host stops, its instances may have to stop with it.
 */
export interface HostScheduler extends Scheduler {
  /**
   * Durably records this leader's term. Calls with a lower term are rejected from now on.
   *
   * @throws WaiterError `WTR_FENCED` when a higher term has acted before, `WTR_SCHEDULER_STOPPED` when another process
   *   has opened the scheduler in the meantime
   */
  admit(fence: Fence): void
  /**
   * Stops scheduling and ends all watches. Calls in progress fail with `WTR_SCHEDULER_STOPPED`. Instances keep running
   * for the next scheduler. Resolves when all activity has ended.
   */
  stop(): Promise<void>
  /**
   * Stops all instances in parallel, forgets the services, and stops the scheduler.
   *
   * @param graceMs the time from SIGTERM to SIGKILL; services that ask for more get more
   * @param announce receives the longest of these times
   */
  stopAll(graceMs: number, announce?: (graceMsMax: number) => void): Promise<void>
}

/** A platform's API does not answer. Its instances keep serving, but none can be started or stopped. */
export interface PlatformOutage {
  /** When the outage began, by the wall clock. */
  readonly sinceMs: Millis
  /** The latest error, in human-readable form. */
  readonly reason: string
}

export interface PlatformStatus {
  readonly name: string
  readonly kind: string
  /** Null while the platform is reachable. */
  readonly outage: PlatformOutage | null
}

/** The limit on log bytes returned by one read. */
export const LOG_PIECE_BYTES_MAX: number = 1024 * 1024

/** Which bytes of a file are wanted. */
export interface LogRange {
  readonly offset: number
  readonly length: number
}

/** Bytes of a file, and how large the file is now. */
export interface LogPiece {
  readonly content: Uint8Array
  readonly size: number
}

/** A fencing token: the term of the leader that made the decision. */
export interface Fence {
  readonly term: Term
}

export interface InstanceRef {
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
}

export interface KillRequest extends InstanceRef {
  /** The time from SIGTERM to SIGKILL. */
  readonly graceMs: number
  /** Recorded in the instance's `message`, for people who ask why it ended. */
  readonly reason: string
}

export type KillResult = { readonly kind: 'killed' } | { readonly kind: 'no-such-instance' }

export type SchedulerEvent =
  | { readonly kind: 'listing'; readonly services: readonly ServiceRecord[] }
  /** A service appeared, or its requested count or its trouble changed. `instances` is not repeated here. */
  | ({ readonly kind: 'service' } & Omit<ServiceRecord, 'instances'>)
  | { readonly kind: 'service-removed'; readonly serviceId: ServiceId }
  /** An instance appeared or anything about it changed; ended ones (`failed`, `killed`) are reported once like this. */
  | { readonly kind: 'instance'; readonly instance: InstanceRecord }

/** Why a platform cannot start a service, for example because its image cannot be pulled. */
export interface StartError {
  readonly code: string
  /** The message from the platform. */
  readonly message: string
  readonly advice: string
}

/** What a platform can run out of. `instances` is a limit on their number. */
export type PlatformResource = 'cpus' | 'mem' | 'gpus' | 'ports' | 'instances'

/** A platform does not start the missing instances of a service, because it has too little of these resources left. */
export interface NoRoom {
  /** Services with the same place compete with each other, for example for the quota of one namespace. */
  readonly place: string
  readonly resources: readonly PlatformResource[]
}

export interface ServiceRecord {
  readonly definition: ServiceDefinition
  /** How many instances the scheduler tries to keep running. */
  readonly requested: number
  /** A human-readable reason why instances cannot start now, if there is one. The scheduler keeps retrying. */
  readonly startTrouble?: string | null
  /** Set if waiting will not help. While no instance runs, requests get this deployment error. */
  readonly startError?: StartError | null
  /** Set if stopping other instances may help. The leader then shares the room. Hosts of release 0.1.0 never set it. */
  readonly noRoom?: NoRoom | undefined
  /** How many of the requested instances have room, including those that do not run yet. Absent: those that run. */
  readonly placed?: number
  /** The running instances and the most recently ended ones (10 failed, 12 killed). */
  readonly instances: readonly InstanceRecord[]
}

/**
 * - `starting`: runs, has not passed a health check yet.
 * - `healthy`: passes its health checks.
 * - `unhealthy`: was healthy once, now fails its checks.
 * - `failed`: ended by itself, or was stopped because it broke a rule (memory, grace period).
 * - `killed`: stopped on request.
 */
export type InstanceState = 'starting' | 'healthy' | 'unhealthy' | 'failed' | 'killed'

/** Why an instance is in trouble, as `decideDeploymentError` reads it. */
export type InstanceFlag =
  | 'has-connected'
  | 'has-responded'
  | 'memory-limit-exceeded'
  | 'never-passed-health-checks'
  | 'timeout-exception'
  | 'hangup-exception'
  | 'ssl-exception'
  | 'expired'

export interface InstanceRecord extends InstanceRef {
  readonly state: InstanceState
  /** Address that answered (or will be tried): `127.0.0.4`, `::1`. */
  readonly host: string
  readonly port: number
  readonly extraPorts: readonly number[]
  /** All times use the wall clock of the instance's host and are for display. `momentOf` makes them comparable. */
  readonly startedAtMs: Millis
  /** When the first health check passed. */
  readonly healthyAtMs: Millis | null
  readonly endedAtMs: Millis | null
  readonly flags: readonly InstanceFlag[]
  readonly exitCode: number | null
  readonly healthCheckStatus: number | null
  /** A human-readable message, such as `Exited with code 127`. */
  readonly message: string | null
  /** Last lines of stderr of a failed instance, bounded; empty otherwise. */
  readonly stderrTail: string
  /** Absent: nothing is known beyond the fields above, or a host of an earlier release reports it. */
  readonly findings?: StartFindings
  readonly logDirectory: string | null
  /**
   * Absent while its host answers. `lost`: the host is not answering, so this record may be stale and the instance
   * cannot be stopped. `given-up`: the host has been silent for so long that the instance no longer counts as
   * requested. An instance that has ended keeps it if nothing may have closed its connections.
   */
  readonly hostContact?: 'lost' | 'given-up'
  /** Its health is checked from the leader, so `state` is current even without contact to its host. */
  readonly isStillChecked?: true
  /** Its platform can remove it even without contact to its host. */
  readonly isRemovable?: true
  /** Its platform is unreachable, so it cannot be stopped. Its health is still checked. */
  readonly isPlatformDown?: true
  /** Its host is about to stop, and other hosts can run it. It should be replaced there and then stopped. */
  readonly hostDrains?: true
  /** Scheduler-specific facts shown as they are, for example `shell-scheduler/pid`. */
  readonly extra: Readonly<Record<string, string | number | null>>
}

export interface LogEntry {
  readonly name: string
  readonly type: 'file' | 'directory'
  /** Bytes; absent for directories. */
  readonly size?: number
  /** Path relative to the working directory. */
  readonly path: string
}
