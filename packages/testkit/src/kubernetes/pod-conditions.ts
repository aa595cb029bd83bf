import type { Condition, Pod } from './objects.ts'

/**
 * Returns the pod with this condition replacing the one of the same type. The transition time changes only if the
 * status does.
 */
export function withCondition(pod: Pod, condition: Condition, now: string): Pod {
  const before = pod.status.conditions ?? []
  const known = before.find(({ type }) => type === condition.type)
  const lastTransitionTime = known?.status === condition.status ? known.lastTransitionTime : now
  const next = { lastProbeTime: null, lastTransitionTime: lastTransitionTime ?? now, ...condition }
  const conditions = known === undefined ? [...before, next] : before.map(one => (one === known ? next : one))
  return { ...pod, status: { ...pod.status, conditions } }
}
