import { MINUTE_MS, MS_PER_SECOND } from '@waiter/base'

/**
 * Whether to keep or delete a service. After `keep`, the caller decides again at `untilMs` or when an input changes.
 */
export type GarbageVerdict =
  { readonly kind: 'keep'; readonly untilMs: number } | { readonly kind: 'collect'; readonly reason: string }

/** How much a service is used, summed over all routers. */
export interface ServiceUsage {
  /** Requests in flight or waiting. */
  readonly outstanding: number
  /** When a request last arrived or ended, or else when the service was added. */
  readonly lastUsedMs: number
}

export interface DecideIdleInput {
  readonly usage: ServiceUsage
  /** The value of `idle-timeout-mins`. With 0, the service is never deleted for being idle. */
  readonly idleTimeoutMins: number
  /** Set if all token references to the service are outdated, so that it is kept only as a fallback. */
  readonly stale?: {
    /** When the last reference was superseded. */
    readonly sinceMs: number
    /** The largest sum of `fallback-period-secs` and `stale-timeout-mins` among the service's references. */
    readonly keepMs: number
    /**
     * The extra time for requests that still run after `keepMs`. Without a limit, a WebSocket would keep the service
     * forever.
     */
    readonly drainMs: number
  }
  readonly nowMs: number
}

/** Decides whether a service has been unused for long enough to be deleted (rules G1 to G5). */
export function decideIdle(input: DecideIdleInput): GarbageVerdict {
  const { usage, idleTimeoutMins, stale, nowMs } = input
  if (usage.outstanding > 0) {
    if (stale === undefined) return { kind: 'keep', untilMs: Number.POSITIVE_INFINITY }
    return verdict(
      stale.sinceMs + stale.keepMs + stale.drainMs,
      nowMs,
      'A newer version has replaced it, and what still ran there has had its time.',
    )
  }
  const idleAtMs = idleTimeoutMins === 0 ? Number.POSITIVE_INFINITY : usage.lastUsedMs + idleTimeoutMins * MINUTE_MS
  if (stale !== undefined && stale.sinceMs + stale.keepMs <= idleAtMs)
    return verdict(
      stale.sinceMs + stale.keepMs,
      nowMs,
      'A newer version has replaced it, and its fallback time is over.',
    )
  return verdict(idleAtMs, nowMs, `No request for ${idleTimeoutMins} ${idleTimeoutMins === 1 ? 'minute' : 'minutes'}.`)
}

/** The thresholds at which a service counts as broken. */
export interface BrokenServiceConfig {
  readonly timeoutMins: number
  /** Failures must have been seen on this many hosts. */
  readonly minHosts: number
}

/**
 * The default thresholds for deleting a broken service. Failures on one host are enough, because otherwise services on
 * a single machine would restart forever.
 */
export const DEFAULT_BROKEN_SERVICE: BrokenServiceConfig = { timeoutMins: 30, minHosts: 1 }

export interface DecideBrokenInput {
  readonly healthy: number
  /** The highest number of distinct hosts with failed instances since the service was last healthy. */
  readonly failedHosts: number
  /** Since when `healthy` has been 0 and `failedHosts` unchanged. Another failure on a known host does not reset it. */
  readonly unchangedSinceMs: number
  readonly gracePeriodSecs: number
  readonly config: BrokenServiceConfig
  readonly nowMs: number
}

/** Decides whether to delete a service that keeps failing to become healthy (rules G6, G7). */
export function decideBroken(input: DecideBrokenInput): GarbageVerdict {
  const { config } = input
  const isBroken = input.healthy === 0 && input.failedHosts > 0 && input.failedHosts >= config.minHosts
  if (!isBroken) return { kind: 'keep', untilMs: Number.POSITIVE_INFINITY }
  const giveUpMs = input.unchangedSinceMs + input.gracePeriodSecs * MS_PER_SECOND + config.timeoutMins * MINUTE_MS
  return verdict(
    giveUpMs,
    input.nowMs,
    `No healthy instance, only failed ones, for more than ${config.timeoutMins} minutes.`,
  )
}

function verdict(collectAtMs: number, nowMs: number, reason: string): GarbageVerdict {
  return nowMs >= collectAtMs ? { kind: 'collect', reason } : { kind: 'keep', untilMs: collectAtMs }
}
