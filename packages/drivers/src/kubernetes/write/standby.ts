import type { InstanceId, Logger } from '@waiter/base'
import type { Fence, StandbyNote } from '@waiter/schedulers'
import type { ApiClient } from '../api/api-client.ts'
import { ApiError } from '../api/api-error.ts'
import { ANNOTATIONS } from '../spec/names.ts'
import { type PodRequests, pickRequests, shrinkRequests } from '../spec/standby-requests.ts'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { hasLostStandby, isRunning, type KubeService, type PodEntry, stayingPods } from '../state/kube-service.ts'
import type { PodFacts } from '../state/read-pod.ts'
import { renderStandby } from '../state/read-standby.ts'
import { listLimitRanges } from './limit-ranges.ts'
import { dropUnstarted, type ScaleDownTools } from './scale-down.ts'

/** How long a change of standby waits for its watch event, which is what publishes it. */
const ECHO_MS_MAX = 10_000

export interface PodStandbyOptions extends ScaleDownTools {
  readonly api: ApiClient
  readonly cache: ClusterCache
  readonly log: Logger
}

/**
 * Shrinks the requests of a pod on standby in place, and restores them. The pod's full requests are stored on it first,
 * and stay there until its node has granted them again, so that any leader can finish what another has begun. The caller
 * of each method must hold the service's lock.
 */
export class PodStandby {
  readonly #options: PodStandbyOptions

  constructor(options: PodStandbyOptions) {
    this.#options = options
  }

  /** Implements `Scheduler.setStandby`. */
  async set(service: KubeService, instanceId: InstanceId, note: StandbyNote | null): Promise<boolean> {
    const entry = stayingPods(service).find(one => isRunning(one) && one.instance?.record.instanceId === instanceId)
    if (entry === undefined) return false
    const { pods, inventory, log } = this.#options
    const { facts } = entry
    const refusal = note === null ? await this.#restore(facts) : await this.#shrink(facts)
    const context = { serviceId: service.id, pod: facts.name, reason: refusal }
    if (refusal !== undefined && note !== null) {
      log.warn(context, 'cannot shrink a pod for standby, so it stops')
      return false
    }
    if (refusal !== undefined) log.warn(context, 'cannot restore the requests of a pod after standby; retrying')
    await pods.annotate(facts, { [ANNOTATIONS.standby]: note && renderStandby(instanceId, note) })
    const isSeen = (): boolean => entry.facts.shrinkage?.standby?.note.sinceMs === note?.sinceMs
    await inventory.until(() => isSeen() || !isRunning(entry), ECHO_MS_MAX)
    return true
  }

  /** Whether `finish` has work to do. */
  isUnfinished(service: KubeService): boolean {
    return hasLostStandby(service) || stayingPods(service).some(needsRestoring)
  }

  /** Keeps an instance that has ended on standby from being replaced, and completes the restoring of requests. */
  async finish(service: KubeService, fence: Fence): Promise<void> {
    const { pods, cache } = this.#options
    if (hasLostStandby(service)) {
      const to = Math.max(0, service.postponed.requested - 1)
      service.postponed.cancelAbove(to)
      await dropUnstarted(service, to, fence, this.#options)
      cache.forgetLostStandby(service)
    }
    for (const { facts } of stayingPods(service).filter(needsRestoring)) {
      if (facts.shrinkage?.isRequested) await pods.annotate(facts, { [ANNOTATIONS.fullRequests]: null })
      else await this.#restore(facts)
    }
  }

  /** @returns why the pod cannot shrink, if so */
  async #shrink(pod: PodFacts): Promise<string | undefined> {
    const { api, pods } = this.#options
    if (pod.isGuaranteed) return 'its QoS class is Guaranteed, which a resize cannot change'
    if (pod.containers.some(({ restartsOnResize }) => restartsOnResize)) return 'its resizePolicy restarts a container'
    const full: PodRequests =
      pod.shrinkage?.full ??
      Object.fromEntries(pod.containers.map(({ name, resources }) => [name, pickRequests(resources?.requests)]))
    return await findRefusal(async () => {
      const ranges = await listLimitRanges(api, pod.namespace)
      const small = pod.containers.map(({ name, resources }) => [
        name,
        shrinkRequests(full[name] ?? {}, resources?.limits ?? {}, ranges),
      ])
      await pods.annotate(pod, { [ANNOTATIONS.fullRequests]: JSON.stringify(full) })
      await pods.resize(pod, Object.fromEntries(small))
    })
  }

  /** @returns why the API server refuses the full requests, for example because of a quota */
  async #restore(pod: PodFacts): Promise<string | undefined> {
    const full = pod.shrinkage?.full
    return full && (await findRefusal(() => this.#options.pods.resize(pod, full)))
  }
}

/** Whether a pod is off standby and Waiter has a write to make. It has none while the node defers the resize. */
function needsRestoring({ facts: { shrinkage } }: PodEntry): boolean {
  return shrinkage?.standby === null && (!shrinkage.isRequested || shrinkage.isGranted)
}

/** Returns the message of a refusal that a prompt retry would not change. Other errors are thrown. */
async function findRefusal(write: () => Promise<void>): Promise<string | undefined> {
  try {
    await write()
    return undefined
  } catch (error) {
    if (error instanceof ApiError && !error.retryable) return error.message
    throw error
  }
}
