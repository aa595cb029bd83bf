import type { InstanceId, Logger } from '@waiter/base'
import type { Fence, KillRequest, KillResult } from '@waiter/schedulers'
import { computeStopGraceMs, type KeyedLock } from '@waiter/schedulers/driver'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { isActive, isRunning, type KubeService, type PodEntry } from '../state/kube-service.ts'
import { removePods, type ScaleDownTools } from './scale-down.ts'
import type { TermFence } from './term-fence.ts'

/** By default the controller deletes only 20 pods a second. */
const CONTROLLER_MS_MAX = 10_000
/** How long to wait for a pod to disappear after its grace period. On a lost node it never does. */
export const GONE_MS_MAX = 10_000
const NO_SUCH_INSTANCE: KillResult = { kind: 'no-such-instance' }

interface Order extends KillRequest {
  readonly entry: PodEntry
}

interface Batch {
  readonly orders: Order[]
  /** Resolves with the orders that were carried out. */
  readonly done: Promise<readonly Order[]>
}

export interface RemovalsOptions extends ScaleDownTools {
  readonly cache: ClusterCache
  readonly termFence: TermFence
  readonly lock: KeyedLock
  readonly log: Logger
}

/** Stops chosen instances. Orders for one service are batched, so that its count is lowered once for all of them. */
export class Removals {
  readonly #options: RemovalsOptions
  readonly #results = new Map<InstanceId, Promise<KillResult>>()
  /** Batches that still accept orders. */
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
    const { cache } = this.#options
    const { uid } = order.entry.facts
    service.pendingRemovals.add(uid)
    cache.report(service)
    const batch = this.#open.get(service) ?? this.#openBatch(service, fence)
    batch.orders.push(order)
    try {
      if (!(await batch.done).includes(order)) return NO_SUCH_INSTANCE
    } finally {
      service.pendingRemovals.delete(uid)
      // The leader raises its own count when a removal fails. The true count must arrive after that.
      setImmediate(() => cache.report(service))
    }
    await this.#verify(service, order)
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

  /** Deletes the pod by name if the controller has not chosen it, and waits until it is gone. */
  async #verify(service: KubeService, { entry: { facts }, graceMs, instanceId }: Order): Promise<void> {
    const { inventory, pods, log } = this.#options
    const isLeft = (): boolean => isActive(service.pods.get(facts.uid)?.facts)
    await inventory.until(() => !isLeft() || service.set?.isObserved !== false, CONTROLLER_MS_MAX)
    const ownGraceMs = service.definition === undefined ? 0 : computeStopGraceMs(service.definition.effective)
    // The count is lowered already, so the order must not fail now. The upkeep deletes the pod if this call cannot.
    if (isLeft() || graceMs < ownGraceMs)
      await pods.delete(facts, graceMs).catch(error => log.warn({ err: error, instanceId }, 'cannot delete a pod yet'))
    await inventory.until(() => !service.pods.has(facts.uid), graceMs + GONE_MS_MAX)
  }
}

function runs(entry: PodEntry, instanceId: InstanceId): boolean {
  return isRunning(entry) && entry.instance?.record.instanceId === instanceId
}
