import type { ServerUnaryCall, ServerWritableStream, sendUnaryData } from '@grpc/grpc-js'
import { type Logger, type Term, WaiterError } from '@waiter/base'
import { repeatOnBeat } from '@waiter/base/node'
import { createUnaryAnswer, PIECE_SIZE, serveStream } from '@waiter/protocol'
import type {
  HostOrder,
  HostSchedulerServiceServer,
  WatchHostRequest,
  WatchHostResponse,
} from '@waiter/protocol/messages'
import type { Fence, HostCapacity, Scheduler, SchedulerEvent } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { formatEvent } from './event-json.ts'

/**
 * The interval of the heartbeats that a host sends on the leader's event stream. If the leader misses a few, it
 * connects to another control process of that host.
 */
const SIGN_OF_LIFE_EVERY_MS = 500
/** The same in a cluster whose hosts run no instances. There, a host that is wrongly taken for silent affects none. */
const UNUSED_SIGN_OF_LIFE_EVERY_MS = 1_000

/** A host's scheduler, as the control process that runs it (the keeper) exposes it to the leader. */
export interface KeptHost {
  readonly capacity: HostCapacity
  readonly scheduler: Scheduler
  /** Whether the host is currently draining. */
  readonly drains: () => boolean
}

/** Provides a control process with the scheduler of its host. */
export interface HostSchedulerProvider {
  /**
   * Makes this process run the host's scheduler for the leader of this term, taking it over from any other control
   * process of the host.
   *
   * @throws WaiterError `WTR_FENCED` if a leader with a higher term has already used the scheduler
   */
  take(fence: Fence): Promise<KeptHost>
  /**
   * Returns the host's scheduler.
   *
   * @throws WaiterError when this process does not currently run it ({@link notHostKeeper})
   */
  current(): KeptHost
}

/** Creates the error for a call to a process that does not currently run the host's scheduler. */
export function notHostKeeper(hostId: string): WaiterError {
  return new WaiterError(`this process does not keep the scheduler of the host ${hostId}; another one of it may`, {
    code: 'WTR_NOT_HOST_KEEPER',
    status: 503,
    retryable: true,
  })
}

/**
 * Serves this host's scheduler to the leader. The process that the leader watches runs it. If that process dies or
 * hangs, the leader fails over to another process of the host.
 *
 * @param hostId calls for any other host are rejected, because addresses can be reused
 * @param runsInstances false if all platforms of the cluster are remote ones
 */
export function createHostSchedulerHandlers(
  hostId: string,
  provider: HostSchedulerProvider,
  log: Logger,
  runsInstances = true,
): HostSchedulerServiceServer {
  const signEveryMs = runsInstances ? SIGN_OF_LIFE_EVERY_MS : UNUSED_SIGN_OF_LIFE_EVERY_MS
  const answer = createUnaryAnswer(err => log.warn({ err }, 'a scheduler call from the leader failed'))
  const fenceOf = (order: HostOrder | undefined): Fence => {
    if (order === undefined || order.hostId !== hostId) throw notHostKeeper(order?.hostId ?? '')
    return { term: order.term }
  }
  /**
   * Creates a unary gRPC handler. It only passes the leader's term on, because the scheduler itself checks the term of
   * every call that changes state (all except log reads).
   */
  const unary =
    <Request extends { order: HostOrder | undefined }, Response>(
      work: (scheduler: Scheduler, request: Request, fence: Fence) => Promise<Response>,
    ) =>
    (call: ServerUnaryCall<Request, Response>, callback: sendUnaryData<Response>): void =>
      answer(callback, async () => {
        const fence = fenceOf(call.request.order)
        return await work(provider.current().scheduler, call.request, fence)
      })
  const watchers = new Watchers()
  return {
    watchHost: (call: ServerWritableStream<WatchHostRequest, WatchHostResponse>) =>
      void serveStream(call, async function* (signal) {
        const fence = fenceOf(call.request.order)
        const host = await provider.take(fence)
        using watcher = watchers.admit(fence)
        yield* watchHost(host, call, AbortSignal.any([signal, watcher.signal]), signEveryMs)
      }),
    createHosted: unary(async (scheduler, { definitionJson, count }, fence) => {
      await scheduler.create(parseDefinition(definitionJson), count, fence)
      return {}
    }),
    prefetchHosted: unary(async (scheduler, { definitionJson }) => {
      await scheduler.prefetch?.(parseDefinition(definitionJson))
      return {}
    }),
    scaleHosted: unary(async (scheduler, { serviceId, to }, fence) => {
      await scheduler.scale(serviceId, to, fence)
      return {}
    }),
    lowerHosted: unary(async (scheduler, { serviceId, to }, fence) => ({
      isLowered: (await scheduler.lower?.(serviceId, to, fence)) ?? false,
    })),
    killHosted: unary(async (scheduler, { serviceId, instanceId, graceMs, reason }, fence) => {
      const { kind } = await scheduler.kill({ serviceId, instanceId, graceMs, reason }, fence)
      return { isKilled: kind === 'killed' }
    }),
    deleteHosted: unary(async (scheduler, { serviceId, reason }, fence) => {
      await scheduler.delete(serviceId, fence, reason || undefined)
      return {}
    }),
    updateHosted: unary(async (scheduler, { definitionJson }, fence) => {
      await scheduler.update(parseDefinition(definitionJson), fence)
      return {}
    }),
    setHostedStandby: unary(async (scheduler, { serviceId, instanceId, noteJson }, fence) => ({
      isAccepted: (await scheduler.setStandby?.({ serviceId, instanceId }, JSON.parse(noteJson), fence)) ?? false,
    })),
    noteHostedUse: unary(async (scheduler, { serviceIds, busy }) => {
      for (const id of serviceIds) scheduler.noteUse?.(id)
      for (const { forMs, ...instance } of busy) scheduler.noteBusy?.(instance, forMs)
      return {}
    }),
    takeHostedUsage: unary(async scheduler => ({ services: [...((await scheduler.takeUsage?.()) ?? [])] })),
    listHostedLogs: unary(async (scheduler, { serviceId, instanceId, path }) => ({
      entriesJson: JSON.stringify(await scheduler.logs({ serviceId, instanceId }, path)),
    })),
    readHostedOutput: unary(async (scheduler, { queryJson }) => ({
      answersJson: JSON.stringify((await scheduler.readOutput?.(JSON.parse(queryJson))) ?? []),
    })),
    readHostedLog: unary(async (scheduler, { serviceId, instanceId, path, offset, length }) => {
      const { content, size } = await scheduler.readLog({ serviceId, instanceId }, path, { offset, length })
      return { content, size }
    }),
  }
}

/**
 * Tracks the leaders that watch this host. A deposed leader gets no more events once its successor starts watching, so
 * only the successor knows about instances that start after that.
 */
class Watchers {
  readonly #terms = new Map<AbortController, Term>()
  #highest: Term = 0

  admit({ term }: Fence): Disposable & { readonly signal: AbortSignal } {
    const own = new AbortController()
    this.#terms.set(own, term)
    this.#highest = Math.max(this.#highest, term)
    for (const [ending, ofTerm] of this.#terms) if (ofTerm < this.#highest) ending.abort()
    return { signal: own.signal, [Symbol.dispose]: () => this.#terms.delete(own) }
  }
}

/**
 * Encodes a scheduler event for the leader. An event that lists all services of the host can be large, so it is split
 * into pieces.
 */
function* renderEvent(event: SchedulerEvent): Iterable<WatchHostResponse> {
  const json = formatEvent(event)
  if (json.length <= PIECE_SIZE) {
    yield { news: { $case: 'eventJson', value: json } }
    return
  }
  const bytes = Buffer.from(json)
  for (let at = 0; at < bytes.length; at += PIECE_SIZE) {
    const end = at + PIECE_SIZE
    const value = { json: bytes.subarray(at, end), moreFollows: end < bytes.length }
    yield { news: { $case: 'eventPiece', value } }
  }
}

async function* watchHost(
  { capacity, scheduler, drains }: KeptHost,
  call: ServerWritableStream<WatchHostRequest, WatchHostResponse>,
  signal: AbortSignal,
  signEveryMs: number,
): AsyncIterable<WatchHostResponse> {
  const signOfLife = (): WatchHostResponse => ({ news: { $case: 'signOfLife', value: { drains: drains() } } })
  yield { news: { $case: 'capacity', value: capacity } }
  yield signOfLife()
  const cancelSigns = repeatOnBeat(signEveryMs, () => {
    if (!call.writableNeedDrain && !signal.aborted) call.write(signOfLife())
  })
  try {
    for await (const event of scheduler.watch(signal)) yield* renderEvent(event)
  } finally {
    cancelSigns()
  }
}

function parseDefinition(json: string): ServiceDefinition {
  try {
    return JSON.parse(json) as ServiceDefinition
  } catch (error) {
    throw new WaiterError('the leader speaks a newer protocol: upgrade this node', {
      code: 'WTR_PROTOCOL',
      cause: error,
    })
  }
}
