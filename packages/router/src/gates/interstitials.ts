import { encodeTarget, isReplayable, type RequestError, targetOf } from '@waiter/auth'
import { BoundedMap, type Clocks, MS_PER_SECOND } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { type Descriptor, readInterstitialQuery, wantsInterstitial } from '@waiter/services'
import type { ServiceTable } from '../services/service-table.ts'

export const INTERSTITIAL_PATH = '/waiter-interstitial'

/**
 * Limits the tracked service starts. The oldest are evicted, and their users wait for the service without seeing the
 * interstitial ("please wait") page.
 */
const SERVICES_MAX = 10_000
/**
 * A service's start is forgotten this long after its interstitial page has timed out, so the page can be shown again.
 */
const FORGET_MS = 600_000
const SEE_OTHER = 303

/** The decision for a request to a service that has an interstitial page. */
export interface InterstitialOutcome {
  /** Set if the client must first be redirected to the page. */
  readonly redirect?: RequestError
  /** The request target for the backend, if it differs from the client's. */
  readonly requestTarget?: string
}

interface Start {
  /** When the service began to start, on this router's monotonic clock. */
  readonly startedAtMs: number
  readonly timeoutMs: number
  /** The leader's timestamp from which `startedAtMs` was computed, or 0 if this router used its own. */
  readonly leaderSinceMs: number
}

/** Shows browsers an interstitial page while a service starts. */
export class Interstitials {
  readonly #table: Pick<ServiceTable, 'get' | 'announce' | 'isInformed'>
  readonly #clocks: Clocks
  /** When each service began to start. The time of the first request is used until the leader reports one. */
  readonly #starts = new BoundedMap<string, Start>(SERVICES_MAX)

  constructor(table: Pick<ServiceTable, 'get' | 'announce' | 'isInformed'>, clocks: Clocks) {
    this.#table = table
    this.#clocks = clocks
  }

  /** Decides whether to redirect a request to the interstitial page. Returns undefined if the service has none. */
  check({ head }: Exchange, descriptor: Descriptor): InterstitialOutcome | undefined {
    const interstitialSecs = descriptor.effective['interstitial-secs']
    if (interstitialSecs === 0) return undefined
    const { isBypassed, rest } = readInterstitialQuery(head.query, this.#clocks.wallMs())
    const { isOnTheFly } = descriptor
    const isShown =
      !isBypassed &&
      isReplayable(head) &&
      wantsInterstitial({ interstitialSecs, isOnTheFly, accept: head.get('accept') }) &&
      this.#isStarting(descriptor.serviceId, interstitialSecs * MS_PER_SECOND)
    if (!isShown) return rest === head.query ? {} : { requestTarget: encodeTarget(targetOf(head.path, rest)) }
    // Start the service now, so that an instance is starting by the time the interstitial page repeats the request.
    this.#table.announce(descriptor.definition, descriptor.tokens)
    const location = encodeTarget(targetOf(`${INTERSTITIAL_PATH}${head.path}`, rest))
    return {
      redirect: {
        status: SEE_OTHER,
        message: 'The service is starting',
        headers: [
          ['location', location],
          ['x-waiter-interstitial', 'true'],
        ],
      },
    }
  }

  /** Returns the interstitial state of each service that a user has waited for, for `/state`. */
  state(): { readonly isInitialized: boolean; readonly byService: Readonly<Record<string, string>> } {
    const byService = [...this.#starts.keys()].map(id => [id, this.#stateOf(id)] as const)
    return { isInitialized: this.#table.isInformed, byService: Object.fromEntries(byService) }
  }

  #stateOf(serviceId: string): string {
    if (this.#isHealthy(serviceId)) return 'healthy-instance-found'
    const { startedAtMs = 0, timeoutMs = 0 } = this.#starts.get(serviceId) ?? {}
    return this.#clocks.nowMs() > startedAtMs + timeoutMs ? 'interstitial-timeout' : 'not-realized'
  }

  #isStarting(serviceId: string, timeoutMs: number): boolean {
    if (!this.#table.isInformed) return false
    const nowMs = this.#clocks.nowMs()
    if (this.#isHealthy(serviceId)) {
      this.#starts.delete(serviceId)
      return false
    }
    const leaderSinceMs = this.#table.get(serviceId)?.summary?.startingSinceMs ?? 0
    let start = this.#starts.get(serviceId)
    if (start?.leaderSinceMs !== leaderSinceMs || nowMs > start.startedAtMs + timeoutMs + FORGET_MS) {
      const elapsedMs = leaderSinceMs === 0 ? 0 : Math.max(0, this.#clocks.wallMs() - leaderSinceMs)
      start = { startedAtMs: nowMs - elapsedMs, timeoutMs, leaderSinceMs }
      this.#starts.set(serviceId, start)
    }
    return nowMs <= start.startedAtMs + timeoutMs
  }

  /**
   * Checks whether the service has a healthy instance. It reads the leader's summary as well as local slots, because
   * other routers may hold all slots of a healthy service.
   */
  #isHealthy(serviceId: string): boolean {
    const runtime = this.#table.get(serviceId)
    return runtime !== undefined && (runtime.leases.size > 0 || (runtime.summary?.healthy ?? 0) > 0)
  }
}
