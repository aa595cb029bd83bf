import type { Http2Limits } from './limits.ts'
import { TokenBucket } from './token-bucket.ts'

/** The kinds of frame that cost a peer almost nothing to send. Each has a rate limit. */
export type FloodKind = 'reset' | 'settings' | 'ping' | 'empty-data' | 'window-update' | 'ignored'

const LIMITS: Readonly<Record<FloodKind, readonly [burst: keyof Http2Limits, perSecond: keyof Http2Limits]>> = {
  reset: ['resetsBurst', 'resetsPerSecond'],
  settings: ['settingsBurst', 'settingsPerSecond'],
  ping: ['pingsBurst', 'pingsPerSecond'],
  'empty-data': ['emptyDataBurst', 'emptyDataPerSecond'],
  'window-update': ['windowUpdatesBurst', 'windowUpdatesPerSecond'],
  ignored: ['ignoredFramesBurst', 'ignoredFramesPerSecond'],
}

/** The rate limits of one connection. They are created on demand, because most peers never need them. */
export class FloodGuard {
  readonly #limits: Http2Limits
  readonly #nowMs: () => number
  readonly #buckets = new Map<FloodKind, TokenBucket>()

  constructor(limits: Http2Limits, nowMs: () => number) {
    this.#limits = limits
    this.#nowMs = nowMs
  }

  /** Returns false if the peer has exceeded the rate limit, which calls for ENHANCE_YOUR_CALM. */
  allows(kind: FloodKind): boolean {
    let bucket = this.#buckets.get(kind)
    if (bucket === undefined) {
      const [burst, perSecond] = LIMITS[kind]
      bucket = new TokenBucket(this.#limits[burst], this.#limits[perSecond])
      this.#buckets.set(kind, bucket)
    }
    return bucket.take(this.#nowMs())
  }
}
