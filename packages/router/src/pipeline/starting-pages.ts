import type { Clock } from '@waiter/base'
import type { AccessLog } from '../access-log/access-log.ts'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import type { OwnAnswers } from '../errors/own-answers.ts'
import { isPersonsNavigation } from '../http/navigation.ts'
import { readWaitBeforeReload, renderStartingPage } from '../http/starting-page.ts'
import type { ProxiedRequestParts, WaitingRequest } from '../request/request-environment.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'

/** A navigation waits this long before it gets the page, so that a quick start shows none. */
const HOLD_MS = 2_000
/** A reload gets the page again after this time, because many proxies give up on a silent request after 30 s or 60 s. */
const RELOAD_HOLD_MS = 20_000
/** A service counts the answered request for at most this long, because the reload may go to another router. */
const RELOAD_MS = 1_000
/** A page that follows the last one within this time belongs to the same start, unless an instance has answered. */
const SAME_START_MS = 60_000

export interface StartingPagesOptions {
  readonly clock: Pick<Clock, 'nowMs' | 'schedule'>
  readonly ownAnswers: Pick<OwnAnswers, 'headersOf'>
  readonly accessLog: AccessLog | undefined
}

/** The pages that this router has shown during one start of a service. */
interface Series {
  readonly firstMs: number
  lastMs: number
  /** The service's count of answered requests at the first page. */
  readonly successful: number
}

/**
 * Answers a browser's queued request with the starting page, if its token has `starting-page` and the start is slow.
 * The page reloads at once. That request waits like any other while the browser goes on showing the page, so it ends
 * with the application's response, with the real error, or with the page again before a proxy gives up on it.
 */
export class StartingPages {
  readonly #options: StartingPagesOptions
  readonly #series = new WeakMap<ServiceRuntime, Series>()
  /** For each page of the last `RELOAD_MS` whose reload has not come, the function that stops counting its request. */
  readonly #awaited = new WeakMap<ServiceRuntime, Set<() => void>>()

  constructor(options: StartingPagesOptions) {
    this.#options = options
  }

  /** Handles a request that has begun to wait for a service of which this router has no instance. */
  add(request: WaitingRequest): void {
    const { descriptor, exchange, runtime, timeouts } = request.parts
    if (descriptor.discovery.metadata['starting-page'] !== true) return
    if (descriptor.effective['interstitial-secs'] > 0 || !isPersonsNavigation(exchange.head)) return
    const earlierMs = readWaitBeforeReload(exchange.head)
    if (earlierMs !== undefined) this.#awaited.get(runtime)?.values().next().value?.()
    const holdMs = earlierMs === undefined ? HOLD_MS : Math.min(RELOAD_HOLD_MS, timeouts.queueTimeoutMs - earlierMs)
    this.#check(request, earlierMs, Math.max(0, exchange.arrivedAtMs + holdMs - this.#options.clock.nowMs()))
  }

  /** @param earlierMs set for a reload: how long the visitor had waited before this request */
  #check(request: WaitingRequest, earlierMs: number | undefined, delayMs: number): void {
    this.#options.clock.schedule(delayMs, () => {
      // An instance may have acted on a repeated request, and the reload would send it a third time.
      if (!request.isWaiting || request.isRepeated) return
      const { runtime, exchange, timeouts } = request.parts
      const waitedMs = Math.ceil((earlierMs ?? 0) + this.#options.clock.nowMs() - exchange.arrivedAtMs)
      if (!isStarting(runtime)) this.#check(request, earlierMs, HOLD_MS)
      else if (earlierMs !== undefined && waitedMs >= timeouts.queueTimeoutMs) timeOut(request)
      else if (earlierMs !== undefined || this.#admitPage(request.parts)) this.#answer(request, waitedMs)
    })
  }

  /** Ends the first pages after the queue's time-out. Otherwise a browser that refuses cookies could reload for ever. */
  #admitPage({ runtime, timeouts }: ProxiedRequestParts): boolean {
    const nowMs = this.#options.clock.nowMs()
    const { successful } = runtime.counts
    const known = this.#series.get(runtime)
    const isSameStart = known?.successful === successful && nowMs < known.lastMs + SAME_START_MS
    const series = isSameStart ? known : { firstMs: nowMs, lastMs: nowMs, successful }
    series.lastMs = nowMs
    this.#series.set(runtime, series)
    return nowMs < series.firstMs + timeouts.queueTimeoutMs
  }

  #answer(request: WaitingRequest, waitedMs: number): void {
    const { ownAnswers, accessLog } = this.#options
    const { parts } = request
    const { runtime, cid, logPart } = parts
    if (request.leaveQueue() === undefined) return
    this.#countUntilReload(runtime)
    let { exchange } = parts
    if (accessLog !== undefined) {
      const logged = new LoggedExchange(exchange, accessLog, { cid, type: 'waiter-proxy' })
      logged.meant = { service: logPart }
      logged.identity = parts.identity
      exchange = logged
    }
    const page = renderStartingPage(exchange.head, waitedMs)
    exchange.respond({ ...page, headers: [...ownAnswers.headersOf(parts, runtime.id), ...page.headers] })
  }

  /** Without this, the leader would see a pause in the load. It would learn from that, and might stop a new instance. */
  #countUntilReload(runtime: ServiceRuntime): void {
    const awaited = this.#awaited.getOrInsertComputed(runtime, () => new Set())
    const end = (): void => {
      if (awaited.delete(end)) runtime.finish()
    }
    awaited.add(end)
    runtime.addOpenRequest()
    this.#options.clock.schedule(RELOAD_MS, end)
  }
}

/** Ends a visitor's wait as if it had been a single request. */
function timeOut(request: WaitingRequest): void {
  const { runtime } = request.parts
  if (runtime.machine.cancel(request)) request.failed({ kind: 'queue-timeout' })
  runtime.armTimer()
}

/** Returns true if the leader says that the service has no instance that has served, on any router. */
function isStarting({ summary, isRemoved }: ServiceRuntime): boolean {
  return summary?.status === 'Starting' && summary.isUnresponsive !== true && !isRemoved
}
