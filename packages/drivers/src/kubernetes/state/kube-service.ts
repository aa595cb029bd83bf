import type { Millis, ServiceId } from '@waiter/base'
import { PostponedStarts, type RemoteInstance } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { PodFacts } from './read-pod.ts'
import type { SetFacts } from './read-replica-set.ts'
import type { Trouble } from './trouble.ts'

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
  /** The latest warning in the pod's events, and when the events were last read. */
  warning: Trouble | null
  eventsReadAtMs: Millis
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
  /** When the controller was last made to retry pods that a quota had refused. */
  retriedAtMs: Millis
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
    retriedAtMs: 0,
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

/** Finds out why pods do not start. `isBlocked` is true if no pod is making progress. */
export function findTrouble(service: KubeService): { readonly trouble: Trouble | null; readonly isBlocked: boolean } {
  const troubles = stayingPods(service).map(({ facts, instance, warning }) =>
    instance === undefined ? (facts.trouble ?? (facts.runs.length === 0 ? warning : null)) : null,
  )
  return {
    trouble: troubles.find(one => one !== null) ?? service.set?.trouble ?? null,
    isBlocked: troubles.every(one => one !== null && one.code !== null),
  }
}
