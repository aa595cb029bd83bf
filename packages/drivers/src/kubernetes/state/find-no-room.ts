import type { NoRoom, PlatformResource } from '@waiter/schedulers'
import type { SetFacts } from './read-replica-set.ts'
import { isLackOfRoom, type Trouble } from './trouble.ts'

/** Patterns for exhausted resources. Kubernetes names them only in the text of scheduler and quota messages. */
const PATTERNS: readonly (readonly [PlatformResource, RegExp])[] = [
  ['cpus', /Insufficient cpu\b|limited: .*\bcpu=/],
  ['mem', /Insufficient memory\b|limited: .*\bmemory=/],
  ['gpus', /Insufficient \S+\/gpu\b|limited: .*\/gpu=/],
  ['instances', /Too many pods|limited: .*\bpods=/],
]

/** Matches the kube-scheduler message for a pod that would not fit on any node, even an empty one. */
const FITS_NO_NODE = /preemption: 0\/(\d+) nodes are available: \1 Preemption is not helpful/

/**
 * Returns the resources whose shortage keeps a service's pods from starting. Returns undefined if stopping other pods
 * cannot help, for example because no node matches the node selector.
 */
export function findNoRoom(trouble: Trouble | null, set: SetFacts | undefined): NoRoom | undefined {
  if (trouble === null || set === undefined || !isLackOfRoom(trouble) || FITS_NO_NODE.test(trouble.message))
    return undefined
  const resources = PATTERNS.filter(([, pattern]) => pattern.test(trouble.message)).map(([resource]) => resource)
  if (resources.length === 0) return undefined
  if (trouble.code === 'quota-exceeded') return { place: `namespace ${set.namespace}`, resources }
  const labels = Object.entries(set.definition.effective['node-selector'] ?? {}).map(pair => pair.join('='))
  return { place: ['nodes', ...labels.sort()].join(' '), resources }
}
