import type { Logger, Term } from '@waiter/base'
import type { Fence } from '@waiter/schedulers'
import { countAllowed, type KeyedLock } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { isRunning, type KubeService, stayingPods } from '../state/kube-service.ts'
import { dropUnstarted, removePods, type ScaleDownTools } from './scale-down.ts'
import type { TermFence } from './term-fence.ts'

export interface PodLimitOptions extends ScaleDownTools {
  readonly cache: ClusterCache
  readonly termFence: TermFence
  readonly lock: KeyedLock
  readonly term: Term
  readonly signal: AbortSignal
  readonly log: Logger
}

/**
 * Keeps the pods of each service within `max-instances`. A ReplicaSet does not count terminating pods, so its replica
 * count is kept lower until they are gone.
 */
export class PodLimit {
  readonly #options: PodLimitOptions
  /** The services for which a correction of the replica count is queued or in progress. */
  readonly #correcting = new Set<KubeService>()

  constructor(options: PodLimitOptions) {
    this.#options = options
  }

  /** Creates a service's ReplicaSet. The caller must hold the service's lock. */
  async create(definition: ServiceDefinition, requested: number, fence: Fence): Promise<void> {
    const { cache, sets } = this.#options
    const former = cache.services.get(definition.id)
    // `requested` includes the starts that were postponed while the service had no ReplicaSet.
    former?.postponed.cancelAbove(0)
    const stopping = former === undefined ? 0 : cache.countStopping(former)
    const allowed = countAllowed({ definition, requested, stopping })
    await sets.create(definition, allowed, fence)
    const service = cache.services.get(definition.id)
    if (service !== undefined && allowed < requested) await this.raise(service, requested, fence)
  }

  /** Raises the replica count as far as the limit allows, and postpones the rest. The caller must hold the lock. */
  async raise(service: KubeService, to: number, fence: Fence): Promise<void> {
    const { cache, sets } = this.#options
    const requested = Math.max(to, service.postponed.requested)
    await service.postponed.change(requested, () =>
      sets.change(service, fence, ({ replicas }) => {
        const allowed = countAllowedPods(service, requested)
        return allowed > replicas ? { spec: { replicas: allowed } } : undefined
      }),
    )
    cache.report(service)
  }

  /** Corrects the replica count in the background if it has become too high or too low for the stopping pods. */
  review(service: KubeService): void {
    const { inventory, lock, signal, log } = this.#options
    if (!inventory.isListed || this.#correcting.has(service) || !needsCorrection(service)) return
    this.#correcting.add(service)
    lock
      .run(service.id, () => this.#correct(service))
      .catch(error => {
        // `Upkeep` reports the service again in its next round, which repeats this review.
        if (!signal.aborted)
          log.warn({ err: error, serviceId: service.id }, 'cannot adjust the replicas to max-instances; retrying')
      })
      .finally(() => this.#correcting.delete(service))
  }

  async #correct(service: KubeService): Promise<void> {
    const { termFence, term } = this.#options
    const fence = { term }
    if (!needsCorrection(service)) return
    await termFence.admit(fence)
    const { postponed } = service
    if (exceedsLimit(service)) await postponed.change(postponed.requested, () => this.#lower(service, fence))
    await this.raise(service, 0, fence)
  }

  /**
   * Removes failed pods without a replacement. Also cancels the replacement of a pod that Kubernetes or another client
   * has deleted, unless its container already runs.
   */
  async #lower(service: KubeService, fence: Fence): Promise<void> {
    const victims = stayingPods(service)
      .filter(({ instance }) => instance?.hasEnded)
      .map(entry => ({ entry, reason: 'It has failed its health checks' }))
    if (victims.length > 0) {
      await this.#options.termFence.confirm(fence)
      await removePods(service, victims, fence, this.#options)
    }
    await dropUnstarted(service, countAllowedPods(service, service.postponed.requested), fence, this.#options)
  }
}

/** Whether the ReplicaSet would exceed `max-instances` if it replaced the pods that are stopping or must be stopped. */
export function exceedsLimit(service: KubeService): boolean {
  return countAllowedPods(service, service.postponed.requested) < (service.set?.replicas ?? 0)
}

function needsCorrection(service: KubeService): boolean {
  const { set, stopping, postponed } = service
  if (set === undefined || (stopping === 0 && postponed.isEmpty)) return false
  if (exceedsLimit(service)) return stayingPods(service).filter(isRunning).length < set.replicas
  return countAllowedPods(service, postponed.requested) > set.replicas
}

function countAllowedPods({ definition, stopping }: KubeService, requested: number): number {
  return definition === undefined ? 0 : countAllowed({ definition, requested, stopping })
}
