import type { InstanceId } from '@waiter/base'
import type { Fence, KillRequest, KillResult } from '@waiter/schedulers'
import type { KeyedLock } from '@waiter/schedulers/driver'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { isRunning, type KubeService, ownPods, type PodEntry } from '../state/kube-service.ts'
import { removePods, type ScaleDownTools } from './scale-down.ts'
import type { TermFence } from './term-fence.ts'

/** How long to wait for a pod to disappear after its grace period. A pod on a lost node never disappears. */
export const GONE_MS_MAX = 10_000
const NO_SUCH_INSTANCE: KillResult = { kind: 'no-such-instance' }

interface Order extends KillRequest {
  readonly entry: PodEntry
}

interface Batch {
  readonly orders: Order[]
  /** Resolves with the kill requests that were executed. */
  readonly done: Promise<readonly Order[]>
}

export interface RemovalsOptions extends ScaleDownTools {
  readonly cache: ClusterCache
  readonly termFence: TermFence
  readonly lock: KeyedLock
}

/**
 * Stops specific instances. Kill requests for one service are batched, so that its replica count is lowered only once.
 */
export class Removals {
  readonly #options: RemovalsOptions
  readonly #results = new Map<InstanceId, Promise<KillResult>>()
  /** Batches that still accept kill requests. */
  readonly #open = new Map<KubeService, Batch>()

  constructor(options: RemovalsOptions) {
    this.#options = options
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    const { serviceId, instanceId } = request
    const service = this.#options.cache.services.get(serviceId)
    if (service === undefined) return NO_SUCH_INSTANCE
    const known = this.#results.get(instanceId)
    if (known !== undefined) return await known
    const entry = [...service.pods.values()].find(one => runs(one, instanceId))
    if (entry === undefined) return NO_SUCH_INSTANCE
    const result = this.#remove(service, { ...request, entry }, fence).finally(() => this.#results.delete(instanceId))
    this.#results.set(instanceId, result)
    return await result
  }

  async #remove(service: KubeService, order: Order, fence: Fence): Promise<KillResult> {
    const { cache, inventory } = this.#options
    const { uid } = order.entry.facts
    service.pendingRemovals.add(uid)
    cache.report(service)
    const batch = this.#open.get(service) ?? this.#openBatch(service, fence)
    batch.orders.push(order)
    try {
      if (!(await batch.done).includes(order)) return NO_SUCH_INSTANCE
    } finally {
      service.pendingRemovals.delete(uid)
      // Report the actual requested count in the next event loop iteration. After a failed removal the leader first
      // raises its own copy of the count, and this report must come after that.
      setImmediate(() => cache.report(service))
    }
    const isGone = (): boolean => !service.pods.has(uid) && !ownPods(service).some(({ facts }) => facts.isHeld)
    await inventory.until(isGone, order.entry.facts.graceSecs * 1000 + GONE_MS_MAX)
    return { kind: 'killed' }
  }

  #openBatch(service: KubeService, fence: Fence): Batch {
    const orders: Order[] = []
    const done = this.#options.lock.run(service.id, async () => {
      this.#open.delete(service)
      await this.#options.termFence.confirm(fence)
      const victims = orders.filter(({ entry, instanceId }) => runs(entry, instanceId))
      if (victims.length > 0) await removePods(service, victims, fence, this.#options)
      return victims
    })
    this.#open.set(service, { orders, done })
    return { orders, done }
  }
}

function runs(entry: PodEntry, instanceId: InstanceId): boolean {
  return isRunning(entry) && entry.instance?.record.instanceId === instanceId
}
