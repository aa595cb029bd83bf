import type { Millis, ServiceId } from '@waiter/base'
import type { StartError } from '@waiter/schedulers'
import { PostponedStarts, type RemoteInstance, SPARE_RESTARTS_MAX } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { PodFacts } from './read-pod.ts'
import type { SetFacts } from './read-replica-set.ts'
import type { Trouble } from './trouble.ts'

/** How long requests still get the former error while the pod of a retry neither runs nor fails. */
const RETRY_MS_MAX = 60_000

export interface PodEntry {
  facts: PodFacts
  seenAtMs: Millis
  /**
   * The instance in the pod's container, or undefined while the container is not running. If Waiter has marked this
   * instance as ended although its container still runs, the pod must be deleted.
   */
  instance: RemoteInstance | undefined
  /**
   * Each restart of the pod's container is a new instance. Instances whose restart count is below this value have
   * already been reported as ended.
   */
  endedBelow: number
  /** True if the last end of the pod's container was a crash that needs no pause (`judgeCrash`). */
  isSpared?: boolean
  /** The latest warning in the pod's events, and when the events were last read. */
  warning: Trouble | null
  eventsReadAtMs: Millis
  /** Set while another container is not ready. The trouble gets a code when that has lasted too long. */
  sidecar: { readonly sinceMs: Millis; readonly trouble: Trouble } | undefined
  /** Since when the pod has been off standby without its full requests. */
  shortSinceMs: Millis | undefined
}

/** The Kubernetes objects of one service. */
export interface KubeService {
  readonly id: ServiceId
  /** Undefined if the ReplicaSet was deleted, or if only its pods have been seen so far. */
  set: SetFacts | undefined
  setSeenAtMs: Millis
  /**
   * The service's definition. It stays set until the leader deletes the service, even if another Kubernetes client
   * deletes the ReplicaSet.
   */
  definition: ServiceDefinition | undefined
  /** All pods that claim to belong to the service, by `uid`. */
  readonly pods: Map<string, PodEntry>
  /** The `uid` of each pod that the leader has asked to remove, until the replica count is lowered. */
  readonly pendingRemovals: Set<string>
  /** True while the leader deletes the service. */
  isDeleting: boolean
  readonly postponed: PostponedStarts
  /** The number of pods that are stopping or must be stopped, as of the last report. */
  stopping: number
  lacksRoomSinceMs: Millis | undefined
  /** Why the claim that a waiting pod lacks is not created again. */
  claimProblem: StartError | 'needs-step' | undefined
  /** The instance on standby. If it ends by itself, it stays here until the replica count has been lowered for it. */
  onStandby: RemoteInstance | undefined
  /** When Kubernetes was last made to try a failed start again. */
  retriedAtMs: Millis
  /** The series of retries that requests have caused: their number, and the time and reason of the last one. */
  retries: { readonly count: number; readonly sinceMs: Millis; readonly trouble: Trouble | null } | undefined
  /** See `judgeCrash`. */
  spareRestarts: number
}

export function createService(id: ServiceId): KubeService {
  const service: KubeService = {
    id,
    set: undefined,
    setSeenAtMs: 0,
    definition: undefined,
    pods: new Map(),
    pendingRemovals: new Set(),
    isDeleting: false,
    postponed: new PostponedStarts(() => service.set?.replicas ?? 0),
    stopping: 0,
    lacksRoomSinceMs: undefined,
    claimProblem: undefined,
    onStandby: undefined,
    retriedAtMs: 0,
    retries: undefined,
    spareRestarts: SPARE_RESTARTS_MAX,
  }
  return service
}

/** Anybody who can create pods can copy labels and annotations, so only pods of the service's ReplicaSet count. */
export function owns({ set }: KubeService, pod: PodFacts): boolean {
  return set !== undefined && pod.ownerUid === set.uid && pod.namespace === set.namespace
}

export function ownPods(service: KubeService): PodEntry[] {
  return [...service.pods.values()].filter(({ facts }) => owns(service, facts))
}

/** The pods that count as replicas. */
export function activePods(service: KubeService): PodEntry[] {
  return ownPods(service).filter(({ facts }) => isActive(facts))
}

export function isActive(pod: PodFacts | undefined): boolean {
  return pod !== undefined && !pod.isTerminating && !pod.isFinished
}

/** Whether a scale-down has chosen this pod for deletion and has already lowered the replica count for it. */
export function isRemoved({ set }: KubeService, { uid }: PodFacts): boolean {
  return set?.removed.has(uid) === true
}

export function stayingPods(service: KubeService): PodEntry[] {
  return activePods(service).filter(({ facts }) => !facts.isHeld && !isRemoved(service, facts))
}

export function isPlaced({ facts }: PodEntry): boolean {
  return facts.node !== null
}

export function isRunning({ instance }: PodEntry): boolean {
  return instance?.hasEnded === false
}

/** Whether an instance has ended on standby, and the replica count has yet to be lowered for it. */
export function hasLostStandby(service: KubeService): boolean {
  // The annotation tells a new leader about an end that it has not seen.
  const hasEnded = (entry: PodEntry): boolean => Boolean(entry.facts.shrinkage?.standby) && !isRunning(entry)
  return service.onStandby?.hasEnded === true || stayingPods(service).some(hasEnded)
}

/** Whether routers may have requests in flight on the pod. */
export function isServing(entry: PodEntry): boolean {
  return isRunning(entry) && entry.instance?.record.state !== 'starting'
}

/**
 * Returns the replica count plus the postponed pods, minus the pods whose removal is in progress.
 * The leader lowers its own count as soon as it
 * requests a removal, so reporting the ReplicaSet's unchanged count would wrongly raise it again.
 */
export function countRequested({ set, postponed, pendingRemovals }: KubeService): number {
  if (set === undefined) return 0
  return Math.max(0, postponed.requested - [...pendingRemovals].filter(uid => !set.removed.has(uid)).length)
}

/** Whether the pod has failed to start and waits in a back-off of the kubelet, which a new pod would not have. */
export function isStuck(entry: PodEntry): boolean {
  if (entry.instance !== undefined) return false
  const { code = null } = troubleOf(entry) ?? {}
  const last = entry.facts.runs.at(-1)
  return (code !== null && code !== 'unschedulable') || (last !== undefined && last.end !== null && last.restarts > 0)
}

/** Finds out why pods do not start. `isBlocked` is true if no pod is making progress. */
export function findTrouble(
  service: KubeService,
  nowMs: Millis,
): { readonly trouble: Trouble | null; readonly isBlocked: boolean } {
  const troubles = stayingPods(service).map(troubleOf)
  const trouble = troubles.find(one => one !== null) ?? service.set?.trouble ?? null
  const former = trouble?.code ? null : findRetriedTrouble(service, nowMs)
  if (former !== null) return { trouble: former, isBlocked: true }
  return { trouble, isBlocked: troubles.every(one => one !== null && one.code !== null) }
}

/** Returns the error of a replaced pod until its replacement runs or fails, so that the error does not come and go. */
function findRetriedTrouble(service: KubeService, nowMs: Millis): Trouble | null {
  const { retries } = service
  if (!retries?.trouble || nowMs >= retries.sinceMs + RETRY_MS_MAX || countRequested(service) === 0) return null
  const hasRun = stayingPods(service).some(({ instance, endedBelow }) => instance !== undefined || endedBelow > 0)
  return hasRun ? null : retries.trouble
}

/** Returns the error of a pod that `isStuck`, or null if it has only crashed. */
export function findStuckTrouble(service: KubeService): Trouble | null {
  const troubles = stayingPods(service).filter(isStuck).map(troubleOf)
  return troubles.find(one => one?.code) ?? null
}

function troubleOf({ facts, instance, warning, sidecar }: PodEntry): Trouble | null {
  if (instance !== undefined) return null
  if (sidecar !== undefined && (sidecar.trouble.code !== null || !facts.trouble?.code)) return sidecar.trouble
  return facts.trouble ?? (facts.runs.length === 0 ? warning : null)
}
