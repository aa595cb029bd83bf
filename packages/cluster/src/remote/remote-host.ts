import type { ClientReadableStream, ServiceError } from '@grpc/grpc-js'
import { type InstanceId, type Logger, type ServiceId, type Term, WaiterError } from '@waiter/base'
import {
  ClientPool,
  callMethod,
  channelOptions,
  fromServiceError,
  type HostSchedulerServiceService,
  type NodeAuth,
  type RequestOf,
  type ResponseOf,
} from '@waiter/protocol'
import { type BusyInstance, HostSchedulerServiceClient, type WatchHostResponse } from '@waiter/protocol/messages'
import type {
  Fence,
  FleetHost,
  HostCapacity,
  InstanceRef,
  KillRequest,
  KillResult,
  LogEntry,
  LogPiece,
  LogRange,
  OutputAnswer,
  OutputQuery,
  Scheduler,
  SchedulerEvent,
  ServiceUsage,
  StandbyNote,
} from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { parseEvent } from './event-json.ts'

/**
 * If the host's event stream is silent for this long (several heartbeats), the leader connects to another control process
 * of that host.
 */
const SILENT_MS_MAX = 2_000
/**
 * The timeout of a call to the remote scheduler. Starting an instance only needs one disk write before the response, so
 * a host that takes longer has a disk problem.
 */
const ORDER_MS_MAX = 5_000
/** The timeout of a call that downloads and unpacks a release. The host goes on after it. */
const PREFETCH_MS_MAX = 60_000
/**
 * The extra time that a call to stop an instance may take beyond the instance's grace period, so that SIGKILL can take
 * effect.
 */
const KILL_SLACK_MS = 15_000
/**
 * The timeout of a call that deletes a service. It is longer than any grace period for stopping instances. A lost host
 * is detected sooner, by the connection's keep-alive.
 */
const DELETE_MS_MAX = 900_000
/** How long the leader collects the ids of services that are in use before it sends them to the host in one message. */
const USE_BATCH_MS = 100
/**
 * How often the leader tells the host again that a service is in use. Without such a report for 30 s, the host checks
 * that service less often.
 */
const USE_AGAIN_MS = 5_000
/** The capacity assumed for a host that has not reported its own. */
const UNKNOWN_CAPACITY: HostCapacity = { cpus: 1, memMb: 1024 }

export interface RemoteHostOptions {
  readonly hostId: string
  /** The term of the leader that watches the host. */
  readonly term: Term
  readonly auth: NodeAuth
  /** The `host:port` of each control process on the host. One of them runs the host's scheduler. */
  readonly addresses: readonly string[]
  readonly log?: Logger
  /** Called when the host starts or stops draining. */
  readonly onDrains?: () => void
}

type UnaryMethod = Exclude<keyof HostSchedulerServiceService, 'watchHost'>

/** A gRPC client for the scheduler of another host. */
export class RemoteHost implements FleetHost, Scheduler {
  readonly name = 'remote'
  readonly hostId: string
  readonly #options: RemoteHostOptions
  readonly #clients: ClientPool<HostSchedulerServiceClient>
  #addresses: readonly string[]
  /** The index of the address to try next. */
  #next = 0
  /** The address of the process that runs the scheduler, or undefined while none is reachable. */
  #keeper: string | undefined
  #capacity = UNKNOWN_CAPACITY
  #drains = false
  /** The instances in the first full list that the host sent to this leader. Undefined until that list arrives. */
  #firstIds: ReadonlySet<InstanceId> | undefined
  /**
   * `#used` has the services whose use was recently reported to the host or is about to be. `#unsaid` has those that
   * are not reported yet.
   */
  readonly #used = new Set<ServiceId>()
  readonly #unsaid = new Set<ServiceId>()
  readonly #unsaidBusy = new Map<InstanceId, BusyInstance>()
  #sayTimer: NodeJS.Timeout | undefined
  #againTimer: NodeJS.Timeout | undefined

  constructor(options: RemoteHostOptions) {
    this.#options = options
    this.hostId = options.hostId
    this.#addresses = options.addresses
    this.#clients = new ClientPool(
      address => new HostSchedulerServiceClient(address, options.auth.channelCredentials, channelOptions(options.auth)),
    )
  }

  get scheduler(): Scheduler {
    return this
  }

  capacity(): HostCapacity {
    return this.#capacity
  }

  /** Whether the host has reported that it is about to stop. */
  get drains(): boolean {
    return this.#drains
  }

  /** Updates the addresses of the host's control processes. */
  setAddresses(addresses: readonly string[]): void {
    this.#addresses = addresses
  }

  close(): void {
    clearTimeout(this.#sayTimer)
    clearTimeout(this.#againTimer)
    this.#clients.close()
  }

  /**
   * Whether no earlier leader can know of the instance. That holds if it started after the host sent its first full
   * list of instances to this leader, because the host then stops sending events to earlier leaders.
   */
  isUnheard({ instanceId }: InstanceRef): boolean {
    return this.#firstIds?.has(instanceId) === false
  }

  /**
   * Queues a report that tells the host that a service is in use. This method must be cheap, because the leader calls
   * it whenever it re-evaluates a service.
   */
  noteUse(id: ServiceId): void {
    if (this.#used.has(id)) return
    this.#used.add(id)
    this.#unsaid.add(id)
    this.#sayTimer ??= setTimeout(() => void this.#sayUse(), USE_BATCH_MS).unref()
    this.#againTimer ??= setTimeout(() => this.#forgetUse(), USE_AGAIN_MS).unref()
  }

  noteBusy({ serviceId, instanceId }: InstanceRef, forMs: number): void {
    this.#unsaidBusy.set(instanceId, { serviceId, instanceId, forMs: Math.round(forMs) })
    this.#sayTimer ??= setTimeout(() => void this.#sayUse(), USE_BATCH_MS).unref()
  }

  async *watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    const address = this.#addresses[this.#next++ % Math.max(1, this.#addresses.length)]
    if (address === undefined) throw this.#unreachable()
    const { hostId, term } = this.#options
    const stream = this.#clients.get(address).watchHost({ order: { hostId, term }, joinsPieces: true })
    const cancel = (): void => stream.cancel()
    const watchdog = setTimeout(cancel, SILENT_MS_MAX)
    signal.addEventListener('abort', cancel, { once: true })
    if (signal.aborted) cancel()
    try {
      yield* this.#read(stream, address, watchdog)
      // The stream has ended, because the remote process has released the scheduler.
      if (!signal.aborted) throw this.#unreachable()
    } catch (error) {
      if (signal.aborted) return
      throw error instanceof WaiterError ? error : this.#toError(error as ServiceError)
    } finally {
      clearTimeout(watchdog)
      signal.removeEventListener('abort', cancel)
      if (this.#keeper === address) this.#keeper = undefined
      stream.cancel()
    }
  }

  async create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    await this.#call('createHosted', { definitionJson: JSON.stringify(definition), count }, { fence })
  }

  async prefetch(definition: ServiceDefinition): Promise<void> {
    await this.#call('prefetchHosted', { definitionJson: JSON.stringify(definition) }, { timeoutMs: PREFETCH_MS_MAX })
  }

  async scale(serviceId: ServiceId, to: number, fence: Fence): Promise<void> {
    await this.#call('scaleHosted', { serviceId, to }, { fence })
  }

  async lower(serviceId: ServiceId, to: number, fence: Fence): Promise<boolean> {
    const { isLowered } = await this.#call('lowerHosted', { serviceId, to }, { fence })
    return isLowered
  }

  async kill({ serviceId, instanceId, graceMs, reason }: KillRequest, fence: Fence): Promise<KillResult> {
    const request = { serviceId, instanceId, graceMs: Math.ceil(graceMs), reason }
    const { isKilled } = await this.#call('killHosted', request, { fence, timeoutMs: graceMs + KILL_SLACK_MS })
    return { kind: isKilled ? 'killed' : 'no-such-instance' }
  }

  async delete(serviceId: ServiceId, fence: Fence, reason = ''): Promise<void> {
    await this.#call('deleteHosted', { serviceId, reason }, { fence, timeoutMs: DELETE_MS_MAX })
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    await this.#call('updateHosted', { definitionJson: JSON.stringify(definition) }, { fence })
  }

  async setStandby({ serviceId, instanceId }: InstanceRef, note: StandbyNote | null, fence: Fence): Promise<boolean> {
    const request = { serviceId, instanceId, noteJson: JSON.stringify(note) }
    const { isAccepted } = await this.#call('setHostedStandby', request, { fence })
    return isAccepted
  }

  async takeUsage(): Promise<readonly ServiceUsage[]> {
    return (await this.#call('takeHostedUsage', {})).services
  }

  async logs({ serviceId, instanceId }: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    const { entriesJson } = await this.#call('listHostedLogs', { serviceId, instanceId, path })
    return JSON.parse(entriesJson) as LogEntry[]
  }

  async readLog({ serviceId, instanceId }: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await this.#call('readHostedLog', { serviceId, instanceId, path, ...range })
  }

  async readOutput(query: OutputQuery): Promise<readonly OutputAnswer[]> {
    const { answersJson } = await this.#call('readHostedOutput', { queryJson: JSON.stringify(query) })
    return JSON.parse(answersJson) as OutputAnswer[]
  }

  async *#read(
    stream: ClientReadableStream<WatchHostResponse>,
    address: string,
    watchdog: NodeJS.Timeout,
  ): AsyncIterable<SchedulerEvent> {
    const pieces: Uint8Array[] = []
    for await (const { news } of stream as AsyncIterable<WatchHostResponse>) {
      watchdog.refresh()
      if (news?.$case === 'capacity') this.#capacity = news.value
      if (news?.$case === 'signOfLife') this.#setDraining(news.value.drains)
      if (news?.$case === 'eventPiece') pieces.push(news.value.json)
      const isWhole = news?.$case === 'eventJson' || (news?.$case === 'eventPiece' && !news.value.moreFollows)
      if (!isWhole) continue
      this.#keeper = address
      const json = news.$case === 'eventJson' ? news.value : Buffer.concat(pieces.splice(0)).toString()
      const event = parseEvent(json)
      if (event.kind === 'listing') this.#firstIds ??= idsOf(event)
      yield event
    }
  }

  async #sayUse(): Promise<void> {
    const serviceIds = [...this.#unsaid]
    const busy = [...this.#unsaidBusy.values()]
    this.#unsaid.clear()
    this.#unsaidBusy.clear()
    this.#sayTimer = undefined
    try {
      await this.#call('noteHostedUse', { serviceIds, busy })
    } catch (error) {
      // The report did not reach the host. Forget these services, so that their next use is reported again.
      for (const id of serviceIds) this.#used.delete(id)
      this.#options.log?.debug({ err: error, hostId: this.hostId }, 'cannot report service usage to a host')
    }
  }

  #setDraining(drains: boolean): void {
    if (drains === this.#drains) return
    this.#drains = drains
    this.#options.onDrains?.()
  }

  #forgetUse(): void {
    this.#againTimer = undefined
    this.#used.clear()
  }

  /** Every call names the host, and the term of its fence or else of this leader. */
  async #call<Method extends UnaryMethod>(
    method: Method,
    fields: Omit<RequestOf<HostSchedulerServiceClient[Method]>, 'order'>,
    { fence, timeoutMs = ORDER_MS_MAX }: { readonly fence?: Fence; readonly timeoutMs?: number } = {},
  ): Promise<ResponseOf<HostSchedulerServiceClient[Method]>> {
    const keeper = this.#keeper
    if (keeper === undefined) throw this.#unreachable()
    const order = { hostId: this.hostId, term: fence?.term ?? this.#options.term }
    try {
      return await callMethod(this.#clients.get(keeper), method, { order, ...fields }, timeoutMs)
    } catch (error) {
      throw error instanceof WaiterError && error.code === 'WTR_CONTROL_UNREACHABLE' ? this.#unreachable(error) : error
    }
  }

  #toError(error: ServiceError): WaiterError {
    const known = fromServiceError(error)
    return known.code === 'WTR_CONTROL_UNREACHABLE' ? this.#unreachable(error) : known
  }

  #unreachable(cause?: unknown): WaiterError {
    return new WaiterError(`no control process of the host ${this.hostId} serves its scheduler at present`, {
      code: 'WTR_HOST_UNREACHABLE',
      status: 503,
      retryable: true,
      ...(cause === undefined ? {} : { cause }),
    })
  }
}

function idsOf({ services }: Extract<SchedulerEvent, { kind: 'listing' }>): ReadonlySet<InstanceId> {
  return new Set(services.flatMap(({ instances }) => instances.map(({ instanceId }) => instanceId)))
}
