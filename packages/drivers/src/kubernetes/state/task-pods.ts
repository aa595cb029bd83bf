import { BoundedMap, type Clock, type Millis } from '@waiter/base'
import { APP_CONTAINER } from '@waiter/services'
import type { Pod } from '../api/objects.ts'
import type { ObjectName } from '../api/paths.ts'
import { LABELS } from '../spec/names.ts'

/** How long a quota may still count a pod that is gone, including the time until the next attempt to create one. */
const QUOTA_LAG_MS = 10_000
const NAMESPACES_MAX = 1_000

export interface TaskPod extends ObjectName {
  readonly id: string
  /** The claims that the pod holds. A pod without a node holds none. */
  readonly claims: readonly string[]
  readonly hasEnded: boolean
  readonly isTerminating: boolean
  readonly graceSecs: number
  readonly seenAtMs: Millis
}

/** The pods of this installation's tasks and builds, as the watch reports them. */
export class TaskPods {
  /** By `uid`. */
  readonly all: Map<string, TaskPod> = new Map()
  onChange: (pod: TaskPod) => void = () => undefined
  readonly #clock: Clock
  readonly #goneAtMs = new BoundedMap<string, Millis>(NAMESPACES_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  change(pod: Pod): void {
    const { uid, name, namespace = '', labels, deletionTimestamp, deletionGracePeriodSeconds = 0 } = pod.metadata
    const id = labels?.[LABELS.task]
    if (id === undefined) return void this.all.delete(uid)
    const volumes = (pod.spec?.nodeName && pod.spec.volumes) || []
    const facts = {
      id,
      namespace,
      name,
      claims: volumes.flatMap(volume => volume.persistentVolumeClaim?.claimName ?? []),
      hasEnded: hasCommandEnded(pod),
      isTerminating: deletionTimestamp !== undefined,
      graceSecs: deletionGracePeriodSeconds,
      seenAtMs: this.#clock.nowMs(),
    }
    this.all.set(uid, facts)
    this.onChange(facts)
  }

  /** @returns whether it was the pod of a task */
  remove(uid: string): boolean {
    const pod = this.all.get(uid)
    if (pod !== undefined) this.#goneAtMs.setNewest(pod.namespace, this.#clock.nowMs())
    return this.all.delete(uid)
  }

  listIn(namespace: string): readonly TaskPod[] {
    return [...this.all.values()].filter(pod => pod.namespace === namespace)
  }

  /** Whether the pod of a finished task is about to free its share of the namespace's quota and of its node. */
  isMakingRoom(namespace: string): boolean {
    const goneAtMs = this.#goneAtMs.get(namespace) ?? Number.NEGATIVE_INFINITY
    if (this.#clock.nowMs() < goneAtMs + QUOTA_LAG_MS) return true
    return this.listIn(namespace).some(({ hasEnded, isTerminating }) => hasEnded || isTerminating)
  }
}

export function hasCommandEnded({ status }: Pod): boolean {
  const app = status?.containerStatuses?.find(({ name }) => name === APP_CONTAINER)
  return status?.phase === 'Failed' || app?.state?.terminated !== undefined
}
