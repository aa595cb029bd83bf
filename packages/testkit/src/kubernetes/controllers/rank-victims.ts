import type { Pod } from '../objects.ts'

export const DELETION_COST = 'controller.kubernetes.io/pod-deletion-cost'

/**
 * Sorts pods in the order in which a ReplicaSet deletes them. Unscheduled pods come first, then pods that are not
 * running, are not ready, have a lower deletion cost, share their node with more pods, became ready later, restarted
 * more often, or are younger.
 */
export function rankVictims(pods: readonly Pod[]): Pod[] {
  const countByNode = new Map<string, number>()
  for (const { spec } of pods) {
    const node = spec.nodeName ?? ''
    countByNode.set(node, (countByNode.get(node) ?? 0) + 1)
  }
  const ranked = pods.map(pod => ({ pod, rank: rank(pod, countByNode.get(pod.spec.nodeName ?? '') ?? 0) }))
  // Timestamps have a resolution of one second, so break ties by putting the most recently created pod first.
  return ranked
    .reverse()
    .sort((a, b) => compare(a.rank, b.rank))
    .map(({ pod }) => pod)
}

const PHASES = ['Pending', 'Unknown', 'Running']

function rank(pod: Pod, neighbours: number): readonly number[] {
  const ready = pod.status.conditions?.find(({ type }) => type === 'Ready')
  const isReady = ready?.status === 'True'
  const restarts = (pod.status.containerStatuses ?? []).map(({ restartCount }) => restartCount)
  return [
    pod.spec.nodeName === undefined ? 0 : 1,
    PHASES.indexOf(pod.status.phase),
    isReady ? 1 : 0,
    readCost(pod),
    -neighbours,
    isReady ? -Date.parse(ready.lastTransitionTime ?? '') : 0,
    -Math.max(0, ...restarts),
    -Date.parse(pod.metadata.creationTimestamp),
  ]
}

/** Reads a pod's deletion cost. A value that is not a 32-bit integer counts as 0. */
function readCost({ metadata }: Pod): number {
  const text = metadata.annotations?.[DELETION_COST] ?? ''
  const cost = Number(text)
  return /^-?(0|[1-9]\d*)$/.test(text) && Math.abs(cost) < 2 ** 31 ? cost : 0
}

function compare(a: readonly number[], b: readonly number[]): number {
  for (const [index, value] of a.entries()) {
    const difference = value - (b[index] as number)
    if (difference !== 0) return difference
  }
  return 0
}
