import { type ServiceError, status } from '@grpc/grpc-js'
import { type Clock, type InstanceId, type ServiceId, WaiterError } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import {
  type ClientCall,
  ClientPool,
  type ClusterView,
  type ControlLocator,
  type CoordinatorServiceService,
  callUnary,
  type ExternalMetricsRow,
  fromServiceError,
  type InstanceSignal,
  type InstancesChange,
  type LeaderApi,
  leaderChange,
  type MergedOutput,
  type RecordedDemand,
  type RouterAnswers,
  type RpcClients,
  type ServiceView,
  toInstancesChange,
  toServiceView,
} from '@waiter/protocol'
import type { CoordinatorServiceClient, WatchInstancesResponse } from '@waiter/protocol/messages'
import type { LogEntry, LogPiece, LogRange, OutputQuery } from '@waiter/schedulers'
import type { ServiceDefinition, TaskRequest } from '@waiter/services'
import type { HistoryQuery, ServiceDetails, StatusChanges, StatusCursor, UsageHistory } from '@waiter/status'
import { joinInstances } from './join-pieces.ts'

/** How long a call waits for a new leader. */
const LEADER_WAIT_MS = 1_500
const LEADER_RETRY_MS = 100
/** The leader calls hosts for a task, and one of them may be silent. */
const TASK_CALL_MS_MAX = 15_000
/**
 * The page size of a service listing, in characters. Pages are large because a busy leader adds a delay to each page
 * that is requested.
 */
const LISTING_SIZE = 16 * 1024 * 1024
/** The error codes after which a call is retried with another leader. The call had no effect, or an unknown one. */
const LEADER_AWAY: ReadonlySet<string> = new Set(['WTR_NOT_LEADER', 'WTR_CONTROL_UNREACHABLE'])

type Methods = typeof CoordinatorServiceService
type UnaryName = Exclude<keyof Methods, 'attach' | 'watchInstances'>
type RequestOf<Name extends UnaryName> = ReturnType<Methods[Name]['requestDeserialize']>
type ResponseOf<Name extends UnaryName> = ReturnType<Methods[Name]['responseDeserialize']>
/** The generated client, in a form from which the compiler can tell the messages of a method by its name. */
type UnaryClient = { [Name in UnaryName]: ClientCall<RequestOf<Name>, ResponseOf<Name>> }

export interface LeaderCallsOptions {
  readonly locator: ControlLocator
  readonly clients: Pick<RpcClients, 'coordinator'>
  /** The page size for listing services, in characters. */
  readonly listingSize?: number
  readonly clock?: Clock
}

/** The calls that a router's API makes to the leader. Reports and assignments have their own stream (`RouterAgent`). */
export class LeaderCalls implements LeaderApi {
  protected readonly clients: ClientPool<CoordinatorServiceClient>
  protected readonly clock: Clock
  readonly #options: LeaderCallsOptions

  constructor(options: LeaderCallsOptions) {
    this.#options = options
    this.clients = new ClientPool(options.clients.coordinator)
    this.clock = options.clock ?? systemClock
  }

  async viewServices(serviceId?: ServiceId): Promise<ClusterView> {
    const services: ServiceView[] = []
    for (;;) {
      const request = {
        serviceId: serviceId ?? '',
        pieceSize: this.#options.listingSize ?? LISTING_SIZE,
        afterServiceId: services.at(-1)?.definition.id ?? '',
      }
      const response = await this.#call('listServices', request)
      services.push(...response.services.map(toServiceView))
      const { term, leaderId, routers, moreFollows } = response
      if (!moreFollows) return { term, leaderId, services, routers }
    }
  }

  async readStatus(cursor: StatusCursor): Promise<StatusChanges> {
    return JSON.parse((await this.#call('readStatus', cursor)).json) as StatusChanges
  }

  async explainServices(serviceIds: readonly ServiceId[], token = ''): Promise<readonly ServiceDetails[]> {
    const { json } = await this.#call('explainServices', { serviceIds: [...serviceIds], token })
    return JSON.parse(json) as ServiceDetails[]
  }

  async deleteService(serviceId: ServiceId): Promise<{ readonly isDeleted: boolean }> {
    // The timeout covers the longest termination grace period (300 s), after which instances get SIGKILL.
    const DELETE_TIMEOUT_MS = 330_000
    const response = await this.#call('deleteService', { serviceId }, DELETE_TIMEOUT_MS)
    return { isDeleted: response.deleted }
  }

  async listLogs(serviceId: ServiceId, instanceId: InstanceId, path: string): Promise<readonly LogEntry[]> {
    const response = await this.#call('listLogs', { serviceId, instanceId, path })
    return JSON.parse(response.entriesJson) as LogEntry[]
  }

  readLog(serviceId: ServiceId, instanceId: InstanceId, path: string, range: LogRange): Promise<LogPiece> {
    return this.#call('readLog', { serviceId, instanceId, path, ...range })
  }

  async readOutput(query: OutputQuery): Promise<MergedOutput> {
    const response = await this.#call('readOutput', { queryJson: JSON.stringify(query) })
    return JSON.parse(response.outputJson) as MergedOutput
  }

  async probeOutput(queries: readonly OutputQuery[]): ReturnType<LeaderApi['probeOutput']> {
    return JSON.parse((await this.#call('probeOutput', { queriesJson: JSON.stringify(queries) })).json)
  }

  async signalInstance({ kind, ...signal }: InstanceSignal): Promise<{ readonly isFound: boolean }> {
    const response = await this.#call('signalInstance', { ...signal, signal: kind })
    return { isFound: response.found }
  }

  async withdrawVersion(wish: Parameters<LeaderApi['withdrawVersion']>[0]): ReturnType<LeaderApi['withdrawVersion']> {
    const { json } = await this.#retry<{ json: string }>((client, metadata, options, callback) =>
      client.withdrawVersion(wish, metadata, options, (error, response) =>
        // A leader of 0.6.0 lacks this call.
        error?.code === status.UNIMPLEMENTED ? callback(null, { json: 'null' }) : callback(error, response),
      ),
    )
    return JSON.parse(json)
  }

  async askRouters(topic: string, argument: unknown, timeoutMs: number): Promise<RouterAnswers> {
    // The leader stops waiting for routers after `timeoutMs`, and its response needs some more time to arrive.
    const ANSWER_SLACK_MS = 2_000
    const request = { topic, argumentJson: JSON.stringify(argument), timeoutMs }
    const response = await this.#call('askRouters', request, timeoutMs + ANSWER_SLACK_MS)
    return {
      answers: response.answers.map(({ routerId, answerJson }) => ({ routerId, answer: JSON.parse(answerJson) })),
      silentRouterIds: response.silentRouterIds,
    }
  }

  async readHistory(query: HistoryQuery): Promise<UsageHistory> {
    return JSON.parse((await this.#call('readHistory', { queryJson: JSON.stringify(query) })).json) as UsageHistory
  }

  async placeTask(definition: ServiceDefinition): Promise<string> {
    return (await this.#call('placeTask', { definitionJson: JSON.stringify(definition) }, TASK_CALL_MS_MAX)).place
  }

  async startTask(request: TaskRequest): Promise<string | undefined> {
    return (await this.#call('startTask', { json: JSON.stringify(request) }, TASK_CALL_MS_MAX)).waiting || undefined
  }

  async readDemand(token: string, seconds: number, user: string): Promise<RecordedDemand> {
    const response = await this.#call('readDemand', { token, seconds, user })
    return JSON.parse(response.demandJson) as RecordedDemand
  }

  async reportExternalMetrics(rows: readonly ExternalMetricsRow[]): Promise<{ readonly isUsed: boolean }> {
    const instances = rows.map(row => ({ reportJson: '', ...row }))
    return { isUsed: (await this.#call('reportExternalMetrics', { instances })).used }
  }

  async *watchInstances(signal: AbortSignal): AsyncIterable<InstancesChange> {
    const address = this.leaderAddress()
    const stream = this.clients.get(address).watchInstances({ joinsPieces: true })
    const cancel = (): void => stream.cancel()
    // Cancel the watch when the leader changes, so that the code that reads the watch restarts it with the new leader.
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

  protected leaderAddress(): string {
    const { locator } = this.#options
    return locator.leader() ?? locator.any()
  }

  #call<Name extends UnaryName>(name: Name, request: RequestOf<Name>, timeoutMs?: number): Promise<ResponseOf<Name>> {
    return this.#retry((client: UnaryClient, ...rest) => client[name](request, ...rest), timeoutMs)
  }

  /** Calls the leader, and retries with the next one if leadership has changed. All calls are safe to repeat. */
  async #retry<Response>(start: ClientCall<CoordinatorServiceClient, Response>, timeoutMs?: number): Promise<Response> {
    const { locator } = this.#options
    const giveUpAtMs = this.clock.nowMs() + LEADER_WAIT_MS
    for (;;) {
      const address = this.leaderAddress()
      try {
        return await callUnary<Response>((...rest) => start(this.clients.get(address), ...rest), timeoutMs)
      } catch (error) {
        const leftMs = giveUpAtMs - this.clock.nowMs()
        const isAway = error instanceof WaiterError && LEADER_AWAY.has(error.code)
        if (!isAway || !locator.hasOthers || leftMs <= 0) throw error
        if (this.leaderAddress() === address) await leaderChange(locator, Math.min(leftMs, LEADER_RETRY_MS))
      }
    }
  }
}
