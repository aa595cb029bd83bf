import type { Clock } from '@waiter/base'
import { computeBackoffMs, type Inventory, SUCCESS_HEALTHY_MS } from '@waiter/schedulers/driver'
import type { ClusterCache } from '../state/cluster-cache.ts'
import { findStuckTrouble, isRunning, isStuck, type KubeService, stayingPods } from '../state/kube-service.ts'
import { mayRunAsRoot } from '../state/trouble.ts'
import type { Times } from '../times.ts'
import type { Pods } from './pods.ts'
import type { ReplicaSets } from './replica-sets.ts'

/**
 * For how many background rounds after a pod's deletion Waiter retries pods that a resource quota rejected. One round
 * is not enough, because Kubernetes updates quota usage with a short delay.
 */
const QUOTA_RETRY_ROUNDS = 3
/**
 * The limit on services that are retried per round, because each retry makes the controller create pods. The remaining
 * services are retried in later rounds.
 */
const RETRIES_MAX = 20

export interface RetriesOptions {
  readonly cache: ClusterCache
  readonly inventory: Inventory
  readonly pods: Pods
  readonly sets: ReplicaSets
  readonly times: Times
  readonly clock: Clock
  /** Throws if this leader is deposed. */
  confirmTerm(): Promise<void>
  /** Lets the service's next pods run as root, if their namespace admits them. */
  unrestrict(service: KubeService): Promise<void>
}

/**
 * Returns the writes that make Kubernetes try failed starts again now. Its own back-off grows to 5 minutes for a
 * container, and to 16 minutes for a refused pod.
 */
export function listRetries(options: RetriesOptions): (() => Promise<void>)[] {
  const nowMs = options.clock.nowMs()
  const services = [...options.cache.services.values()]
  for (const service of services) noteFailure(service, options.clock)
  return services
    .filter(service => isRetryDue(service, options) || hasQuotaAgain(service, options))
    .sort((a, b) => a.retriedAtMs - b.retriedAtMs)
    .slice(0, RETRIES_MAX)
    .map(service => {
      const isDue = isRetryDue(service, options)
      service.retriedAtMs = nowMs
      if (!isDue) return () => options.sets.retry(service)
      const count = (service.retries?.count ?? 0) + (isSpared(service) ? 0 : 1)
      for (const pod of stayingPods(service)) pod.isSpared = false
      service.retries = { count, sinceMs: nowMs, trouble: findStuckTrouble(service) }
      return () => retry(service, options)
    })
}

/** Begins a series of retries when a start has failed, and ends it when an instance has stayed healthy. */
function noteFailure(service: KubeService, clock: Clock): void {
  if (hasFailed(service)) service.retries ??= { count: 0, sinceMs: clock.nowMs(), trouble: null }
  else if (service.retries !== undefined) {
    const provenMs = clock.wallMs() - SUCCESS_HEALTHY_MS
    const pods = stayingPods(service)
    const isProven = pods.every(one => isRunning(one) && (one.instance?.record.healthyAtMs ?? Infinity) <= provenMs)
    if (isProven && pods.length >= (service.set?.replicas ?? 0) && service.postponed.isEmpty)
      service.retries = undefined
  }
}

function hasFailed(service: KubeService): boolean {
  return Boolean(service.set?.trouble) || stayingPods(service).some(isStuck)
}

/** Whether a pod waits in the kubelet's back-off after a crash that needs no pause. */
function isSpared(service: KubeService): boolean {
  return stayingPods(service).some(pod => pod.isSpared === true && isStuck(pod))
}

/** Whether no pause is needed, or Waiter's back-off has passed and the service has been asked for since the last attempt. */
function isRetryDue(service: KubeService, { inventory, clock }: RetriesOptions): boolean {
  const { retries, definition, id } = service
  if (retries === undefined || definition === undefined || !hasFailed(service)) return false
  if (isSpared(service)) return true
  // Kubernetes has made the first attempt and the second, which follows at once.
  const pauseMs = computeBackoffMs(retries.count + 2, definition.effective['restart-backoff-factor'])
  return clock.nowMs() >= retries.sinceMs + pauseMs && (inventory.services.get(id)?.usedAtMs ?? 0) > retries.sinceMs
}

function hasQuotaAgain({ set, retriedAtMs }: KubeService, { cache, clock, times }: RetriesOptions): boolean {
  const dueMs = Math.min(clock.nowMs() - times.upkeepMs, cache.podGoneAtMs + QUOTA_RETRY_ROUNDS * times.upkeepMs)
  return set?.trouble?.code === 'quota-exceeded' && retriedAtMs < dueMs
}

/** The kubelet keeps its back-off for each pod, so only a new pod starts at once. */
async function retry(service: KubeService, { sets, pods, confirmTerm, unrestrict }: RetriesOptions): Promise<void> {
  await confirmTerm()
  // The namespace may no longer enforce `restricted`, and only an attempt shows that.
  if (service.set?.restriction === 'applied' && mayRunAsRoot(findStuckTrouble(service)?.message))
    await unrestrict(service)
  if (service.set?.trouble) await sets.retry(service)
  for (const { facts } of stayingPods(service).filter(isStuck)) await pods.stop(service, facts, 0)
}
