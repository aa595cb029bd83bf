import type { Fence } from '@waiter/schedulers'
import type { Inventory } from '@waiter/schedulers/driver'
import { ApiError } from '../api/api-error.ts'
import { ANNOTATIONS, LOWEST_COST } from '../spec/names.ts'
import {
  isActive,
  isPlaced,
  isRunning,
  isServing,
  type KubeService,
  type PodEntry,
  stayingPods,
} from '../state/kube-service.ts'
import type { SetFacts } from '../state/read-replica-set.ts'
import type { Pods } from './pods.ts'
import type { ReplicaSets, SetChange } from './replica-sets.ts'

/**
 * How long a scale-down waits for its changes to pods to appear as watch events. The time is long enough to detect a
 * stalled watch and reopen it.
 */
const ECHO_MS_MAX = 10_000
/** How long to wait for the ReplicaSet controller to see the scheduling gate. Without that, a replacement may start. */
const GATE_MS_MAX = 2_000

export interface ScaleDownTools {
  readonly inventory: Inventory
  readonly sets: ReplicaSets
  readonly pods: Pods
}

export interface Victim {
  readonly entry: PodEntry
  readonly reason: string
  readonly graceMs?: number
}

/**
 * Deletes exactly these pods, and lowers the replica count for them. A crash before the last step leaves the count
 * unchanged, so the deleted pods are replaced.
 */
export async function removePods(
  service: KubeService,
  victims: readonly Victim[],
  fence: Fence,
  tools: ScaleDownTools,
): Promise<void> {
  const chosen = new Set(victims.map(({ entry }) => entry))
  await mark(service, victims, tools)
  await holdReplacements(service, fence, tools)
  await deletePods(service, victims, tools)
  await tools.sets.change(service, fence, set => planRemoval(service, set, chosen))
}

/** Lowers the replica count towards `to` without stopping an instance. @returns whether it did */
export async function dropUnstarted(
  service: KubeService,
  to: number,
  fence: Fence,
  tools: ScaleDownTools,
): Promise<boolean> {
  const target = (): number => Math.max(to, stayingPods(service).filter(isRunning).length)
  const before = service.set?.replicas ?? 0
  if (target() >= before) return false
  // The controller deletes unscheduled pods first, regardless of deletion cost.
  const victims = stayingPods(service)
    .filter(entry => !isRunning(entry))
    .sort((a, b) => Number(isPlaced(a)) - Number(isPlaced(b)))
    .slice(0, Math.max(0, stayingPods(service).length - target()))
    .map(entry => ({ entry, reason: 'It is not needed any more' }))
  await mark(service, victims, tools)
  if (victims.some(({ entry }) => isPlaced(entry))) {
    await holdReplacements(service, fence, tools)
    const unstarted = victims.filter(({ entry }) => !isRunning(entry))
    await deletePods(service, unstarted, tools)
  }
  await tools.sets.change(service, fence, ({ replicas }) =>
    target() < replicas ? { spec: { replicas: target() } } : undefined,
  )
  return (service.set?.replicas ?? 0) < before
}

/** Deletes a service's pods and its ReplicaSet. */
export async function removeAll(service: KubeService, fence: Fence, tools: ScaleDownTools): Promise<void> {
  service.isDeleting = true
  try {
    if (stayingPods(service).some(isPlaced)) {
      await holdReplacements(service, fence, tools)
      await Promise.all(stayingPods(service).map(({ facts }) => tools.pods.stop(service, facts)))
    }
    await tools.sets.delete(service, fence)
  } finally {
    service.isDeleting = false
  }
}

/**
 * Keeps new pods from being scheduled, until the next change of the ReplicaSet.
 *
 * Waiter deletes pods itself, because the controller would give them the long grace period that is meant for evictions,
 * and the kubelet does not shorten a period that has begun. The controller then creates replacements, which must not
 * start. When the count is lowered, it deletes them first, because they have no node.
 */
async function holdReplacements(service: KubeService, fence: Fence, tools: ScaleDownTools): Promise<void> {
  await tools.sets.change(service, fence, () => ({ isHeld: true }))
  await tools.inventory.until(() => service.set?.isObserved !== false, GATE_MS_MAX)
}

async function deletePods(service: KubeService, victims: readonly Victim[], tools: ScaleDownTools): Promise<void> {
  await Promise.all(victims.map(({ entry, graceMs }) => tools.pods.stop(service, entry.facts, graceMs)))
  await untilSeen(tools.inventory, () => !victims.some(({ entry }) => stayingPods(service).includes(entry)))
}

/**
 * Plans one write that both lowers the replica count and lists the removed pods, so that a retry cannot lower the count
 * twice.
 */
function planRemoval(service: KubeService, set: SetFacts, chosen: ReadonlySet<PodEntry>): SetChange | undefined {
  const added = [...chosen].map(({ facts }) => facts.uid).filter(uid => !set.removed.has(uid))
  if (added.length === 0) return undefined
  // Never lower the count below the number of serving pods that must stay. If the API was slow, the replacement of a
  // deleted pod may already be serving requests.
  const serving = stayingPods(service).filter(entry => isServing(entry) && !chosen.has(entry)).length
  const replicas = Math.min(set.replicas, Math.max(set.replicas - added.length, serving))
  const earlier = [...set.removed].filter(uid => isActive(service.pods.get(uid)?.facts))
  return { spec: { replicas }, annotations: { [ANNOTATIONS.removed]: [...earlier, ...added].join(',') } }
}

/**
 * Gives the pods to be removed the lowest deletion cost, so that the controller chooses them if it sees the lower count
 * before their deletion. Also clears that cost from other pods, where an interrupted scale-down may have left it.
 */
async function mark(
  service: KubeService,
  victims: readonly Victim[],
  { inventory, pods }: ScaleDownTools,
): Promise<void> {
  const reasons = new Map(victims.map(({ entry, reason }) => [entry, reason]))
  const wrong = (): PodEntry[] =>
    stayingPods(service).filter(entry => entry.facts.stopReason !== (reasons.get(entry) ?? null))
  await Promise.all(
    wrong().map(entry =>
      pods.annotate(entry.facts, {
        [ANNOTATIONS.deletionCost]: reasons.has(entry) ? LOWEST_COST : null,
        [ANNOTATIONS.stopReason]: reasons.get(entry) ?? null,
      }),
    ),
  )
  await untilSeen(inventory, () => wrong().length === 0)
}

/**
 * Waits until a change that Waiter made to pods appears in its own watch. By then the ReplicaSet controller has been
 * sent the same event, and Waiter's pod cache is up to date.
 */
async function untilSeen(inventory: Inventory, isSeen: () => boolean): Promise<void> {
  if (await inventory.until(isSeen, ECHO_MS_MAX)) return
  throw new ApiError('The watch of pods is behind, so the ReplicaSet was not scaled down.', { httpStatus: 0 })
}
