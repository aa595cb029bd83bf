import { BoundedMap, type Logger, type Millis, type ServiceId } from '@waiter/base'
import { dataClaimOf, isSingleInstance, nameVolumeClaim, type ServiceDefinition } from '@waiter/services'
import type { Pod, ReplicaSet } from '../api/objects.ts'
import { ALL_NAMESPACES } from '../api/paths.ts'
import { belongsIn, namespaceOf } from '../spec/access.ts'
import type { CurrentPolicy } from '../spec/current-policy.ts'
import { findNoRoom } from './find-no-room.ts'
import {
  countRequested,
  createService,
  findTrouble,
  isPlaced,
  isRemoved,
  type KubeService,
  owns,
  stayingPods,
} from './kube-service.ts'
import { type PodFacts, readPod } from './read-pod.ts'
import { readReplicaSet, type SetFacts } from './read-replica-set.ts'
import { explainSingleWait, type OtherPod } from './single-wait.ts'
import { describePodEnd, type InstanceContext, syncInstances } from './sync-instances.ts'
import { type TaskPod, TaskPods } from './task-pods.ts'
import { isLackOfRoom, keepPullReason, mayNeedNode, type Trouble, toObstacle, toStartError } from './trouble.ts'

/**
 * How many deleted ReplicaSets are remembered, so that late events about them can be ignored. Such events arrive within
 * seconds, and far fewer ReplicaSets are deleted in that time.
 */
const TOMBSTONES_MAX = 10_000

/**
 * A pod that is still terminating this long after its grace period is on a node that cannot be reached. It stops
 * counting towards `max-instances`.
 */
const TERMINATING_MS_MAX = 60_000

export interface ClusterCacheOptions extends InstanceContext {
  readonly policy: CurrentPolicy
  readonly capacityWaitMs: number
  readonly nodeWaitMs: number
  readonly log: Logger
  /** Called after a service was reported. */
  onReport(service: KubeService): void
  /** Called when one of Waiter's own pods has changed, also after its ReplicaSet was deleted. */
  onPod(pod: PodFacts): void
}

/**
 * Waiter's copy of its ReplicaSets and pods. It reports them to the inventory as services and instances.
 *
 * Pods come only from their list and watch, so they arrive in order. ReplicaSets also come from responses to calls, in any order.
 */
export class ClusterCache {
  readonly services: Map<ServiceId, KubeService> = new Map()
  /**
   * The services that this leader is creating right now. A new ReplicaSet of any other service was created by someone
   * else, so the leader has yet to learn of it.
   */
  readonly creating: Set<ServiceId> = new Set()
  /** When a pod was last deleted or shrunk, which freed its share of a quota. */
  podGoneAtMs: Millis = Number.NEGATIVE_INFINITY
  readonly taskPods: TaskPods
  readonly #options: ClusterCacheOptions
  readonly #serviceOfUid = new Map<string, KubeService>()
  /**
   * The deletion times of ReplicaSets, by `uid`. They keep a late event or response from restoring a deleted
   * ReplicaSet.
   */
  readonly #tombstones = new BoundedMap<string, Millis>(TOMBSTONES_MAX)
  #relisting: NodeJS.Immediate | undefined

  constructor(options: ClusterCacheOptions) {
    this.#options = options
    this.taskPods = new TaskPods(options.clock)
  }

  /**
   * Adds or updates a ReplicaSet in the cache. If the object came from a direct API read rather than a watch event,
   * `readAtMs` is the time at which that read began.
   */
  changeSet(object: ReplicaSet, readAtMs: Millis = Number.NEGATIVE_INFINITY): void {
    const { policy, clock, log } = this.#options
    const { uid, namespace, name, deletionTimestamp } = object.metadata
    if (deletionTimestamp !== undefined) this.removeSet(uid)
    const deletedAtMs = this.#tombstones.get(uid)
    if (deletedAtMs !== undefined && deletedAtMs >= readAtMs) return
    this.#tombstones.delete(uid)
    const set = readReplicaSet(object, this.#serviceOfUid.get(uid)?.set)
    if (set === undefined || !belongsIn(set.namespace, set.definition, policy.get())) {
      log.warn(
        { namespace, name },
        'ignoring a ReplicaSet: its definition is damaged, or has no access to this namespace',
      )
      // Drop the cached version. It is outdated, so every write based on it would conflict.
      this.removeSet(uid)
      return
    }
    const service = this.#serviceFor(set.definition.id)
    if (!supersedes(set, readAtMs, service)) return
    if (service.set !== undefined && service.set.uid !== uid) this.removeSet(service.set.uid)
    if (service.definition === undefined && !this.creating.has(service.id)) this.#relistSoon()
    service.set = set
    service.setSeenAtMs = clock.nowMs()
    service.definition = set.definition
    this.#serviceOfUid.set(uid, service)
    this.sync(service)
  }

  /**
   * Removes a ReplicaSet but keeps its service, with no instances requested. A later scale-up creates a new ReplicaSet.
   */
  removeSet(uid: string): void {
    this.#tombstones.set(uid, this.#options.clock.nowMs())
    const service = this.#serviceOfUid.get(uid)
    if (service === undefined) return
    this.#serviceOfUid.delete(uid)
    service.set = undefined
    service.postponed.cancelAbove(0)
    this.sync(service)
    this.forgetLostStandby(service)
  }

  /** Removes a service that the leader has deleted. */
  removeService(service: KubeService): void {
    service.definition = undefined
    this.#options.inventory.removeService(service.id)
    if (service.set !== undefined) this.removeSet(service.set.uid)
    this.#forgetIfEmpty(service)
  }

  changePod(object: Pod): void {
    const facts = readPod(object)
    const { uid } = object.metadata
    if (this.#serviceOfUid.get(uid)?.id !== facts?.serviceId) this.removePod(uid)
    if (facts === undefined) return void this.taskPods.change(object)
    const service = this.#serviceFor(facts.serviceId)
    const seenAtMs = this.#options.clock.nowMs()
    const trouble = keepPullReason(service.pods.get(uid)?.facts.trouble, facts.trouble)
    const known = service.pods.get(uid) ?? {
      instance: undefined,
      endedBelow: 0,
      warning: null,
      sidecar: undefined,
      shortSinceMs: undefined,
      eventsReadAtMs: seenAtMs,
    }
    if (facts.shrinkage?.standby) this.podGoneAtMs = seenAtMs
    const entry = Object.assign(known, { facts: { ...facts, trouble }, seenAtMs })
    service.pods.set(uid, entry)
    this.#serviceOfUid.set(uid, service)
    if (owns(service, facts) || entry.instance !== undefined) this.#options.onPod(facts)
    syncInstances(service, entry, this.#options)
    this.report(service)
  }

  removePod(uid: string): void {
    if (this.taskPods.remove(uid)) this.podGoneAtMs = this.#options.clock.nowMs()
    const service = this.#serviceOfUid.get(uid)
    const entry = service?.pods.get(uid)
    if (service === undefined || entry === undefined) return
    this.#serviceOfUid.delete(uid)
    service.pods.delete(uid)
    this.podGoneAtMs = this.#options.clock.nowMs()
    entry.instance?.end(describePodEnd(service, entry.facts))
    this.#forgetIfEmpty(service)
    this.report(service)
  }

  /** Removes the ReplicaSets that a complete list of `scope` did not contain. */
  pruneSets(scope: string, listedAtMs: Millis): void {
    for (const { set, setSeenAtMs } of this.services.values())
      if (set !== undefined && setSeenAtMs < listedAtMs && isIn(scope, set.namespace)) this.removeSet(set.uid)
  }

  prunePods(scope: string, listedAtMs: Millis): void {
    for (const [uid, { namespace, seenAtMs }] of this.taskPods.all)
      if (seenAtMs < listedAtMs && isIn(scope, namespace)) this.removePod(uid)
    for (const { pods } of this.services.values())
      for (const { facts, seenAtMs } of pods.values())
        if (seenAtMs < listedAtMs && isIn(scope, facts.namespace)) this.removePod(facts.uid)
  }

  /**
   * Forgets the services that may no longer use their namespaces, and the pods outside the watched scopes. Both stay in
   * Kubernetes. The leader then forgets every service that is not listed, also those that were refused before. So the
   * new policy decides about the next request for each of them.
   */
  forgetDenied(scopes: readonly string[]): void {
    const policy = this.#options.policy.get()
    for (const service of this.services.values()) {
      const { definition, set, pods } = service
      if (definition && !belongsIn(set?.namespace ?? namespaceOf(definition.effective, policy), definition, policy))
        this.removeService(service)
      for (const { facts } of pods.values())
        if (!scopes.some(scope => isIn(scope, facts.namespace))) this.removePod(facts.uid)
    }
    for (const [uid, { namespace }] of this.taskPods.all)
      if (!scopes.some(scope => isIn(scope, namespace))) this.removePod(uid)
    this.#relistSoon()
  }

  /**
   * Reports the service's requested count and start problems. The inventory publishes them only if they have changed.
   */
  report(service: KubeService): void {
    const { inventory, clock } = this.#options
    const { definition } = service
    if (definition !== undefined) {
      const nowMs = clock.nowMs()
      const { trouble, isBlocked } = findTrouble(service, nowMs)
      service.lacksRoomSinceMs = isBlocked && isLackOfRoom(trouble) ? (service.lacksRoomSinceMs ?? nowMs) : undefined
      const noRoom = findNoRoom(trouble, service.set)
      const kind = isSingleInstance(definition.core) ? 'single-instance' : 'instance'
      const startError =
        trouble !== null && isBlocked && !this.#waitsForRoom(service, trouble) ? toStartError(trouble, kind) : null
      const { set, claimProblem, lacksRoomSinceMs = nowMs } = service
      const waitedMs = nowMs - lacksRoomSinceMs
      const singleWait =
        trouble &&
        set &&
        explainSingleWait({
          definition,
          namespace: set.namespace,
          trouble,
          waitedMs,
          claimProblem,
          findOtherPod: () => this.#findOtherPod(service, definition, set.namespace),
        })
      service.stopping = this.countStopping(service)
      inventory.setService({
        definition,
        requested: countRequested(service),
        placed: stayingPods(service).filter(isPlaced).length,
        startTrouble: trouble && toObstacle(trouble, startError, kind),
        startError,
        ...singleWait,
        ...(noRoom && { noRoom }),
        ...(service.stopping > 0 && { stopping: service.stopping }),
      })
      this.#options.onReport(service)
    }
    inventory.wake()
  }

  /** Whether a lack of room is no error yet. A release step's pod often still has the room of the first instance. */
  #waitsForRoom({ lacksRoomSinceMs, set }: KubeService, trouble: Trouble): boolean {
    const { clock, capacityWaitMs, nodeWaitMs } = this.#options
    if (lacksRoomSinceMs === undefined) return false
    const waitedMs = clock.nowMs() - lacksRoomSinceMs
    if (waitedMs < (mayNeedNode(trouble) ? nodeWaitMs : capacityWaitMs)) return true
    return waitedMs < TERMINATING_MS_MAX && set !== undefined && this.taskPods.isMakingRoom(set.namespace)
  }

  /** Finds the pod that has the claim of a single instance, or that excludes it by its anti-affinity. */
  #findOtherPod(service: KubeService, definition: ServiceDefinition, namespace: string): OtherPod | undefined {
    const overdueMs = this.#options.clock.nowMs() - TERMINATING_MS_MAX
    const isOverdue = (pod: PodFacts | TaskPod, seenAtMs: Millis): boolean =>
      pod.isTerminating && seenAtMs + pod.graceSecs * 1000 <= overdueMs
    const claim = dataClaimOf(definition)
    const task = claim && this.taskPods.listIn(namespace).find(({ claims }) => claims.includes(nameVolumeClaim(claim)))
    if (task !== undefined)
      return {
        name: task.name,
        kind: task.hasEnded ? 'finished task' : 'task',
        isNodeLost: isOverdue(task, task.seenAtMs),
      }
    const label = stayingPods(service)[0]?.facts.singleInstance
    if (label === undefined) return undefined
    for (const { pods } of this.services.values())
      for (const { facts, seenAtMs } of pods.values())
        if (facts.singleInstance === label && facts.namespace === namespace && facts.node !== null && !facts.isFinished)
          return { name: facts.name, kind: 'instance', isNodeLost: facts.isNodeLost || isOverdue(facts, seenAtMs) }
    return undefined
  }

  /** Counts the pods that are stopping or must be stopped, including those of the service's former ReplicaSets. */
  countStopping(service: KubeService): number {
    const overdueMs = this.#options.clock.nowMs() - TERMINATING_MS_MAX
    let count = 0
    for (const { facts, instance, seenAtMs } of service.pods.values()) {
      const isDown = facts.trouble !== null && !facts.runs.some(({ end }) => end === null)
      if (facts.node === null || facts.isFinished || facts.isNodeLost || isDown) continue
      const isDoomed = owns(service, facts)
        ? isRemoved(service, facts) || instance?.hasEnded
        : this.#tombstones.get(facts.ownerUid ?? '') !== undefined
      if ((facts.isTerminating || isDoomed) && seenAtMs + facts.graceSecs * 1000 > overdueMs) count += 1
    }
    return count
  }

  /** Lets the service have instances again after one has ended on standby. */
  forgetLostStandby(service: KubeService): void {
    if (!service.onStandby?.hasEnded) return
    service.onStandby = undefined
    this.sync(service)
  }

  /** Reports a service and its instances again, after a change of its ReplicaSet or because time has passed. */
  sync(service: KubeService): void {
    // Instances can be reported only for a service that the inventory knows, and they can change its trouble.
    this.report(service)
    for (const entry of service.pods.values()) syncInstances(service, entry, this.#options)
    this.report(service)
  }

  /**
   * Schedules sending the full list of services to the leader again, because it adopts unknown services only from such
   * a list. A former leader's last API call may create a service after the first list was sent.
   */
  #relistSoon(): void {
    if (!this.#options.inventory.isListed) return
    this.#relisting ??= setImmediate(() => {
      this.#relisting = undefined
      this.#options.inventory.relist()
    })
  }

  #serviceFor(id: ServiceId): KubeService {
    return this.services.getOrInsertComputed(id, () => createService(id))
  }

  #forgetIfEmpty({ id, definition, pods }: KubeService): void {
    if (definition === undefined && pods.size === 0) this.services.delete(id)
  }
}

/**
 * Whether `next` is newer than the cached ReplicaSet. The result of a direct API read replaces anything cached before
 * that read began, even if its resource version is lower, because etcd may have been restored from a backup.
 */
function supersedes(next: SetFacts, readAtMs: Millis, { set, setSeenAtMs }: KubeService): boolean {
  if (set === undefined) return true
  if (next.namespace !== set.namespace || next.name !== set.name) return false
  return readAtMs > setSeenAtMs || Number(next.version) > Number(set.version)
}

function isIn(scope: string, namespace: string): boolean {
  return scope === ALL_NAMESPACES || scope === namespace
}
