import { alignPause, type Millis, sleep, type Term } from '@waiter/base'
import type { Fence } from '@waiter/schedulers'
import { computeRetryDelayMs, type KeyedLock } from '@waiter/schedulers/driver'
import { ordinaryIdOf } from '@waiter/services'
import type { KubeEvent, ObjectList } from '../api/objects.ts'
import { collectionPath } from '../api/paths.ts'
import type { ApiContext } from '../context.ts'
import { ANNOTATIONS } from '../spec/names.ts'
import type { ClusterWatch } from '../state/cluster-watch.ts'
import {
  activePods,
  hasLostStandby,
  isRemoved,
  isServing,
  type KubeService,
  type PodEntry,
} from '../state/kube-service.ts'
import { findNewPins, listUnapplied, runsOtherImage } from '../state/pinning.ts'
import { renderHealthy } from '../state/read-pod.ts'
import { readEventTrouble } from '../state/trouble.ts'
import { BACKGROUND_DELAY_MS } from '../times.ts'
import type { DataClaims } from './data-claims.ts'
import type { PinRecords } from './pin-records.ts'
import { exceedsLimit } from './pod-limit.ts'
import type { SetChange } from './replica-sets.ts'
import { listRetries, type RetriesOptions } from './retries.ts'
import type { PodStandby } from './standby.ts'

/** The concurrency limit for background calls. It leaves most connections free for calls that requests wait for. */
const CALLS_AT_ONCE_MAX = 4
/** The limit on event queries per round. The server scans all events of a namespace for each query. */
const EVENT_QUERIES_MAX = 5
const EVENTS_MAX = 100
/** The limit on records of digests that are deleted per round. */
const PIN_DELETIONS_MAX = 20
/** The limit on services whose links get their keys per round, and the pause after a failure. */
const RENEWALS_MAX = 20
const RENEWAL_PAUSE_MS = 60_000

export interface UpkeepOptions extends Omit<RetriesOptions, 'unrestrict'>, ApiContext {
  readonly watch: ClusterWatch
  /** Undefined if images are not pinned. */
  readonly pins: PinRecords | undefined
  readonly standby: PodStandby
  readonly claims: DataClaims
  readonly lock: KeyedLock
  readonly term: Term
}

type Task = () => Promise<void>

/**
 * Runs background tasks on pods, such as deleting failed ones and reading their events. Each round derives its tasks
 * from the cached cluster state instead of a queue, so no task is lost in an outage or a crash.
 */
export class Upkeep {
  readonly #options: UpkeepOptions
  /** When the keys of a service's links are written next. */
  readonly #renewalAtMs = new WeakMap<KubeService, Millis>()
  #wake = new AbortController()

  constructor(options: UpkeepOptions) {
    this.#options = options
  }

  /** Starts the next round of background tasks now instead of waiting for the interval. */
  wake(): void {
    this.#wake.abort()
  }

  async run(): Promise<void> {
    const { cache, watch, clock, times, signal, log } = this.#options
    signal.addEventListener('abort', () => this.wake(), { once: true })
    let failures = 0
    while (!signal.aborted) {
      this.#wake = new AbortController()
      for (const service of cache.services.values()) if (changesWithTime(service)) cache.sync(service)
      const error = watch.outage === null ? await runAll(this.#listTasks()) : undefined
      failures = error === undefined ? 0 : failures + 1
      if (failures === 1 && !signal.aborted)
        log.warn({ err: error }, 'cannot update pods or read their events; retrying')
      await sleep(clock, alignPause(clock, times.upkeepMs), this.#wake.signal)
      if (failures > 0) await sleep(clock, computeRetryDelayMs(failures), signal)
      else if (this.#wake.signal.aborted) await sleep(clock, BACKGROUND_DELAY_MS, signal)
    }
  }

  #listTasks(): Task[] {
    const { cache, sets, standby, claims, clock, times } = this.#options
    const tasks: Task[] = []
    const slow: { service: KubeService; entry: PodEntry }[] = []
    const dueMs = clock.nowMs() - times.eventsMs
    for (const service of cache.services.values()) {
      // A scale-down has the lock until it has removed its gate. So a gate that is still there then was left by a failure.
      if (service.set?.isHeld)
        tasks.push(() => this.#order(service, fence => sets.change(service, fence, () => undefined)))
      if (service.set?.restriction === 'needed') tasks.push(() => this.#restrict(service, true))
      if (standby.isUnfinished(service)) tasks.push(() => this.#order(service, fence => standby.finish(service, fence)))
      // Deleting a pod that has failed on standby would start a replacement.
      if (hasLostStandby(service)) continue
      const pinning = this.#findPinning(service)
      if (pinning !== undefined) tasks.push(pinning)
      for (const entry of activePods(service)) {
        const task = this.#findWrite(service, entry)
        if (task !== undefined) tasks.push(task)
        else if (isCreating(entry) && entry.eventsReadAtMs <= dueMs) slow.push({ service, entry })
      }
    }
    slow.sort((a, b) => a.entry.eventsReadAtMs - b.entry.eventsReadAtMs)
    for (const { service, entry } of slow.slice(0, EVENT_QUERIES_MAX))
      tasks.push(() => this.#readEvents(service, entry))
    const unrestrict = (service: KubeService): Promise<void> => this.#restrict(service, false)
    return [
      ...tasks,
      ...listRetries({ ...this.#options, unrestrict }),
      ...this.#listPinDeletions(),
      ...this.#listRenewals(),
      ...claims.listTasks(),
    ]
  }

  /** Stores the digests of a service's images first, and then writes them into its template. */
  #findPinning(service: KubeService): Task | undefined {
    const { pins, sets } = this.#options
    const { definition, set } = service
    if (pins === undefined || set === undefined) return undefined
    const id = definition === undefined ? service.id : ordinaryIdOf(definition)
    const added = findNewPins(service, pins.get(id))
    const choose = (): SetChange | undefined => {
      const images = listUnapplied(service, pins.get(id))
      return images.length === 0 ? undefined : { images }
    }
    const mustSave = added !== undefined || pins.needsRenewal(id)
    if (!mustSave && choose() === undefined) return undefined
    return async () => {
      if (mustSave) await pins.save(id, added ?? {})
      if (choose() !== undefined) await this.#order(service, fence => sets.change(service, fence, choose))
    }
  }

  /** Each leader writes the keys of all links once, because it may be the first one with a new cluster secret. */
  #listRenewals(): Task[] {
    const { cache, sets, clock } = this.#options
    const nowMs = clock.nowMs()
    const isDue = (service: KubeService): boolean =>
      service.set?.definition.core.links !== undefined && (this.#renewalAtMs.get(service) ?? nowMs) <= nowMs
    const due = [...cache.services.values()].filter(isDue).slice(0, RENEWALS_MAX)
    return due.map(service => async () => {
      this.#renewalAtMs.set(service, nowMs + RENEWAL_PAUSE_MS)
      await this.#order(service, () => sets.renewLinkKeys(service))
      this.#renewalAtMs.set(service, Number.POSITIVE_INFINITY)
    })
  }

  #listPinDeletions(): Task[] {
    const { pins, cache, inventory } = this.#options
    if (pins === undefined || !inventory.isListed) return []
    return pins.listObsolete(PIN_DELETIONS_MAX, id => cache.services.has(id)).map(id => () => pins.delete(id))
  }

  #findWrite(service: KubeService, entry: PodEntry): Task | undefined {
    const { facts, instance } = entry
    const { pods, confirmTerm } = this.#options
    if (facts.isHeld)
      return service.set?.isHeld || !service.set?.isObserved ? undefined : () => pods.stop(service, facts)
    // Delete the pod if the controller skipped it in an earlier release's scale-down, or if its instance has failed its
    // health checks. At `max-instances`, `PodLimit` removes a failed pod instead, so that it is not replaced yet.
    const mustGo = isRemoved(service, facts) ? service.set?.isObserved : instance?.hasEnded && !exceedsLimit(service)
    if (mustGo || (runsOtherImage(service, facts) && !isServing(entry) && !instance?.hasEnded))
      return () => confirmTerm().then(() => pods.stop(service, facts))
    if (instance === undefined) return undefined
    // Record the health on the pod, so that the next leader can route to the instance before checking it.
    const { instanceId, healthyAtMs } = instance.record
    if (healthyAtMs === null || facts.healthy?.instanceId === instanceId) return undefined
    return () => pods.annotate(facts, { [ANNOTATIONS.healthy]: renderHealthy(instanceId, healthyAtMs) })
  }

  #restrict(service: KubeService, isRestricted: boolean): Promise<void> {
    return this.#order(service, fence => this.#options.sets.restrict(service, isRestricted, fence))
  }

  /** Runs a write of the ReplicaSet in turn with the leader's operations on the service. */
  #order({ id }: KubeService, write: (fence: Fence) => Promise<void>): Promise<void> {
    const { lock, term, confirmTerm } = this.#options
    return lock.run(id, () => confirmTerm().then(() => write({ term })))
  }

  async #readEvents(service: KubeService, entry: PodEntry): Promise<void> {
    const { api, cache, clock } = this.#options
    const query = { fieldSelector: `involvedObject.uid=${entry.facts.uid}`, limit: EVENTS_MAX }
    entry.eventsReadAtMs = clock.nowMs()
    const { items } = await api.get<ObjectList<KubeEvent>>(collectionPath('events', entry.facts.namespace), query)
    entry.warning = readEventTrouble(items ?? [])
    cache.report(service)
  }
}

/** Whether the service waits for something that has a time limit. */
function changesWithTime({ lacksRoomSinceMs, stopping, postponed, retries, pods }: KubeService): boolean {
  if (lacksRoomSinceMs !== undefined || stopping > 0 || !postponed.isEmpty || retries?.trouble) return true
  return [...pods.values()].some(({ sidecar, shortSinceMs }) => sidecar !== undefined || shortSinceMs !== undefined)
}

/** Whether the pod is scheduled but not running yet, and its status gives no reason. */
function isCreating({ facts }: PodEntry): boolean {
  return facts.node !== null && facts.runs.length === 0 && facts.trouble === null
}

/** Runs all tasks, even if some fail. Resolves with the first error. */
async function runAll(tasks: readonly Task[]): Promise<unknown> {
  const queue = tasks.values()
  let first: unknown
  const work = async (): Promise<void> => {
    for (const task of queue) {
      await task().catch(error => {
        first ??= error
      })
    }
  }
  await Promise.all(Array.from({ length: CALLS_AT_ONCE_MAX }, work))
  return first
}
