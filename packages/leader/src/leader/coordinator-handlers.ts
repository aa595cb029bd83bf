import type { ServerDuplexStream, ServerUnaryCall, ServerWritableStream, sendUnaryData } from '@grpc/grpc-js'
import { BoundedMap, type Logger, WaiterError } from '@waiter/base'
import {
  createUnaryAnswer,
  fillPiece,
  fromInstancesChange,
  fromServiceView,
  type InstanceSignal,
  outdatedNode,
  parseDefinition,
  parseSourceTokens,
  TurnLimit,
  toReference,
  toServiceError,
  toSuccession,
} from '@waiter/protocol'
import type {
  AttachRequest,
  AttachResponse,
  CoordinatorServiceServer,
  ListServicesRequest,
  ListServicesResponse,
  ServiceNeeded,
  ServiceView,
  SignalInstanceRequest,
  WatchInstancesRequest,
  WatchInstancesResponse,
} from '@waiter/protocol/messages'
import type { RouterSession } from '../state/router-session.ts'
import type { Leader } from './leader.ts'
import { toSessionStream } from './session-stream.ts'

/**
 * Creates the gRPC handlers through which routers call the leader.
 *
 * @param current returns the leader if this node leads, and throws `WTR_NOT_LEADER` otherwise
 */
export function createCoordinatorHandlers(current: () => Leader, log: Logger): CoordinatorServiceServer {
  const answer = createUnaryAnswer(error => {
    // A starting router may call a node that has been elected, but does not lead yet.
    const level = (error as { code?: unknown }).code === 'WTR_NOT_LEADER' ? 'debug' : 'warn'
    log[level]({ err: error }, 'the leader could not serve a call from a router')
  })
  const unary =
    <Request, Response>(work: (request: Request) => Promise<Response>) =>
    (call: ServerUnaryCall<Request, Response>, callback: sendUnaryData<Response>): void =>
      answer(callback, () => work(call.request))
  const needs = new TurnLimit(NEEDS_PER_TURN_FIRST)
  return {
    attach: call => serveRouter(current, call, needs, log),
    listServices: unary(async request => listServices(current(), request)),
    readStatus: unary(async request => ({ json: (await current().completeStatus()).read(request) })),
    explainServices: unary(async ({ serviceIds, token }) => ({
      json: JSON.stringify((await current().completeStatus()).explain(serviceIds, token)),
    })),
    deleteService: unary(async ({ serviceId }) => ({ deleted: await current().delete(serviceId) })),
    listLogs: unary(async ({ serviceId, instanceId, path }) => ({
      entriesJson: JSON.stringify(await current().instances.logs(serviceId, instanceId, path)),
    })),
    readLog: unary(async ({ serviceId, instanceId, path, offset, length }) => {
      return await current().instances.readLog(serviceId, instanceId, path, { offset, length })
    }),
    readOutput: unary(async ({ queryJson }) => ({
      outputJson: JSON.stringify(await current().instances.readOutput(JSON.parse(queryJson))),
    })),
    probeOutput: unary(async ({ queriesJson }) => ({
      json: JSON.stringify(await current().instances.probeOutput(JSON.parse(queriesJson))),
    })),
    signalInstance: unary(async request => ({ found: current().instances.signal(toSignal(request)) })),
    withdrawVersion: unary(async request => ({
      json: JSON.stringify({ refusal: current().withdrawVersion(request) }),
    })),
    askRouters: unary(async ({ timeoutMs, ...question }) => {
      const { answers, silentRouterIds } = await current().askRouters(question, timeoutMs)
      return { answers: [...answers], silentRouterIds: [...silentRouterIds] }
    }),
    readDemand: unary(async ({ token, seconds, user }) => ({
      demandJson: JSON.stringify(await current().readDemand(token, seconds, user)),
    })),
    placeTask: unary(async ({ definitionJson }) => ({
      place: await current().tasks.place(JSON.parse(definitionJson)),
    })),
    startTask: unary(async ({ json }) => ({ waiting: (await current().tasks.start(JSON.parse(json))) ?? '' })),
    readHistory: unary(async ({ queryJson }) => ({
      json: JSON.stringify(await current().readHistory(JSON.parse(queryJson))),
    })),
    reportExternalMetrics: unary(async ({ instances }) => ({ used: current().reportExternalMetrics(instances) })),
    watchInstances: call => serveWatch(current, call, log),
  }
}

function listServices(leader: Leader, request: ListServicesRequest): ListServicesResponse {
  const { serviceId, pieceSize, afterServiceId } = request
  if (serviceId !== '') {
    const view = leader.view(serviceId)
    return { ...view, services: view.services.map(fromServiceView), routers: [...view.routers], moreFollows: false }
  }
  const wanted = leader.serviceIds.filter(id => id > afterServiceId).sort()
  const view = (id: string): ServiceView => fromServiceView(leader.viewService(id))
  const sizeOf = (service: ServiceView): number => service.definitionJson.length + service.instancesJson.length
  const services = [...fillPiece(wanted, view, sizeOf, pieceSize)]
  const { term, leaderId, routers } = leader.viewLeader()
  return { term, leaderId, services, routers: [...routers], moreFollows: services.length < wanted.length }
}

const SIGNALS: ReadonlySet<string> = new Set<InstanceSignal['kind']>(['expire', 'soft-kill', 'force-kill'])

function toSignal({ signal, ...instance }: SignalInstanceRequest): InstanceSignal {
  if (!SIGNALS.has(signal))
    throw new WaiterError(`no such signal: ${signal}`, { code: 'WTR_NO_SUCH_SIGNAL', status: 400 })
  return { ...instance, kind: signal as InstanceSignal['kind'] }
}

function serveWatch(
  current: () => Leader,
  call: ServerWritableStream<WatchInstancesRequest, WatchInstancesResponse>,
  log: Logger,
): void {
  try {
    const end = current().watchInstances({
      write: (change, moreFollows) => call.write({ ...fromInstancesChange(change), moreFollows }),
      onDrain: callback => void call.once('drain', callback),
      end: () => call.end(),
    })
    call.on('cancelled', end)
    call.on('error', end)
    call.on('close', end)
  } catch (error) {
    log.warn({ err: error }, 'refused a request to watch instances; closing its stream')
    call.emit('error', toServiceError(error))
  }
}

/**
 * How many start requests the leader reads per event loop iteration when a burst begins. Adding a service takes a few
 * milliseconds, so this limit lets the first services start and serve before the last request has been read.
 */
const NEEDS_PER_TURN_FIRST = 1

function takeNeed(leader: Leader, session: RouterSession, need: ServiceNeeded): void {
  const definition = leader.definitionOf(need.serviceId) ?? parseDefinition(need.definitionJson)
  leader.need(definition, parseSourceTokens(need.sourceTokensJson), session)
}

const REFUSED_ROUTERS_MAX = 1_000
/** A refused router tries again and again, and is logged once. */
const refusedRouters = new BoundedMap<string, true>(REFUSED_ROUTERS_MAX)

function refuseRouter(call: ServerDuplexStream<AttachRequest, AttachResponse>, routerId: string, log: Logger): void {
  const error = outdatedNode({ name: `the router ${routerId}` })
  if (!refusedRouters.has(routerId)) log.error({ routerId }, error.message)
  refusedRouters.set(routerId, true)
  call.emit('error', toServiceError(error))
}

/**
 * Serves one router's gRPC stream. The router first identifies itself in a `hello` message, then sends load reports,
 * requests to start services, and acknowledgements of its assignments.
 */
function serveRouter(
  current: () => Leader,
  call: ServerDuplexStream<AttachRequest, AttachResponse>,
  needs: TurnLimit,
  log: Logger,
): void {
  let leader: Leader | undefined
  let session: RouterSession | undefined
  const leave = (): void => {
    if (session !== undefined) leader?.detach(session)
    session = undefined
  }
  const receive = ({ message }: AttachRequest): void => {
    if (message?.$case === 'hello') {
      // Routers set this field since 0.6.0.
      if (!message.value.obeysPermits) {
        refuseRouter(call, message.value.routerId, log)
        return
      }
      leader = current()
      session = leader.attach(message.value, toSessionStream(call))
      return
    }
    // The router has reconnected or exited, so messages still in flight on this stream are stale.
    if (session?.isClosed) return
    // A later release may send message types that this one does not know.
    if (message === undefined) return
    if (leader === undefined || session === undefined) {
      log.warn({ message: message.$case }, 'a router stream did not begin with a hello message; closing it')
      call.end()
      return
    }
    switch (message.$case) {
      case 'report':
        leader.report(session, message.value.services, message.value.isComplete)
        return
      case 'needed':
        needs.count(call)
        takeNeed(leader, session, message.value)
        return
      case 'needBatch':
        needs.count(call)
        for (const need of message.value.needs) takeNeed(leader, session, need)
        return
      case 'referenced':
        leader.reference(message.value.references.map(toReference))
        return
      case 'succession':
        leader.succeed(toSuccession(message.value), session)
        return
      case 'follow':
        leader.follow(session, message.value.serviceIds)
        return
      case 'draining':
        leader.setDraining(session, !message.value.isOver)
        return
      case 'ended':
        leader.routerEnded(message.value.routerId)
        return
      case 'ack':
        leader.acknowledge(session, message.value.version, message.value.services)
        return
      case 'sessions':
        leader.takeSessions(session, message.value)
        return
      case 'answer':
        leader.answered(session, message.value.questionId, message.value.answerJson)
    }
  }
  call.on('data', (request: AttachRequest) => {
    try {
      receive(request)
    } catch (error) {
      if (error instanceof WaiterError && error.retryable) {
        call.emit('error', toServiceError(error))
        return
      }
      // The router may run another release. A bad message closes its stream and must not crash the leader.
      log.error(
        { err: error, routerId: session?.routerId },
        'could not handle a message from a router; closing its stream',
      )
      leave()
      call.end()
    }
  })
  call.on('end', () => {
    leave()
    call.end()
  })
  call.on('cancelled', leave)
  call.on('error', leave)
}
