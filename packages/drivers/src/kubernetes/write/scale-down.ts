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
/**
 * How long a scale-down waits for Kubernetes to mark a pod as Ready when Waiter already routes requests to it. That
 * takes one or two readiness probes.
 */
const READY_MS_MAX = 5_000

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
 * Lowers the replica count so that exactly these pods are deleted. The controller respects a pod's deletion cost only
 * if it sees the cost before the new count. In any other order, it could delete healthy pods.
 *
 * A crash before the last step leaves the count unchanged. After that step, the next leader finds the victims listed in
 * the ReplicaSet.
 */
export async function removePods(
  service: KubeService,
  victims: readonly Victim[],
  fence: Fence,
  tools: ScaleDownTools,
): Promise<void> {
  const { inventory, pods, sets } = tools
  const chosen = new Set(victims.map(({ entry }) => entry))
  const unready = (): PodEntry[] => stayingPods(service).filter(entry => !entry.facts.isReady && !chosen.has(entry))
  await mark(service, victims, tools)
  await inventory.until(() => !unready().some(isServing), READY_MS_MAX)
  // The controller deletes unready pods first, regardless of deletion cost, so it would delete a starting pod that must
  // stay. Instead, delete the chosen pods directly. The controller creates replacements, and lowering the count then
  // removes those, because they are the newest.
  if (unready().length > 0) {
    await Promise.all(victims.map(({ entry, graceMs }) => pods.delete(entry.facts, graceMs)))
    await untilSeen(inventory, () => !stayingPods(service).some(entry => chosen.has(entry)))
  }
  await sets.change(service, fence, set => planRemoval(service, set, chosen))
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
  const unstarted = stayingPods(service)
    .filter(entry => !isRunning(entry))
    .sort((a, b) => Number(isPlaced(a)) - Number(isPlaced(b)))
  await mark(
    service,
    unstarted.slice(0, before - target()).map(entry => ({ entry, reason: 'It is not needed any more' })),
    tools,
  )
  await tools.sets.change(service, fence, ({ replicas }) =>
    target() < replicas ? { spec: { replicas: target() } } : undefined,
  )
  return (service.set?.replicas ?? 0) < before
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
 * Gives the pods to be removed the lowest deletion cost, so that the controller deletes them first. Also clears that
 * cost from other pods, where an interrupted scale-down may have left it.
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
