import type { Millis } from '@waiter/base'

/** The state of one version, as input to `chooseVersion`. */
export interface VersionState {
  readonly isHealthy: boolean
  readonly isWithdrawn: boolean
}

export interface ChooseVersionInput {
  /** All versions, newest first, starting with the tokens' current version. Never empty. */
  readonly versions: readonly VersionState[]
  /** Until when a former version may serve in place of the newest. A past time disables the fallback. */
  readonly fallbackUntilMs: Millis
  /** True if the newest version that is not withdrawn is healthy, but has too few instances to take over. */
  readonly isHeldBack: boolean
  readonly nowMs: Millis
}

/** The version that currently serves, and the reason for that choice. */
export interface VersionChoice {
  /** The index of the chosen version in `versions`. */
  readonly index: number
  readonly reason: 'latest' | 'latest-withdrawn' | 'latest-not-healthy' | 'latest-held-back' | 'nothing-healthy'
  /** The time at which the choice changes if nothing else happens, or `Infinity`. */
  readonly untilMs: Millis
}

/**
 * Chooses the version that serves a request (rules F1 to F7). The newest version that is not withdrawn serves once it
 * is healthy and has enough instances. Until then, the newest healthy earlier version serves, for at most the fallback
 * period.
 */
export function chooseVersion({ versions, fallbackUntilMs, isHeldBack, nowMs }: ChooseVersionInput): VersionChoice {
  const first = versions.findIndex(version => !version.isWithdrawn)
  // Use the newest version that is not withdrawn. Normally there is one, because the oldest version is never withdrawn;
  // if there is none, use the newest of all (index 0).
  const newest = Math.max(0, first)
  const isNewestReady = versions[newest]!.isHealthy && !isHeldBack
  const always = Number.POSITIVE_INFINITY
  const named = newest === 0 ? 'latest' : 'latest-withdrawn'
  if (isNewestReady) return { index: newest, reason: named, untilMs: always }
  const former = versions.findIndex((version, index) => index > newest && version.isHealthy && !version.isWithdrawn)
  const isHealthy = versions[newest]!.isHealthy
  if (former > 0 && nowMs < fallbackUntilMs)
    return {
      index: former,
      reason: isHealthy ? 'latest-held-back' : newest === 0 ? 'latest-not-healthy' : 'latest-withdrawn',
      untilMs: fallbackUntilMs,
    }
  return { index: newest, reason: isHealthy || newest > 0 ? named : 'nothing-healthy', untilMs: always }
}
