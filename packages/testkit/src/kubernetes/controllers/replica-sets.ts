import type { Clock } from '@waiter/base'
import type { Writes } from '../api/writes.ts'
import { Informer } from '../informer.ts'
import { keyOf, type ObjectStore, type StoreEvent, timestamp } from '../object-store.ts'
import type { Condition, Labels, Pod, ReplicaSet } from '../objects.ts'
import { PODS, REPLICA_SETS } from '../resources.ts'
import { selects } from '../selectors.ts'
import { ControllerQueue } from './controller-queue.ts'
import { rankVictims } from './rank-victims.ts'

export interface ControllerOptions {
  readonly store: ObjectStore
  readonly writes: Writes
  readonly clock: Clock
  readonly lagMs?: () => number
}

/** The maximum number of pods that are created or deleted in one sync. */
const BURST = 500

/** Keeps each ReplicaSet at its desired number of pods. */
export class ReplicaSetController {
  readonly #options: ControllerOptions
  readonly #sets: Informer<ReplicaSet>
  readonly #pods: Informer<Pod>
  readonly #queue: ControllerQueue
  /** Pods by the UID of the ReplicaSet that controls them. */
  readonly #podsByOwner = new Map<string, Map<string, Pod>>()
  /**
   * The pod changes that this controller has made but not yet seen in its cache, by ReplicaSet UID. A ReplicaSet is not
   * scaled while it has any, because its cached pod count is out of date.
   */
  readonly #expected = new Map<string, Set<string>>()

  constructor(options: ControllerOptions) {
    this.#options = options
    const { store, clock, lagMs } = options
    const common = { store, clock, ...(lagMs === undefined ? {} : { lagMs }) }
    this.#queue = new ControllerQueue(clock, key => this.#sync(key))
    this.#sets = new Informer({ ...common, resource: REPLICA_SETS, onEvent: event => this.#hearSet(event) })
    this.#pods = new Informer({ ...common, resource: PODS, onEvent: event => this.#hearPod(event) })
  }

  get isIdle(): boolean {
    return this.#sets.isCurrent && this.#pods.isCurrent && this.#queue.isEmpty
  }

  stop(): void {
    this.#sets.stop()
    this.#pods.stop()
    this.#queue.stop()
  }

  #hearSet({ type, object }: StoreEvent): void {
    const { namespace = '', name, uid } = object.metadata
    if (type === 'DELETED') this.#expected.delete(uid)
    this.#queue.add(keyOf(namespace, name))
  }

  #hearPod({ type, object }: StoreEvent): void {
    const { namespace = '', name, uid, deletionTimestamp, ownerReferences = [] } = object.metadata
    const owner = ownerReferences.find(({ controller }) => controller === true)
    for (const [ownerUid, pods] of owner === undefined ? this.#podsByOwner : []) {
      if (pods.delete(uid)) this.#expected.get(ownerUid)?.delete(uid)
    }
    if (owner === undefined) {
      this.#adopt(object as Pod)
      return
    }
    const pods = this.#podsByOwner.getOrInsertComputed(owner.uid, () => new Map<string, Pod>())
    if (type === 'DELETED') pods.delete(uid)
    else pods.set(uid, object as Pod)
    if (pods.size === 0) this.#podsByOwner.delete(owner.uid)
    const expected = this.#expected.get(owner.uid)
    expected?.delete(`created ${name}`)
    if (type === 'DELETED' || deletionTimestamp !== undefined) expected?.delete(`deleted ${name}`)
    this.#queue.add(keyOf(namespace, owner.name))
  }

  /** Assigns a pod without an owner to the ReplicaSet whose selector matches it. */
  #adopt(pod: Pod): void {
    const { namespace = '', labels = {}, deletionTimestamp } = pod.metadata
    if (deletionTimestamp !== undefined) return
    for (const set of this.#sets.objects.values()) {
      if (set.metadata.namespace !== namespace || !selects(set.spec.selector, labels)) continue
      const current = this.#options.store.get<Pod>(PODS, namespace, pod.metadata.name)
      if (current === undefined) return
      const metadata = { ...current.metadata, ownerReferences: [ownerReference(set)] }
      this.#options.store.replace(PODS, { ...current, metadata })
      return
    }
  }

  #sync(key: string): void {
    const set = this.#sets.objects.get(key)
    if (set === undefined) return
    const { uid, deletionTimestamp } = set.metadata
    const pods = this.#release(set, [...(this.#podsByOwner.get(uid)?.values() ?? [])].filter(isActive))
    const isSettled = (this.#expected.get(uid)?.size ?? 0) === 0
    let trouble: { readonly reason: string; readonly error: Error } | undefined
    if (isSettled && deletionTimestamp === undefined) {
      const surplus = pods.length - set.spec.replicas
      if (surplus > 0) trouble = this.#deletePods(set, pods, Math.min(surplus, BURST))
      if (surplus < 0) trouble = this.#createPods(set, Math.min(-surplus, BURST))
      this.#writeStatus(set, pods, trouble)
    } else this.#writeStatus(set, pods, undefined)
    if (trouble !== undefined) throw trouble.error
  }

  /** Releases the pods whose labels no longer match. They keep running without an owner. */
  #release(set: ReplicaSet, pods: readonly Pod[]): Pod[] {
    return pods.filter(pod => {
      if (selects(set.spec.selector, pod.metadata.labels ?? {})) return true
      const { namespace = '', name } = pod.metadata
      const current = this.#options.store.get<Pod>(PODS, namespace, name)
      if (current !== undefined) {
        const { ownerReferences = [], ...metadata } = current.metadata
        const others = ownerReferences.filter(({ uid }) => uid !== set.metadata.uid)
        const rest = others.length === 0 ? {} : { ownerReferences: others }
        this.#options.store.replace(PODS, { ...current, metadata: { ...metadata, ...rest } })
      }
      return false
    })
  }

  /**
   * Creates pods with slow start: batches begin at one pod and double while they succeed, so a failure wastes few
   * calls.
   */
  #createPods(set: ReplicaSet, count: number): { reason: string; error: Error } | undefined {
    const { namespace = '', uid, name } = set.metadata
    const { metadata: template = {}, spec } = set.spec.template
    const expected = this.#expectedOf(uid)
    let left = count
    for (let batch = 1; left > 0; batch *= 2) {
      for (let index = Math.min(batch, left); index > 0; index--, left--) {
        const metadata = {
          ...template,
          generateName: `${name}-`,
          ownerReferences: [ownerReference(set)],
        }
        try {
          const target = { resource: PODS, namespace, name: '', subresource: '' }
          const wish = { apiVersion: 'v1', kind: 'Pod', metadata, spec } as unknown as Pod
          expected.add(`created ${this.#options.writes.create(target, wish).metadata.name}`)
        } catch (error) {
          return { reason: 'FailedCreate', error: error as Error }
        }
      }
    }
    return undefined
  }

  #deletePods(set: ReplicaSet, pods: readonly Pod[], count: number): undefined {
    const expected = this.#expectedOf(set.metadata.uid)
    for (const { metadata } of rankVictims(pods).slice(0, count)) {
      const { namespace = '', name, uid } = metadata
      const current = this.#options.store.get(PODS, namespace, name)
      // The pod has been deleted in the meantime.
      if (current === undefined || current.metadata.deletionTimestamp !== undefined) continue
      expected.add(`deleted ${name}`)
      const target = { resource: PODS, namespace, name, subresource: '' }
      this.#options.writes.delete(target, { preconditions: { uid } })
    }
  }

  #expectedOf(uid: string): Set<string> {
    const expected = this.#expected.getOrInsertComputed(uid, () => new Set<string>())
    return expected
  }

  #writeStatus(set: ReplicaSet, pods: readonly Pod[], trouble: { reason: string; error: Error } | undefined): void {
    const { store, clock } = this.#options
    const { namespace = '', name, uid, generation } = set.metadata
    const current = store.get<ReplicaSet>(REPLICA_SETS, namespace, name)
    if (current === undefined || current.metadata.uid !== uid) return
    const ready = pods.filter(isReady).length
    const wanted = set.spec.template.metadata?.labels ?? {}
    const labeled = pods.filter(pod => hasAll(pod.metadata.labels ?? {}, wanted)).length
    const conditions = describeTrouble(current.status.conditions, trouble, timestamp(clock.wallMs()))
    const status = {
      replicas: pods.length,
      ...(labeled === 0 ? {} : { fullyLabeledReplicas: labeled }),
      ...(ready === 0 ? {} : { readyReplicas: ready, availableReplicas: ready }),
      ...(generation === undefined ? {} : { observedGeneration: generation }),
      ...(conditions.length === 0 ? {} : { conditions }),
    }
    store.replace(REPLICA_SETS, { ...current, status })
  }
}

function describeTrouble(
  before: readonly Condition[] = [],
  trouble: { reason: string; error: Error } | undefined,
  now: string,
): readonly Condition[] {
  if (trouble === undefined) return []
  const { reason, error } = trouble
  const known = before.find(condition => condition.reason === reason)
  if (known !== undefined) return before
  return [{ type: 'ReplicaFailure', status: 'True', lastTransitionTime: now, reason, message: error.message }]
}

function ownerReference(set: ReplicaSet) {
  const { name, uid } = set.metadata
  return { apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid, controller: true, blockOwnerDeletion: true }
}

function isActive({ metadata, status }: Pod): boolean {
  return metadata.deletionTimestamp === undefined && status.phase !== 'Succeeded' && status.phase !== 'Failed'
}

export function isReady({ status }: Pod): boolean {
  return status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false
}

function hasAll(labels: Labels, wanted: Labels): boolean {
  return Object.entries(wanted).every(([key, value]) => labels[key] === value)
}
