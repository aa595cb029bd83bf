import { type Clock, type Logger, MIB, type Millis, momentOf } from '@waiter/base'
import { type ServiceUsage, UsageTotals } from '@waiter/schedulers'
import { waitAtMost } from '@waiter/schedulers/driver'
import { APP_CONTAINER, parseQuantity } from '@waiter/services'
import type { ApiClient } from '../api/api-client.ts'
import { podMetricsPath } from '../api/paths.ts'
import { LABELS, labelValue } from '../spec/names.ts'
import { type KubeService, ownPods, type PodEntry } from './kube-service.ts'

/** The metrics server renews its figures at most this often. */
const ASK_AGAIN_MS = 15_000
/** The pause after a namespace has given no figures, because the cluster lacks the API or Waiter lacks the right. */
const PROBE_AGAIN_MS = 600_000
/** A reading says nothing about the time before this. */
const COVERED_MS_MAX = 60_000
/** A report waits this long for the API server. A later answer goes into the next report. */
const REPORT_MS_MAX = 3_000

interface PodMetrics {
  readonly metadata?: { readonly name?: string }
  readonly containers?: readonly { readonly name?: string; readonly usage?: { cpu?: string; memory?: string } }[]
}

export interface PodUsageOptions {
  readonly api: Pick<ApiClient, 'get'>
  readonly cache: { readonly services: ReadonlyMap<string, KubeService> }
  readonly clusterName: string
  readonly clock: Clock
  readonly log: Logger
}

type RunningPods = Map<string, { readonly service: KubeService; readonly pod: PodEntry }>

/**
 * Implements `Scheduler.takeUsage` with the metrics API, by one call for each namespace that has running pods. That API
 * gives the working set and the recent CPU use of the service's container. It has no peaks, so the highest reading
 * stands in for one.
 */
export class PodUsage {
  readonly #options: PodUsageOptions
  readonly #totals = new UsageTotals()
  /** For each namespace, the time before which it is not asked again. */
  readonly #pausedUntilMs = new Map<string, Millis>()
  readonly #counted = new WeakMap<object, { readonly atMs: Millis; readonly peakMemMb: number }>()

  constructor(options: PodUsageOptions) {
    this.#options = options
  }

  async take(): Promise<readonly ServiceUsage[]> {
    const { cache, clock } = this.#options
    for (const [namespace, untilMs] of this.#pausedUntilMs)
      if (untilMs <= clock.nowMs()) this.#pausedUntilMs.delete(namespace)
    const due = new Map<string, RunningPods>()
    for (const service of cache.services.values())
      for (const pod of ownPods(service)) {
        const { namespace, name } = pod.facts
        if (pod.instance !== undefined && !this.#pausedUntilMs.has(namespace))
          due.set(namespace, (due.get(namespace) ?? new Map()).set(name, { service, pod }))
      }
    await waitAtMost(clock, REPORT_MS_MAX, Promise.all(Array.from(due, entry => this.#read(...entry))))
    return this.#totals.take()
  }

  async #read(namespace: string, pods: RunningPods): Promise<void> {
    const { api, clusterName, clock, log } = this.#options
    const askedAtMs = clock.nowMs()
    // The long pause also keeps a slow call from being repeated while it lasts.
    this.#pausedUntilMs.set(namespace, askedAtMs + PROBE_AGAIN_MS)
    try {
      const { items } = await api.get<{ readonly items: readonly PodMetrics[] }>(podMetricsPath(namespace), {
        labelSelector: `${LABELS.cluster}=${labelValue(clusterName)}`,
      })
      for (const metrics of items) {
        const running = pods.get(metrics.metadata?.name ?? '')
        if (running !== undefined) this.#count(running.service, running.pod, metrics)
      }
      this.#pausedUntilMs.set(namespace, askedAtMs + ASK_AGAIN_MS)
    } catch (error) {
      log.debug({ err: error, namespace }, 'Kubernetes gives no figures of memory and CPU')
    }
  }

  #count({ id, definition }: KubeService, { instance, facts }: PodEntry, { containers }: PodMetrics): void {
    const { clock } = this.#options
    const usage = containers?.find(({ name }) => name === APP_CONTAINER)?.usage
    const [cores, bytes] = [usage?.cpu, usage?.memory].map(text => parseQuantity(String(text)))
    if (instance === undefined || cores === undefined || !bytes) return
    const atMs = clock.nowMs()
    const counted = this.#counted.get(instance) ?? { atMs: momentOf(instance.record.startedAtMs, clock), peakMemMb: 0 }
    const memMb = bytes / MIB
    const killedAtMb = facts.runs.some(({ end }) => end?.isOutOfMemory) ? (definition?.effective.mem ?? 0) : 0
    const peakMemMb = Math.max(memMb, counted.peakMemMb, killedAtMb)
    const measuredMs = Math.min(Math.max(1, atMs - counted.atMs), COVERED_MS_MAX)
    this.#counted.set(instance, { atMs, peakMemMb })
    this.#totals.add({ serviceId: id, measuredMs, cpuMs: cores * measuredMs, memMbMs: memMb * measuredMs, peakMemMb })
  }
}
