import type { Clock } from '@waiter/base'
import { keyOf, type ObjectStore, type StoreEvent, timestamp } from '../object-store.ts'
import type { Node, Pod } from '../objects.ts'
import { withCondition } from '../pod-conditions.ts'
import { parseQuantity } from '../quantity.ts'
import { CLAIMS, NODES, PODS } from '../resources.ts'
import { ControllerQueue } from './controller-queue.ts'

interface Amounts {
  readonly cpu: number
  readonly memory: number
  readonly gpus: number
  readonly pods: number
}

export const GPU = 'nvidia.com/gpu'
const NOTHING: Amounts = { cpu: 0, memory: 0, gpus: 0, pods: 0 }

/** Binds each pod to a node with enough capacity, or reports why it is unschedulable. */
export class PodBinder {
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #queue: ControllerQueue
  readonly #unsubscribe: () => void
  readonly #usedByNode = new Map<string, Amounts>()
  readonly #unschedulable = new Set<string>()

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store
    this.#clock = clock
    this.#queue = new ControllerQueue(clock, key => this.#bind(key))
    this.#unsubscribe = store.subscribe(event => this.#hear(event))
  }

  get isIdle(): boolean {
    return this.#queue.isEmpty
  }

  stop(): void {
    this.#unsubscribe()
    this.#queue.stop()
  }

  #hear({ type, resource, object, previous }: StoreEvent): void {
    if (resource === NODES || resource === CLAIMS) this.#retry()
    if (resource !== PODS) return
    const [pod, before] = [object as Pod, previous as Pod | undefined]
    const key = keyOf(object.metadata.namespace ?? '', object.metadata.name)
    if (before !== undefined) this.#count(before, -1)
    if (type !== 'DELETED') this.#count(pod, 1)
    if (type === 'ADDED') this.#queue.add(key)
    if (type !== 'DELETED' && !hasEnded(pod)) return
    this.#unschedulable.delete(key)
    this.#retry()
  }

  #retry(): void {
    for (const key of this.#unschedulable) this.#queue.add(key)
  }

  #count(pod: Pod, factor: 1 | -1): void {
    const { nodeName } = pod.spec
    if (nodeName === undefined || hasEnded(pod)) return
    const asked = measure(pod)
    const used = this.#usedByNode.get(nodeName) ?? NOTHING
    this.#usedByNode.set(nodeName, {
      cpu: used.cpu + factor * asked.cpu,
      memory: used.memory + factor * asked.memory,
      gpus: used.gpus + factor * asked.gpus,
      pods: used.pods + factor,
    })
  }

  #bind(key: string): void {
    const [namespace, name] = key.split('/') as [string, string]
    const pod = this.#store.get<Pod>(PODS, namespace, name)
    if (pod === undefined || pod.spec.nodeName !== undefined || pod.metadata.deletionTimestamp !== undefined) return
    if (pod.spec.schedulingGates?.length) return
    const nodes = this.#store.list<Node>(NODES)
    const ofClaims = this.#findClaimObstacle(pod, namespace)
    const obstacles = nodes.map(node => ofClaims ?? this.#findObstacle(node, pod))
    const free = nodes.filter((_, index) => obstacles[index] === undefined)
    const node = free.sort((a, b) => this.#podsOn(a) - this.#podsOn(b))[0]
    const now = timestamp(this.#clock.wallMs())
    if (node !== undefined) {
      this.#unschedulable.delete(key)
      const spec = { ...pod.spec, nodeName: node.metadata.name }
      this.#store.replace(PODS, withCondition({ ...pod, spec }, { type: 'PodScheduled', status: 'True' }, now))
      return
    }
    this.#unschedulable.add(key)
    const message = `0/${nodes.length} nodes are available: ${summarize(obstacles as string[])}`
    const condition = { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message } as const
    this.#store.replace(PODS, withCondition(pod, condition, now))
  }

  #podsOn({ metadata }: Node): number {
    return this.#usedByNode.get(metadata.name)?.pods ?? 0
  }

  /** Every claim counts as bound and as `ReadWriteOncePod`. */
  #findClaimObstacle(pod: Pod, namespace: string): string | undefined {
    for (const name of claimsOf(pod)) {
      if (this.#store.get(CLAIMS, namespace, name) === undefined) return `persistentvolumeclaim "${name}" not found`
      const placed = this.#store.list<Pod>(PODS).filter(one => one.spec.nodeName !== undefined && !hasEnded(one))
      if (placed.some(one => one.metadata.namespace === namespace && claimsOf(one).includes(name)))
        return 'node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod'
    }
    return undefined
  }

  #findObstacle(node: Node, pod: Pod): string | undefined {
    const { labels = {}, name } = node.metadata
    if (node.spec.unschedulable === true) return 'node(s) were unschedulable'
    if (node.status.conditions.some(({ type, status }) => type === 'Ready' && status !== 'True'))
      return 'node(s) had untolerated taint {node.kubernetes.io/unreachable: }'
    const taint = node.spec.taints?.find(({ key }) => !pod.spec.tolerations?.some(one => one.key === key))
    if (taint !== undefined) return `node(s) had untolerated taint {${taint.key}: }`
    if (Object.entries(pod.spec.nodeSelector ?? {}).some(([key, value]) => labels[key] !== value))
      return "node(s) didn't match Pod's node affinity/selector"
    const used = this.#usedByNode.get(name) ?? NOTHING
    const asked = measure(pod)
    const { cpu = '0', memory = '0', pods = '110', [GPU]: gpus = '0' } = node.status.allocatable
    if (used.pods + 1 > parseQuantity(pods)) return 'Too many pods'
    if (used.gpus + asked.gpus > parseQuantity(gpus)) return `Insufficient ${GPU}`
    // Allow for floating-point error in sums of fractional CPUs.
    if (used.cpu + asked.cpu > parseQuantity(cpu) + 1e-6) return 'Insufficient cpu'
    return used.memory + asked.memory > parseQuantity(memory) ? 'Insufficient memory' : undefined
  }
}

function claimsOf({ spec }: Pod): readonly string[] {
  return spec.volumes?.flatMap(volume => volume.persistentVolumeClaim?.claimName ?? []) ?? []
}

function hasEnded({ status }: Pod): boolean {
  return status.phase === 'Succeeded' || status.phase === 'Failed'
}

function measure({ spec }: Pod): Amounts {
  const sum = (name: string): number =>
    spec.containers.reduce((total, { resources }) => {
      return total + parseQuantity(resources?.requests?.[name] ?? resources?.limits?.[name] ?? '0')
    }, 0)
  return { cpu: sum('cpu'), memory: sum('memory'), gpus: sum(GPU), pods: 1 }
}

function summarize(obstacles: readonly string[]): string {
  if (obstacles.length === 0) return 'no nodes available to schedule pods.'
  const counts = new Map<string, number>()
  for (const obstacle of obstacles) counts.set(obstacle, (counts.get(obstacle) ?? 0) + 1)
  return `${[...counts].map(([obstacle, count]) => `${count} ${obstacle}`).join(', ')}.`
}
