import type { InstanceId, ServiceId } from '@waiter/base'
import { computeStopGraceMs } from '../stop-grace.ts'
import type { Fence, KillRequest, KillResult } from '../scheduler.ts'
import type { ApiClient } from './api-client.ts'
import { hasReason } from './api-error.ts'
import type { KeyedLock } from '../platform/keyed-lock.ts'
import { findRunning, type KubeService, type PodEntry, runningOf } from './kube-service.ts'
import { ANNOTATIONS } from './names.ts'
import type { Pod } from './objects.ts'
import type { PodFacts } from './read-pod.ts'
import type { SetFacts } from './read-replica-set.ts'
import type { ReplicaSets } from './replica-sets.ts'
import type { ServiceBook } from './service-book.ts'

/** Lower than anything that others may have written there. */
const LOWEST_COST = '-2147483647'
/** The controller deletes 20 pods a second, and may be busy. */
const CHOICE_MS_MAX = 10_000
/** What serves is ready for Kubernetes as well after a probe or two. */
const READY_MS_MAX = 5_000
/** So much longer than its grace period a pod may take until it is gone; on a lost node it stays. */
const GONE_MS_MAX = 10_000

interface Order {
  readonly request: KillRequest
  readonly fence: Fence
  readonly result: Promise<KillResult>
  settle(result: KillResult | Promise<KillResult>): void
}

export interface RemovalsOptions {
  readonly api: ApiClient
  readonly book: ServiceBook
  readonly sets: ReplicaSets
  readonly lock: KeyedLock
}

/**
 * Makes ReplicaSets smaller. Kubernetes chooses which pods go then; a deletion cost tells it, if it is there before. So all pods
 * that are to go are marked first, and then the count is lowered once for all of them.
 */
export class Removals {
  readonly #options: RemovalsOptions
  readonly #orders = new Map<InstanceId, Order>()
  /** Those of each service that nobody has begun with. */
  readonly #waiting = new Map<ServiceId, Order[]>()

  constructor(options: RemovalsOptions) {
    this.#options = options
  }

  /** Stops this instance. Orders that come while the service is busy are carried out together. */
  kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    const { serviceId, instanceId } = request
    const known = this.#orders.get(instanceId)
    if (known !== undefined && known.request.serviceId === serviceId) return known.result
    const { promise, resolve } = Promise.withResolvers<KillResult>()
    const order = { request, fence, result: promise, settle: resolve }
    this.#orders.set(instanceId, order)
    const forget = (): void => void this.#orders.delete(instanceId)
    promise.then(forget, forget)
    const waiting = this.#waiting.get(serviceId)
    if (waiting !== undefined) waiting.push(order)
    else {
      this.#waiting.set(serviceId, [order])
      void this.#options.lock.run(serviceId, () => this.#carryOut(serviceId))
    }
    return promise
  }

  /** Takes back what does not run. @returns false: nothing of that */
  async lower(service: KubeService, to: number, fence: Fence): Promise<boolean> {
    const { set } = service
    if (set === undefined) return false
    const count = (): number => Math.max(to, [...runningOf(service)].length)
    if (count() >= set.requested) return false
    const idle = [...service.pods.values()].filter(({ facts, instance }) => !facts.isLeaving && instance === undefined)
    const marked = idle.slice(0, set.requested - count()).map(({ facts }) => facts)
    await this.#mark(service, marked, 'It did not start, and is not needed any more')
    const { requested } = await this.#options.sets.scale(set, fence, now => (count() < now ? count() : undefined))
    return requested < set.requested
  }

  async #carryOut(serviceId: ServiceId): Promise<void> {
    const orders = this.#waiting.get(serviceId) ?? []
    this.#waiting.delete(serviceId)
    try {
      const service = this.#options.book.services.get(serviceId)
      const found = orders.flatMap(order => {
        const pod = service && findRunning(service, order.request.instanceId)?.facts
        return pod === undefined ? [] : [{ order, pod }]
      })
      const set = service?.set
      if (service !== undefined && set !== undefined && found.length > 0) await this.#remove(service, set, found)
      for (const { settle } of orders) settle({ kind: 'no-such-instance' }) // without effect where it was found
    } catch (error) {
      for (const { settle } of orders) settle(Promise.reject(error))
    }
  }

  async #remove(
    service: KubeService,
    set: SetFacts,
    found: readonly { readonly order: Order; readonly pod: PodFacts }[],
  ): Promise<void> {
    const pods = found.map(({ pod }) => pod)
    const [first] = found
    await this.#mark(service, pods, first?.order.request.reason ?? '')
    // What is not ready goes first, whatever it costs. What starts beside them is to stay: then they are deleted by name.
    const chosen = new Set(pods.map(({ uid }) => uid))
    const unready = (): readonly PodEntry[] =>
      [...service.pods.values()].filter(({ facts }) => !facts.isReady && !facts.isLeaving && !chosen.has(facts.uid))
    const isServing = ({ instance }: PodEntry): boolean => instance?.record.state === 'healthy'
    await this.#options.book.until(() => !unready().some(isServing), READY_MS_MAX)
    if (unready().length > 0) await Promise.all(found.map(({ pod, order }) => this.#delete(pod, order.request.graceMs)))
    const fence = found.reduce((one, { order }) => (order.fence.term > one.term ? order.fence : one), { term: 0 })
    await this.#options.sets.scale(set, fence, requested => Math.max(0, requested - found.length))
    for (const { order, pod } of found) order.settle(this.#finish(service, pod, order.request))
  }

  /** Marks these pods, and no others: an earlier leader may have ended between a mark and its use. */
  async #mark(service: KubeService, pods: readonly PodFacts[], reason: string): Promise<void> {
    const chosen = new Set(pods.map(({ uid }) => uid))
    const vain = [...service.pods.values()].filter(
      ({ facts }) => facts.isMarked && !facts.isLeaving && !chosen.has(facts.uid),
    )
    const marks = { [ANNOTATIONS.deletionCost]: LOWEST_COST, [ANNOTATIONS.stopReason]: reason }
    const none = { [ANNOTATIONS.deletionCost]: null, [ANNOTATIONS.stopReason]: null }
    await Promise.all([
      ...pods.map(pod => this.#annotate(pod, marks)),
      ...vain.map(({ facts }) => this.#annotate(facts, none)),
    ])
  }

  async #annotate(pod: PodFacts, annotations: Readonly<Record<string, string | null>>): Promise<void> {
    const { api, book } = this.#options
    try {
      book.changePod(await api.patch<Pod>(pathOf(pod), { metadata: { annotations } }))
    } catch (error) {
      if (!hasReason(error, 'NotFound')) throw error
    }
  }

  /** Waits until nothing of the pod runs. If Kubernetes has chosen another one, this one is replaced. */
  async #finish(service: KubeService, pod: PodFacts, { graceMs }: KillRequest): Promise<KillResult> {
    const { book } = this.#options
    const present = (): PodFacts | undefined => service.pods.get(pod.uid)?.facts
    const isChosen = await book.until(() => present()?.isLeaving !== false, CHOICE_MS_MAX)
    const ownGraceMs = service.definition === undefined ? 0 : computeStopGraceMs(service.definition.effective)
    if (!isChosen || graceMs < ownGraceMs) await this.#delete(pod, graceMs)
    await book.until(() => present() === undefined, graceMs + GONE_MS_MAX)
    return { kind: 'killed' }
  }

  /** Of a pod that is leaving already, this can only shorten the grace period. */
  async #delete(pod: PodFacts, graceMs: number): Promise<void> {
    // Without any grace the pod would be forgotten while it may still run.
    const gracePeriodSeconds = Math.max(1, Math.ceil(graceMs / 1000))
    try {
      await this.#options.api.delete(pathOf(pod), { gracePeriodSeconds, preconditions: { uid: pod.uid } })
    } catch (error) {
      if (!hasReason(error, 'NotFound') && !hasReason(error, 'Conflict')) throw error
    }
  }
}

function pathOf({ namespace, name }: PodFacts): string {
  return `/api/v1/namespaces/${namespace}/pods/${name}`
}
