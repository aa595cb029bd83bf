import type { Logger, ServiceId, Term } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import { EventHub } from '../event-hub.ts'
import { isResting } from '../health/resting.ts'
import { computeStopGraceMs } from '../stop-grace.ts'
import { systemTimers, type Timers } from '../timers.ts'
import type {
  Fence,
  InstanceRef,
  KillRequest,
  KillResult,
  LogEntry,
  LogPiece,
  LogRange,
  Scheduler,
  SchedulerEvent,
} from '../scheduler.ts'
import { ApiClient } from './api-client.ts'
import { hasReason } from './api-error.ts'
import type { Connection } from './connection.ts'
import { KeyedLock } from '../platform/keyed-lock.ts'
import { findPod, findRunning, type KubeService, runningOf } from './kube-service.ts'
import { ListAndWatch, WATCH_TIMES, type WatchTimes } from './list-and-watch.ts'
import { ANNOTATIONS, LABELS, labelValue } from './names.ts'
import type { KubeObject, Lease, Pod, ReplicaSet } from './objects.ts'
import { listPodLogs, readPodLog } from './pod-logs.ts'
import type { PodInstance, PodInstanceContext } from './pod-instance.ts'
import type { PodTemplateOptions } from './pod-template.ts'
import { renderHealthy } from './read-pod.ts'
import { Removals } from './removals.ts'
import { ReplicaSets } from './replica-sets.ts'
import { countInstances, ServiceBook } from './service-book.ts'
import { TermFence } from './term-fence.ts'

/** So much longer than its grace period the pods of a deleted service may take until they are gone. */
const GONE_MS_MAX = 10_000
/** Counting thousands of instances before each health check would cost more than the check. */
const COUNT_EVERY_MS = 100

export interface KubernetesSchedulerOptions extends Omit<PodTemplateOptions, 'namespace'> {
  readonly connection: Connection
  /** Undefined: the one that the kubeconfig names. */
  readonly namespace?: string | undefined
  /** Of the leader that commands it, and the group that elected it. */
  readonly term: Term
  readonly group: string
  /** Ends everything that happens here; what runs goes on. */
  readonly signal: AbortSignal
  readonly log: Logger
  /** By which instances of a service know Waiter. */
  passwordFor(id: ServiceId): string
  readonly timers?: Timers
  readonly watchTimes?: WatchTimes
}

/** Runs instances as pods: one ReplicaSet for each service. */
export class KubernetesScheduler implements Scheduler {
  readonly name = 'kubernetes'
  readonly #options: KubernetesSchedulerOptions
  readonly #timers: Timers
  readonly #api: ApiClient
  readonly #fence: TermFence
  readonly #book: ServiceBook
  readonly #hub: EventHub
  readonly #sets: ReplicaSets
  readonly #removals: Removals
  readonly #lock = new KeyedLock()
  readonly #listed: Promise<void>
  #counted = { running: 0, starting: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor(options: KubernetesSchedulerOptions) {
    const { connection, signal, log, clusterName, group } = options
    const namespace = options.namespace ?? connection.namespace
    this.#options = options
    this.#timers = options.timers ?? systemTimers
    this.#api = new ApiClient({ connection })
    this.#fence = new TermFence({ api: this.#api, namespace, clusterName, group })
    this.#hub = new EventHub(() => this.#book.list())
    this.#book = new ServiceBook({ context: this.#createContext(), publish: event => this.#hub.publish(event) })
    this.#sets = new ReplicaSets({ api: this.#api, book: this.#book, template: { ...options, namespace }, group })
    this.#removals = new Removals({ api: this.#api, book: this.#book, sets: this.#sets, lock: this.#lock })
    this.#listed = this.#follow(namespace).then(() => this.#book.endListing())
    // The first order need not wait for it then.
    this.#fence.admit(options).catch(error => log.warn({ err: error }, 'cannot announce the new term to Kubernetes'))
    signal.addEventListener('abort', () => this.#close(), { once: true })
  }

  async *watch(signal: AbortSignal): AsyncGenerator<SchedulerEvent> {
    const aborted = new Promise<void>(resolve => signal.addEventListener('abort', () => resolve(), { once: true }))
    await Promise.race([this.#listed, aborted])
    yield* this.#hub.watch(signal)
  }

  async create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    await this.#fence.admit(fence)
    await this.#lock.run(definition.id, async () => {
      const known = this.#book.services.get(definition.id)?.set
      if (known === undefined || known.isLeaving) await this.#sets.create(definition, count, fence)
    })
  }

  async scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    await this.#fence.admit(fence)
    await this.#lock.run(id, async () => {
      const set = this.#book.services.get(id)?.set
      if (set === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No service ${id} is known.`)
      await this.#sets.scale(set, fence, requested => (to > requested ? to : undefined))
    })
  }

  async lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    await this.#fence.admit(fence)
    return await this.#lock.run(id, async () => {
      const service = this.#book.services.get(id)
      return service !== undefined && (await this.#removals.lower(service, to, fence))
    })
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    await this.#fence.admit(fence)
    return await this.#removals.kill(request, fence)
  }

  async delete(id: ServiceId, fence: Fence): Promise<void> {
    await this.#fence.admit(fence)
    const service = this.#book.services.get(id)
    if (service === undefined) return
    const pods = [...service.pods.keys()]
    await this.#lock.run(id, async () => {
      if (service.set !== undefined) await this.#sets.delete(service.set)
    })
    const graceMs = service.definition === undefined ? 0 : computeStopGraceMs(service.definition.effective)
    await this.#book.until(() => !pods.some(uid => service.pods.has(uid)), graceMs + GONE_MS_MAX)
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    await this.#fence.admit(fence)
    await this.#lock.run(definition.id, async () => {
      const set = this.#book.services.get(definition.id)?.set
      if (set !== undefined) await this.#sets.redefine(set, definition, fence)
    })
  }

  noteUse(id: ServiceId): void {
    const service = this.#book.services.get(id)
    if (service?.definition === undefined) return
    const wasResting = this.#isResting(service)
    service.usedAtMs = this.#timers.nowMs()
    if (!wasResting) return
    let place = 0
    for (const instance of runningOf(service)) instance.noteUse(place++)
  }

  noteBusy({ serviceId, instanceId }: InstanceRef, forMs: number): void {
    const service = this.#book.services.get(serviceId)
    if (service !== undefined) findRunning(service, instanceId)?.instance?.noteBusy(forMs)
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await listPodLogs(this.#api, this.#requirePod(instance), path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await readPodLog(this.#api, this.#requirePod(instance), path, range)
  }

  #requirePod({ serviceId, instanceId }: InstanceRef) {
    const service = this.#book.services.get(serviceId)
    const pod = service && findPod(service, instanceId)
    if (pod !== undefined) return { pod, instanceId }
    throw schedulerError('WTR_NO_SUCH_INSTANCE', `No pod of instance ${instanceId} is there any more.`)
  }

  /** Resolves when everything has been listed. */
  async #follow(namespace: string): Promise<void> {
    const book = this.#book
    const sets = this.#start<ReplicaSet>(`/apis/apps/v1/namespaces/${namespace}/replicasets`, {
      onChange: (object, isListed) => book.changeSet(object, isListed),
      onGone: uid => book.removeSet(uid),
    })
    const pods = this.#start<Pod>(`/api/v1/namespaces/${namespace}/pods`, {
      onChange: (object, isListed) => book.changePod(object, isListed),
      onGone: uid => book.removePod(uid),
    })
    const leases = this.#start<Lease>(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, {
      onChange: object => this.#fence.observe(object),
      onGone: () => undefined,
    })
    await Promise.all([sets, pods, leases])
  }

  #start<T extends KubeObject>(
    path: string,
    listener: { onChange(object: T, isListed: boolean): void; onGone(uid: string): void },
  ): Promise<void> {
    const { log, signal, clusterName, watchTimes = WATCH_TIMES } = this.#options
    return new Promise(resolve => {
      const follower = new ListAndWatch<T>({
        ...{ api: this.#api, path, log, times: watchTimes },
        labelSelector: `${LABELS.cluster}=${labelValue(clusterName)}`,
        onChange: listener.onChange,
        onGone: listener.onGone,
        onListed: resolve,
      })
      void follower.run(signal)
    })
  }

  #createContext(): PodInstanceContext {
    const definitionOf = (id: ServiceId): ServiceDefinition => {
      const definition = this.#book.services.get(id)?.definition
      if (definition === undefined) throw new Error(`no definition of ${id} is known`)
      return definition
    }
    return {
      timers: this.#timers,
      definitionOf,
      passwordFor: id => this.#options.passwordFor(id),
      countRunning: () => this.#count().running,
      countStarting: () => this.#count().starting,
      isResting: id => {
        const service = this.#book.services.get(id)
        return service !== undefined && this.#isResting(service)
      },
      onChange: instance => this.#book.onChange(instance),
      onHealthy: instance => this.#noteHealthy(instance),
      onGivenUp: instance => this.#replace(instance),
    }
  }

  #isResting({ definition, usedAtMs }: KubeService): boolean {
    return definition !== undefined && isResting({ definition, usedAtMs }, this.#timers.nowMs())
  }

  #count(): { readonly running: number; readonly starting: number } {
    const atMs = this.#timers.nowMs()
    if (atMs - this.#counted.atMs > COUNT_EVERY_MS)
      this.#counted = { ...countInstances(this.#book.services.values()), atMs }
    return this.#counted
  }

  /** The next leader need not find that out anew. */
  #noteHealthy({ pod, record }: PodInstance): void {
    const healthy = renderHealthy(record.instanceId, record.healthyAtMs ?? 0)
    const body = { metadata: { annotations: { [ANNOTATIONS.healthy]: healthy } } }
    this.#api.patch(`/api/v1/namespaces/${pod.namespace}/pods/${pod.name}`, body).catch(error => {
      if (!hasReason(error, 'NotFound'))
        this.#options.log.warn({ err: error, instanceId: record.instanceId }, 'cannot note that an instance is healthy')
    })
  }

  /** Deletes the pod of an instance that has failed for good; its ReplicaSet creates another one. */
  #replace({ pod, record }: PodInstance): void {
    const body = { preconditions: { uid: pod.uid } }
    this.#fence
      .admit(this.#options)
      .then(() => this.#api.delete(`/api/v1/namespaces/${pod.namespace}/pods/${pod.name}`, body))
      .catch(error => {
        if (!hasReason(error, 'NotFound'))
          this.#options.log.warn({ err: error, instanceId: record.instanceId }, 'cannot replace a failed instance')
      })
  }

  #close(): void {
    this.#hub.close()
    for (const service of this.#book.services.values()) for (const instance of runningOf(service)) instance.detach()
  }
}
