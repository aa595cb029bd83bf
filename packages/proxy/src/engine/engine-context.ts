import type { Logger, Writable } from '@waiter/base'
import type { Exchange } from '../contract/exchange.ts'
import type { Greet } from '../contract/greeting.ts'
import type { ProxyLimits } from '../contract/limits.ts'
import type { CompiledPolicy } from '../h1/compiled-policy.ts'
import { type HeadLimits, HeadScanner } from '../h1/head-scanner.ts'
import { ResponseHead } from '../h1/response-head.ts'
import { DEFAULT_HTTP2_LIMITS, type Http2Clock, type Http2Limits, TurnScheduler } from '../h2/index.ts'
import type { ProxyStats, Refusal, RenderError } from '../proxy-server.ts'
import { BulkBuffers } from '../sockets/bulk-buffers.ts'
import type { UpstreamTls } from '../sockets/upstream-socket.ts'
import type { Clock } from '../time/clock.ts'
import { type TimerWheel, WheelTimer } from '../time/timer-wheel.ts'
import type { Http2UpstreamPool } from '../upstream/http2-pool.ts'
import type { UpstreamPool } from '../upstream/upstream-pool.ts'
import { Chores } from './chores.ts'
import type { ClientRoom } from './client-room.ts'
import type { Shares } from './shares.ts'
import { WaitingBudget } from './waiting-budget.ts'

/** The maximum size of one read. */
const READ_BUFFER_BYTES = 64 * 1024
/** Reading ahead is optional, so it leaves the rest of the memory to requests that would otherwise be refused. */
const READ_AHEAD_PART = 1 / 2
const DATE_REFRESH_MS = 500
/**
 * The maximum number of pooled head parsers of each kind. A connection borrows one only while it needs it, so most
 * messages use the same one, which stays in the CPU's caches.
 */
const SPARE_PARSERS_MAX = 256

/** The number of pseudo-header fields in a request: `:method`, `:scheme`, `:authority` and `:path`. */
const PSEUDO_FIELDS_MAX = 4

/** The mutable state that all connections of one server share, including the counters and the drain flag. */
export class EngineContext {
  readonly limits: ProxyLimits
  /** The limits for response heads. */
  readonly responseHeadLimits: HeadLimits
  readonly policy: CompiledPolicy
  readonly clock: Clock
  readonly wheel: TimerWheel
  readonly log: Logger
  readonly renderError: RenderError
  readonly onExchange: (exchange: Exchange) => void
  readonly greet: Greet | undefined
  readonly onRefusal: ((refusal: Refusal) => void) | undefined
  readonly onStreamLimit: ((remoteAddress: string) => void) | undefined
  readonly waitingBudget: WaitingBudget
  pool!: UpstreamPool
  /** The pool of TLS connections to backends. */
  securePool!: UpstreamPool
  http2Pool!: Http2UpstreamPool
  clientRoom!: ClientRoom
  shares!: Shares
  readonly upstreamTls: UpstreamTls
  /** Lets each HTTP/2 connection send its output of one event loop turn in one write. */
  readonly turns: TurnScheduler = new TurnScheduler()
  readonly chores: Chores = new Chores(this.turns)
  readonly http2Clock: Http2Clock
  readonly http2ClientLimits: Http2Limits
  readonly http2UpstreamLimits: Http2Limits
  /** The read buffer of all sockets. Code that keeps bytes after the read callback must copy them. */
  readonly readBuffer: Buffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES)
  /** Buffers for connections that stream long bodies. */
  readonly bulkBuffers: BulkBuffers = new BulkBuffers()
  /**
   * Whether client sockets, like backend sockets, can read straight into the shared `readBuffer`. `supportsStaticReads`
   * tests this at startup.
   */
  hasStaticReads = false
  isDraining = false
  /** If set, every HTTP/1 connection is closed after its current response. */
  refusesKeepAlive = false
  activeExchanges = 0
  readonly counts: Writable<
    Pick<
      ProxyStats,
      | 'requestsTotal'
      | 'refusedTotal'
      | 'upstreamConnectsTotal'
      | 'upstreamReusedTotal'
      | 'staleRetriesTotal'
      | 'droppedConnectionsTotal'
      | 'streamLimitReachedTotal'
    >
  > = {
    requestsTotal: 0,
    refusedTotal: 0,
    upstreamConnectsTotal: 0,
    upstreamReusedTotal: 0,
    staleRetriesTotal: 0,
    droppedConnectionsTotal: 0,
    streamLimitReachedTotal: 0,
  }
  readonly #spareScanners: HeadScanner[] = []
  readonly #spareResponseHeads: ResponseHead[] = []
  #date = ''
  #dateAtMs = Number.NEGATIVE_INFINITY

  constructor(options: {
    limits: ProxyLimits
    policy: CompiledPolicy
    clock: Clock
    wheel: TimerWheel
    log: Logger
    renderError: RenderError
    onExchange: (exchange: Exchange) => void
    upstreamTls: UpstreamTls
    http2Limits: Partial<Http2Limits>
    greet?: Greet | undefined
    onRefusal?: ((refusal: Refusal) => void) | undefined
    onStreamLimit?: ((remoteAddress: string) => void) | undefined
  }) {
    const { limits, wheel, clock, http2Limits } = options
    this.limits = limits
    this.responseHeadLimits = { ...limits, headFieldsMax: limits.responseFieldsMax }
    this.upstreamTls = options.upstreamTls
    this.http2Clock = { nowMs: () => clock.nowMs(), createTimer: onTimeout => new WheelTimer(wheel, onTimeout) }
    this.http2ClientLimits = { ...clientLimits(limits), ...http2Limits }
    this.http2UpstreamLimits = { ...upstreamLimits(limits), ...http2Limits }
    this.policy = options.policy
    this.clock = options.clock
    this.wheel = options.wheel
    this.log = options.log
    this.renderError = options.renderError
    this.onExchange = options.onExchange
    this.greet = options.greet
    this.onRefusal = options.onRefusal
    this.onStreamLimit = options.onStreamLimit
    this.waitingBudget = new WaitingBudget(limits.waitingBodiesBytesMax * READ_AHEAD_PART, bytes =>
      this.shares.noteGrowth('memory', bytes),
    )
  }

  /** Takes a request scanner from the pool, or creates one. */
  takeScanner(): HeadScanner {
    const spare = this.#spareScanners.pop()
    if (spare === undefined) return new HeadScanner('request', this.limits, this.policy.requestTable)
    spare.reset()
    return spare
  }

  returnScanner(scanner: HeadScanner): void {
    if (this.#spareScanners.length < SPARE_PARSERS_MAX) this.#spareScanners.push(scanner)
  }

  /** Takes a response head from the pool, or creates one. */
  takeResponseHead(): ResponseHead {
    const spare = this.#spareResponseHeads.pop()
    if (spare === undefined) return new ResponseHead(this.responseHeadLimits, this.policy.responseTable)
    spare.reset()
    return spare
  }

  returnResponseHead(head: ResponseHead): void {
    if (this.#spareResponseHeads.length < SPARE_PARSERS_MAX) this.#spareResponseHeads.push(head)
  }

  /** Returns the Date value for the proxy's own responses. It is recomputed at most twice a second. */
  httpDate(): string {
    const nowMs = this.clock.nowMs()
    if (nowMs - this.#dateAtMs >= DATE_REFRESH_MS) {
      this.#date = new Date().toUTCString()
      this.#dateAtMs = nowMs
    }
    return this.#date
  }
}

/** Derives the HTTP/2 limits of all connections from their HTTP/1.1 equivalents. */
function commonLimits(limits: ProxyLimits): Http2Limits {
  return {
    ...DEFAULT_HTTP2_LIMITS,
    headerListBytesMax: limits.headBytesMax,
    headerFieldsMax: limits.headFieldsMax + PSEUDO_FIELDS_MAX,
    targetBytesMax: limits.targetBytesMax,
    headTimeoutMs: limits.headTimeoutMs,
    idleTimeoutMs: limits.clientIdleTimeoutMs,
    lingerTimeoutMs: limits.lingerTimeoutMs,
    interimResponsesMax: limits.interimResponsesMax,
  }
}

/** The limits on resets grow with the number of streams, because all streams may reach their deadline at once. */
function clientLimits(limits: ProxyLimits): Http2Limits {
  const { concurrentStreamsMax, resetsBurst, resetsPerSecond, unsentControlFramesMax } = DEFAULT_HTTP2_LIMITS
  const factor = Math.max(1, limits.clientStreamsMax / concurrentStreamsMax)
  return {
    ...commonLimits(limits),
    concurrentStreamsMax: limits.clientStreamsMax,
    resetsBurst: resetsBurst * factor,
    resetsPerSecond: resetsPerSecond * factor,
    unsentControlFramesMax: unsentControlFramesMax * factor,
  }
}

function upstreamLimits(limits: ProxyLimits): Http2Limits {
  return {
    ...commonLimits(limits),
    headerFieldsMax: limits.responseFieldsMax + PSEUDO_FIELDS_MAX,
    idleTimeoutMs: limits.upstreamHttp2IdleTimeoutMs,
  }
}
