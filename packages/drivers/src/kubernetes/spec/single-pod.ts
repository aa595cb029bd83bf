import { isJsonObject } from '@waiter/services'
import type { EvictablePod } from './eviction.ts'

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution'
/** All nodes that can run an image have the same value for this label, so the rule covers the whole cluster. */
const EVERYWHERE = 'kubernetes.io/os'

/**
 * Lets a pod start only when no other pod with these labels has a node. A ReplicaSet replaces an evicted or deleted pod
 * while it still runs. The kube-scheduler counts such a pod until its kubelet has confirmed the end, also without Waiter.
 */
export function excludeOtherPods<Pod extends EvictablePod>(pod: Pod, matchLabels: object): Pod {
  const given = pod.affinity?.['podAntiAffinity']
  const rules = isJsonObject(given) ? given : {}
  const terms = [...[rules[REQUIRED] ?? []].flat(), { labelSelector: { matchLabels }, topologyKey: EVERYWHERE }]
  return { ...pod, affinity: { ...pod.affinity, podAntiAffinity: { ...rules, [REQUIRED]: terms } } }
}
