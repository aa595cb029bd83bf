import { type CallOptions, type ClientDuplexStream, type Metadata, type ServiceError, status } from '@grpc/grpc-js'
import { type InstanceId, type Logger, type RouterId, type ServiceId, type Term, WaiterError } from '@waiter/base'
import type { LogEntry, LogPiece, LogRange, OutputQuery, PlatformStatus } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { ServiceDetails, StatusChanges, StatusCursor } from '@waiter/services/status'
import { type MonotonicClock, systemClock } from '../clock.ts'
import type {
  AskRoutersResponse,
  Assignment,
  AttachRequest,
  AttachResponse,
  CoordinatorServiceClient,
  DeleteServiceResponse,
  ListLogsResponse,
  ListServicesResponse,
  ReadDemandResponse,
  ReadLogResponse,
  ReadOutputResponse,
  ReportExternalMetricsResponse,
  RouterQuestion,
  SignalInstanceResponse,
  WatchInstancesResponse,
  Welcome,
} from '../generated/waiter/v1/coordinator.ts'
import { callUnary, isUnimplemented, fromServiceError } from '../rpc/call-unary.ts'
import { ClientPool } from '../rpc/client-pool.ts'
import type { RpcClients } from '../rpc/clients.ts'
import { type ControlLocator, leaderChange } from '../rpc/control-locator.ts'
import { detailsOfView } from './describe-service.ts'
import { joinAssignments, joinInstances } from './join-pieces.ts'
import type {
  AgentHost,
  AnswerQuestion,
  AssignmentChange,
  ClusterView,
  ExternalMetricsRow,
  InstanceSignal,
  InstancesChange,
  LeaderLink,
  MergedOutput,
  RecordedDemand,
  RouterAnswers,
  ServiceView,
  SourceToken,
  SuccessionRequest,
} from './leader-link.ts'
import { RouterUplink } from './router-uplink.ts'
import { fromNeed, fromSuccession, toAssignmentChange, toBelief, toInstancesChange, toServiceView } from './wire.ts'

/** At most one load report in this time: under load, figures change with every request. */
const REPORT_FLOOR_MS = 50
/** A lost stream is opened anew after this, doubling up to the maximum. */
const RECONNECT_MS_FIRST = 20
const RECONNECT_MS_MAX = 500
/** A call waits so long for the next leader. */
const LEADER_WAIT_MS = 1_500
const LEADER_RETRY_MS = 100
/** Characters of one part of a long list of services: few parts, since a busy leader needs a moment for each. */
const LISTING_SIZE = 16 * 1024 * 1024
/** The call had no effect, or its outcome is unknown. Another leader may answer. */
const LEADER_AWAY: ReadonlySet<string> = new Set(['WTR_NOT_LEADER', 'WTR_CONTROL_UNREACHABLE'])

type AttachStream = ClientDuplexStream<AttachRequest, AttachResponse>

type StartCall<Response> = (
  client: CoordinatorServiceClient,
  metadata: Metadata,
  options: Partial<CallOptions>,
  callback: (error: ServiceError | null, response: Response) => void,
) => { cancel(): void }

export interface RouterAgentOptions {
  readonly locator: ControlLocator
  readonly clients: Pick<RpcClients, 'coordinator'>
  readonly routerId: RouterId
  readonly nodeId: string
  /** The host it runs on, and which start of it. */
  readonly hostId?: string
  readonly startId?: string
  /** Which of the node's workers, from 1. */
  readonly worker: number
  readonly httpUrl: string
  /** Where other routers borrow slots of this one; absent: nowhere. */
  readonly peerAddress?: string
  /** Where this router gossips; empty: it does not (yet). */
  readonly gossipAddress?: () => string
  readonly host: AgentHost
  /** How much of the list of services is asked for at a time. */
  readonly listingSize?: number
  /** Absent: this router answers no questions. */
  readonly answer?: AnswerQuestion
  readonly clock?: MonotonicClock
  readonly log: Logger
}

/**
 * The router's side of `Coordinator.Attach`: reports load up, applies assignments, acknowledges them. While the leader
 * is away it keeps trying; the router goes on with what it was assigned last.
 */
export class RouterAgent implements LeaderLink {
  readonly #options: RouterAgentOptions
  readonly #clients: ClientPool<CoordinatorServiceClient>
  readonly #clock: MonotonicClock
  readonly #unsubscribe: () => void
  /** Where the present stream goes. */
  #address: string | undefined
  #stream: AttachStream | undefined
  #isClosed = false
  #leaderId: string | null = null
  #term: Term = 0
  /** Undefined while no leader has welcomed it. Needs and loads are collected again for the next one. */
  #uplink: RouterUplink | undefined
  #platforms: readonly PlatformStatus[] = []
  /** The definitions of services. The leader sends each only once. */
  readonly #definitions = new Map<ServiceId, ServiceDefinition>()
  /** Pieces of an assignment whose last one has not come yet. */
  #pieces: AssignmentChange | undefined
  #reconnectMs = RECONNECT_MS_FIRST
  #cancelReconnect: () => void = () => undefined
  #lastReportMs = 0
  #cancelReport: () => void = () => undefined
  #isReportDue = false
  #isNeedReportDue = false
  #isAckDue = false
  #isDraining = false

  constructor(options: RouterAgentOptions) {
    this.#options = options
    const { clients, locator, clock = systemClock } = options
    this.#clients = new ClientPool(clients.coordinator)
    this.#clock = clock
    this.#unsubscribe = locator.onLeader(() => this.#onLeader())
    this.#attach()
  }

  get leader(): LeaderLink['leader'] {
    return { isConnected: this.#isWelcome, leaderId: this.#leaderId, term: this.#term }
  }

  get platforms(): readonly PlatformStatus[] {
    return this.#platforms
  }

  needService(definition: ServiceDefinition, sourceTokens: readonly SourceToken[]): void {
    this.#uplink?.need(fromNeed(definition, sourceTokens))
    // Without its load, the leader would not take a slot from a router that needs it less. This cannot wait for the
    // floor: nothing that runs here will ever free a slot for this request. One report for all needs of a turn.
    if (this.#isNeedReportDue) return
    this.#isNeedReportDue = true
    setImmediate(() => {
      this.#isNeedReportDue = false
      this.#report()
    })
  }

  wantSuccession(request: SuccessionRequest): void {
    this.#uplink?.send({ $case: 'succession', value: fromSuccession(request) })
  }

  followService(serviceId: ServiceId): void {
    this.#uplink?.send({ $case: 'follow', value: { serviceIds: [serviceId] } })
  }

  noteLoadChange(): void {
    if (this.#isReportDue) return
    this.#isReportDue = true
    const waitMs = this.#lastReportMs + REPORT_FLOOR_MS - this.#clock.elapsedMs()
    // Even an "at once" report waits for the end of this loop turn, so that one burst is one report.
    if (waitMs <= 0) this.#clock.soon(() => this.#report())
    else this.#cancelReport = this.#clock.schedule(waitMs, () => this.#report())
  }

  setDraining(isDraining: boolean): void {
    this.#isDraining = isDraining
    if (this.#isWelcome) this.#tellDraining()
  }

  /**
   * Reports that another router's process has ended. Without a leader the report is dropped, and the next one finds out
   * later.
   */
  reportEnded(routerId: RouterId): void {
    this.#uplink?.send({ $case: 'ended', value: { routerId } })
  }

  noteReducedUse(): void {
    if (this.#isAckDue) return
    this.#isAckDue = true
    this.#clock.soon(() => {
      this.#isAckDue = false
      this.#uplink?.acknowledgeReducedUse()
    })
  }

  async viewServices(serviceId?: ServiceId): Promise<ClusterView> {
    const services: ServiceView[] = []
    for (;;) {
      const request = {
        serviceId: serviceId ?? '',
        pieceSize: this.#options.listingSize ?? LISTING_SIZE,
        afterServiceId: services.at(-1)?.definition.id ?? '',
      }
      const response = await this.#call<ListServicesResponse>((client, ...rest) =>
        client.listServices(request, ...rest),
      )
      services.push(...response.services.map(toServiceView))
      const { term, leaderId, routers, moreFollows } = response
      if (!moreFollows) return { term, leaderId, services, routers }
    }
  }

  readStatus(cursor: StatusCursor): Promise<StatusChanges | undefined> {
    return this.#callIfKnown((client, ...rest) => client.readStatus(cursor, ...rest))
  }

  explainServices(serviceIds: readonly ServiceId[]): Promise<readonly ServiceDetails[] | undefined> {
    return this.#callIfKnown((client, ...rest) => client.explainServices({ serviceIds: [...serviceIds] }, ...rest))
  }

  async describeServices(serviceId?: ServiceId): Promise<readonly ServiceDetails[]> {
    return (await this.viewServices(serviceId)).services.map(detailsOfView)
  }

  async deleteService(serviceId: ServiceId): Promise<{ readonly isDeleted: boolean }> {
    // Stopping instances takes their termination grace period: up to 300 s, then SIGKILL.
    const DELETE_TIMEOUT_MS = 330_000
    const response = await this.#call<DeleteServiceResponse>(
      (client, ...rest) => client.deleteService({ serviceId }, ...rest),
      DELETE_TIMEOUT_MS,
    )
    return { isDeleted: response.deleted }
  }

  async listLogs(serviceId: ServiceId, instanceId: InstanceId, path: string): Promise<readonly LogEntry[]> {
    const response = await this.#call<ListLogsResponse>((client, ...rest) =>
      client.listLogs({ serviceId, instanceId, path }, ...rest),
    )
    return JSON.parse(response.entriesJson) as LogEntry[]
  }

  async readLog(serviceId: ServiceId, instanceId: InstanceId, path: string, range: LogRange): Promise<LogPiece> {
    const request = { serviceId, instanceId, path, ...range }
    return await this.#call<ReadLogResponse>((client, ...rest) => client.readLog(request, ...rest))
  }

  async readOutput(query: OutputQuery): Promise<MergedOutput> {
    const request = { queryJson: JSON.stringify(query) }
    const response = await this.#call<ReadOutputResponse>((client, ...rest) =>
      client.readOutput(request, ...rest),
    ).catch(error => {
      if (!isUnimplemented(error)) throw error
      throw new WaiterError('The leader runs a release that keeps no logs. Upgrade it.', {
        code: 'WTR_PROTOCOL',
        status: 404,
      })
    })
    return JSON.parse(response.outputJson) as MergedOutput
  }

  probeOutput(queries: readonly OutputQuery[]): ReturnType<LeaderLink['probeOutput']> {
    return this.#callIfKnown((client, ...rest) => client.probeOutput({ queriesJson: JSON.stringify(queries) }, ...rest))
  }

  async signalInstance({ kind, ...signal }: InstanceSignal): Promise<{ readonly isFound: boolean }> {
    const response = await this.#call<SignalInstanceResponse>((client, ...rest) =>
      client.signalInstance({ ...signal, signal: kind }, ...rest),
    )
    return { isFound: response.found }
  }

  async askRouters(topic: string, argument: unknown, timeoutMs: number): Promise<RouterAnswers> {
    // The leader gives up on silent routers at `timeoutMs`; its answer needs a moment more to get here.
    const ANSWER_SLACK_MS = 2_000
    const request = { topic, argumentJson: JSON.stringify(argument), timeoutMs }
    const response = await this.#call<AskRoutersResponse>(
      (client, ...rest) => client.askRouters(request, ...rest),
      timeoutMs + ANSWER_SLACK_MS,
    )
    return {
      answers: response.answers.map(({ routerId, answerJson }) => ({ routerId, answer: JSON.parse(answerJson) })),
      silentRouterIds: response.silentRouterIds,
    }
  }

  async readDemand(token: string, seconds: number): Promise<RecordedDemand> {
    const response = await this.#call<ReadDemandResponse>((client, ...rest) =>
      client.readDemand({ token, seconds }, ...rest),
    ).catch(error => {
      if (!isUnimplemented(error)) throw error
      throw new WaiterError('The leader runs a release that records no demand. Upgrade it.', {
        code: 'WTR_PROTOCOL',
        status: 404,
      })
    })
    return JSON.parse(response.demandJson) as RecordedDemand
  }

  async reportExternalMetrics(rows: readonly ExternalMetricsRow[]): Promise<{ readonly isUsed: boolean }> {
    const response = await this.#call<ReportExternalMetricsResponse>((client, ...rest) =>
      client.reportExternalMetrics({ instances: rows.map(row => ({ reportJson: '', ...row })) }, ...rest),
    )
    return { isUsed: response.used }
  }

  async *watchInstances(signal: AbortSignal): AsyncIterable<InstancesChange> {
    const address = this.#leaderAddress()
    const stream = this.#clients.get(address).watchInstances({ joinsPieces: true })
    const cancel = (): void => stream.cancel()
    // Watchers start again with the new leader.
    const unsubscribe = this.#options.locator.onLeader(cancel)
    signal.addEventListener('abort', cancel, { once: true })
    try {
      if (signal.aborted) return
      let pieces: InstancesChange | undefined
      for await (const response of stream as AsyncIterable<WatchInstancesResponse>) {
        pieces = joinInstances(pieces, toInstancesChange(response))
        if (response.moreFollows) continue
        yield pieces
        pieces = undefined
      }
    } catch (error) {
      if (!signal.aborted) throw fromServiceError(error as ServiceError)
    } finally {
      unsubscribe()
      signal.removeEventListener('abort', cancel)
      stream.cancel()
    }
  }

  close(): void {
    this.#isClosed = true
    this.#uplink?.close()
    this.#uplink = undefined
    this.#cancelReconnect()
    this.#cancelReport()
    this.#unsubscribe()
    this.#stream?.cancel()
    this.#clients.close()
  }

  get #isWelcome(): boolean {
    return this.#uplink !== undefined
  }

  #leaderAddress(): string {
    const { locator } = this.#options
    return locator.leader() ?? locator.any()
  }

  /** Calls the leader; when that one does not lead any more, the next one. All calls may be repeated. */
  async #call<Response>(start: StartCall<Response>, timeoutMs?: number): Promise<Response> {
    const { locator } = this.#options
    const giveUpAtMs = this.#clock.elapsedMs() + LEADER_WAIT_MS
    for (;;) {
      const address = this.#leaderAddress()
      try {
        return await callUnary<Response>((...rest) => start(this.#clients.get(address), ...rest), timeoutMs)
      } catch (error) {
        const leftMs = giveUpAtMs - this.#clock.elapsedMs()
        const isAway = error instanceof WaiterError && LEADER_AWAY.has(error.code)
        if (!isAway || !locator.hasOthers || leftMs <= 0) throw error
        if (this.#leaderAddress() === address) await leaderChange(locator, Math.min(leftMs, LEADER_RETRY_MS))
      }
    }
  }

  /** @returns undefined if the leader's release lacks the call */
  async #callIfKnown<Answer>(start: StartCall<{ json: string }>): Promise<Answer | undefined> {
    const response = await this.#call<{ json: string } | undefined>((client, metadata, options, callback) =>
      start(client, metadata, options, (error, got) =>
        callback(error?.code === status.UNIMPLEMENTED ? null : error, got),
      ),
    )
    return response && (JSON.parse(response.json) as Answer)
  }

  /** Another one leads: this router's stream goes there, also when the old one only hangs. */
  #onLeader(): void {
    const address = this.#leaderAddress()
    if (this.#isClosed || (address === this.#address && this.#isWelcome)) return
    this.#reconnectMs = RECONNECT_MS_FIRST
    const stream = this.#stream
    if (stream === undefined) this.#reconnect(0)
    else {
      this.#onLost(stream, undefined, 0)
      stream.cancel()
    }
  }

  #tellDraining(): void {
    this.#stream?.write({ message: { $case: 'draining', value: { isOver: !this.#isDraining } } })
  }

  #attach(): void {
    const address = this.#leaderAddress()
    this.#address = address
    const stream = this.#clients.get(address).attach()
    this.#stream = stream
    const { routerId, nodeId, worker, httpUrl, peerAddress = '', hostId = '', startId = '' } = this.#options
    const gossipAddress = this.#options.gossipAddress?.() ?? ''
    stream.on('data', (response: AttachResponse) => this.#onResponse(stream, response))
    stream.on('error', error => this.#onLost(stream, error))
    stream.on('end', () => this.#onLost(stream, undefined))
    const beliefs = this.#options.host.collectBeliefs().map(toBelief)
    const relatedRouterIds = [...this.#options.host.collectRelated()]
    const where = { nodeId, worker, hostId, startId, httpUrl, peerAddress, gossipAddress }
    const value = { routerId, ...where, relatedRouterIds, joinsPieces: true, beliefs }
    stream.write({ message: { $case: 'hello', value } })
  }

  #onResponse(stream: AttachStream, response: AttachResponse): void {
    if (stream !== this.#stream) return
    switch (response.message?.$case) {
      case 'welcome':
        this.#onWelcome(stream, response.message.value)
        return
      case 'assignment':
        this.#onAssignment(response.message.value)
        return
      case 'question':
        void this.#answer(stream, response.message.value)
        return
      case 'platforms':
        this.#platforms = JSON.parse(response.message.value.platformsJson) as PlatformStatus[]
        return
      default:
    }
  }

  #onWelcome(stream: AttachStream, welcome: Welcome): void {
    const { term, leaderId } = welcome
    if (term < this.#term) {
      this.#options.log.warn({ term, knownTerm: this.#term, leaderId }, 'refused a leader of an older term')
      stream.cancel()
      return
    }
    this.#term = term
    this.#uplink = new RouterUplink(stream, this.#options.host, welcome)
    this.#definitions.clear()
    this.#pieces = undefined
    this.#platforms = []
    this.#leaderId = leaderId
    this.#options.log.info({ term, leaderId }, 'attached to the leader')
    if (this.#isDraining) this.#tellDraining()
    // Needs first: of a service that the leader does not know, it ignores the load.
    for (const need of this.#options.host.collectNeeds()) this.needService(need.definition, need.sourceTokens)
    this.#report()
    for (const request of this.#options.host.collectSuccessions()) this.wantSuccession(request)
  }

  #onAssignment(assignment: Assignment): void {
    const isNewer = assignment.term === this.#term && assignment.version > (this.#uplink?.version ?? 0)
    if (!isNewer) {
      this.#options.log.warn({ term: assignment.term, version: assignment.version }, 'refused an old assignment')
      return
    }
    const change = joinAssignments(this.#pieces, toAssignmentChange(assignment, this.#definitions))
    this.#pieces = assignment.moreFollows ? change : undefined
    if (assignment.moreFollows) return
    this.#options.host.applyAssignment(change)
    this.#reconnectMs = RECONNECT_MS_FIRST
    const serviceIds = change.upserts.map(({ definition }) => definition.id)
    this.#uplink?.acknowledge(assignment.version, serviceIds)
  }

  /** A missing answer only makes the caller wait. */
  async #answer(stream: AttachStream, question: RouterQuestion): Promise<void> {
    const { answer, log } = this.#options
    try {
      const answerJson = JSON.stringify((await answer?.(question.topic, JSON.parse(question.argumentJson))) ?? null)
      if (stream !== this.#stream) return
      stream.write({ message: { $case: 'answer', value: { questionId: question.questionId, answerJson } } })
    } catch (error) {
      log.warn({ err: error, topic: question.topic }, 'could not answer a question of the leader')
    }
  }

  #onLost(stream: AttachStream, error: Error | undefined, reconnectMs: number = this.#reconnectMs): void {
    if (stream !== this.#stream || this.#isClosed) return
    if (this.#isWelcome) this.#options.log.warn({ cause: error?.message }, 'lost the leader; serving goes on')
    this.#stream = undefined
    this.#uplink?.close()
    this.#uplink = undefined
    this.#options.host.leaderLost()
    this.#reconnect(reconnectMs)
    this.#reconnectMs = Math.min(RECONNECT_MS_MAX, this.#reconnectMs * 2)
  }

  #reconnect(delayMs: number): void {
    this.#cancelReconnect()
    this.#cancelReconnect = this.#clock.schedule(delayMs, () => this.#attach())
  }

  #report(): void {
    this.#isReportDue = false
    this.#cancelReport()
    // Rows stay marked as changed until a leader is there to receive them.
    if (!this.#isWelcome) return
    this.#lastReportMs = this.#clock.elapsedMs()
    this.#uplink?.report()
  }
}
