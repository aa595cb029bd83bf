import { type Clock, type ServiceId, sleep } from '@waiter/base'
import {
  type Fence,
  type InstanceRef,
  type KillRequest,
  type KillResult,
  type LogEntry,
  type LogPiece,
  type LogRange,
  type OutputSource,
  type Scheduler,
  type SchedulerEvent,
  type ServiceUsage,
  type StandbyNote,
  schedulerError,
} from '@waiter/schedulers'
import type { PlatformOutage } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { ApiClient } from './api/api-client.ts'
import { ApiError } from './api/api-error.ts'
import type { PodLogs } from './output/pod-logs.ts'
import type { ClusterWatch } from './state/cluster-watch.ts'
import { type KubeService, ownPods } from './state/kube-service.ts'
import type { PodUsage } from './state/pod-usage.ts'
import { BACKGROUND_DELAY_MS } from './times.ts'
import type { PodLimit } from './write/pod-limit.ts'
import { GONE_MS_MAX, Removals, type RemovalsOptions } from './write/removals.ts'
import { dropUnstarted, removeAll } from './write/scale-down.ts'
import type { PodStandby } from './write/standby.ts'

/**
 * How long a scheduler operation waits for Waiter's first list of ReplicaSets and pods. After that the operation fails,
 * and the leader retries it.
 */
const LISTING_MS_MAX = 30_000

export interface KubernetesParts extends RemovalsOptions {
  readonly api: ApiClient
  readonly watch: ClusterWatch
  readonly limit: PodLimit
  readonly standby: PodStandby
  readonly logs: PodLogs
  readonly usage: PodUsage
  readonly tasks?: Scheduler['tasks']
  readonly builds?: Scheduler['builds']
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** Runs instances as pods, with one ReplicaSet for each service. `openKubernetesScheduler` creates it. */
export class KubernetesScheduler implements Scheduler {
  readonly name = 'kubernetes'
  readonly tasks: Scheduler['tasks']
  readonly builds: Scheduler['builds']
  readonly #parts: KubernetesParts
  readonly #removals: Removals

  constructor(parts: KubernetesParts) {
    this.#parts = parts
    this.tasks = parts.tasks
    this.builds = parts.builds
    this.#removals = new Removals(parts)
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#parts.inventory.watch(signal)
  }

  outage(): PlatformOutage | null {
    return this.#parts.watch.outage
  }

  isFailing(): boolean {
    return this.#parts.watch.isFailing
  }

  create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    return this.#order(definition.id, fence, async service => {
      if (service?.set === undefined) await this.#parts.limit.create(definition, count, fence)
    })
  }

  scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    const { cache, limit, sets, termFence } = this.#parts
    return this.#order(id, fence, async service => {
      if (service?.definition === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No service ${id} is known.`)
      // The leader wants these instances, so none of them is a needless replacement.
      cache.forgetLostStandby(service)
      await sets.followStepFiles(service, fence)
      await limit.raise(service, to, fence)
      if (service.set !== undefined) return
      // Another client has deleted the ReplicaSet. Recreate it, unless a newer leader has taken over.
      await termFence.confirm(fence)
      await limit.create(service.definition, to, fence)
    })
  }

  lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    return this.#order(id, fence, async service => {
      if (service === undefined) return false
      const isCancelled = service.postponed.cancelAbove(to)
      this.#parts.cache.report(service)
      return (await dropUnstarted(service, to, fence, this.#parts)) || isCancelled
    })
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    this.#parts.termFence.check(fence)
    if (!this.#parts.inventory.isListed) await this.#untilListed()
    return await this.#removals.kill(request, fence)
  }

  async delete(id: ServiceId, fence: Fence): Promise<void> {
    const { inventory, termFence } = this.#parts
    const deleted = await this.#order(id, fence, async service => {
      if (service?.definition === undefined) return undefined
      await termFence.confirm(fence)
      const pods = ownPods(service)
      const graceMs = Math.max(0, ...pods.map(({ facts }) => facts.graceSecs * 1000))
      await removeAll(service, fence, this.#parts)
      return { graceMs, isGone: () => !pods.some(({ facts }) => service.pods.has(facts.uid)) }
    })
    if (deleted !== undefined) await inventory.until(deleted.isGone, deleted.graceMs + GONE_MS_MAX)
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    // Delay this write so that it does not slow down a cold start: the leader updates a service right after its first
    // health check, while the first client request is still waiting.
    await sleep(this.#parts.clock, BACKGROUND_DELAY_MS, this.#parts.signal)
    await this.#order(definition.id, fence, async service => {
      if (service?.definition === undefined) return
      await this.#parts.sets.redefine(service, definition, fence)
      if (service.set === undefined) service.definition = definition
    })
  }

  setStandby({ serviceId, instanceId }: InstanceRef, note: StandbyNote | null, fence: Fence): Promise<boolean> {
    const { termFence, standby } = this.#parts
    return this.#order(serviceId, fence, async service => {
      if (service === undefined) return false
      // A pod does not record the leader's term, so only the Lease can stop a deposed leader.
      await termFence.confirm(fence)
      return await standby.set(service, instanceId, note)
    })
  }

  takeUsage(): Promise<readonly ServiceUsage[]> {
    return this.#parts.usage.take()
  }

  noteUse(id: ServiceId): void {
    this.#parts.inventory.noteUse(id)
  }

  noteBusy(instance: InstanceRef, forMs: number): void {
    this.#parts.inventory.noteBusy(instance, forMs)
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await this.#parts.logs.list(instance, path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await this.#parts.logs.read(instance, path, range)
  }

  listKeptOutput(serviceIds: readonly ServiceId[]): readonly OutputSource[] {
    return this.#parts.logs.listKept(serviceIds)
  }

  /** Serializes the operations on one service. */
  #order<T>(id: ServiceId, fence: Fence, work: (service: KubeService | undefined) => Promise<T>): Promise<T> {
    const { lock, termFence, cache } = this.#parts
    return lock.run(id, async () => {
      await termFence.admit(fence)
      await this.#untilListed()
      return await work(cache.services.get(id))
    })
  }

  async #untilListed(): Promise<void> {
    const { inventory } = this.#parts
    if (await inventory.until(() => inventory.isListed, LISTING_MS_MAX)) return
    throw new ApiError(this.outage()?.reason ?? 'Kubernetes has not listed its pods yet.', { httpStatus: 0 })
  }
}
