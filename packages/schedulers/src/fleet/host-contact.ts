import type { Millis } from '@waiter/base'

/**
 * The reachability of a host.
 *
 * - `up`: the host responds.
 * - `lost`: it has not responded for a while. Its instances may still be alive, so they are used as a last resort and
 *   are not stopped.
 * - `given-up`: it has been unreachable for so long that its instances no longer count and may be replaced. If it
 *   returns, the surplus instances are scaled down as usual.
 */
export type HostContact = 'up' | 'lost' | 'given-up'

/** The timeouts after which an unresponsive host changes state. */
export interface ContactLimits {
  /** How long a host may be silent before it is `lost`. This tolerates a process restart or a dropped connection. */
  readonly lostAfterMs: number
  /**
   * How long a host may be silent before its instances may be replaced. This must bridge a short network outage, but
   * users wait this long for the host's services.
   */
  readonly givenUpAfterMs: number
}

export const DEFAULT_CONTACT_LIMITS: ContactLimits = { lostAfterMs: 2_000, givenUpAfterMs: 10_000 }

/** Computes a host's state from the time it stopped responding. `silentSinceMs` is undefined while it is reachable. */
export function judgeContact(
  silentSinceMs: Millis | undefined,
  nowMs: Millis,
  limits: ContactLimits,
): { readonly contact: HostContact; readonly nextMs: Millis } {
  if (silentSinceMs === undefined) return { contact: 'up', nextMs: Number.POSITIVE_INFINITY }
  const lostAtMs = silentSinceMs + limits.lostAfterMs
  const givenUpAtMs = silentSinceMs + Math.max(limits.lostAfterMs, limits.givenUpAfterMs)
  if (nowMs >= givenUpAtMs) return { contact: 'given-up', nextMs: Number.POSITIVE_INFINITY }
  if (nowMs >= lostAtMs) return { contact: 'lost', nextMs: givenUpAtMs }
  return { contact: 'up', nextMs: lostAtMs }
}
