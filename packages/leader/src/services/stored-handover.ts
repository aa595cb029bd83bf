import type { Handover, Trouble, UsualRoute } from '@waiter/scaling'

/** A stored trouble is ignored after this time, because it may have ended while there was no leader. */
export const TROUBLE_MS_MAX = 60_000

export interface StoredHandover extends Handover {
  /** When the trouble was last seen, by the wall clock. */
  readonly writtenAt?: number
}

type Unknown<Shape> = Partial<Record<keyof Shape, unknown>>

/** Parses what an earlier leader has stored about a service. It leaves out a part that is corrupt or too old. */
export function parseHandover(text: string, wallMs: number): StoredHandover | undefined {
  try {
    const record = JSON.parse(text) as Unknown<StoredHandover>
    const [level, { trouble, writtenAt }] = [readLevel(record), record]
    return isTrouble(trouble) && isAtLeast(writtenAt, wallMs - TROUBLE_MS_MAX)
      ? { ...level, trouble, writtenAt }
      : level
  } catch {
    return undefined
  }
}

function readLevel({ level, accepted, isUnsure }: Unknown<Handover>): Handover | undefined {
  if (!isAtLeast(level, 1)) return undefined
  if (accepted !== undefined && !isAtLeast(accepted, 1)) return undefined
  // The level becomes a number of slots, so it must be whole.
  return { level: Math.round(Math.min(level, accepted ?? level)), accepted, isUnsure: isUnsure === true || undefined }
}

function isTrouble(value: unknown): value is Trouble {
  const { limit, isStalled, hasQueued, routes } = (value ?? {}) as Unknown<Trouble>
  const hasFlags = typeof isStalled === 'boolean' && typeof hasQueued === 'boolean'
  return hasFlags && isAtLeast(limit, 1) && Array.isArray(routes) && routes.every(isUsualRoute)
}

function isUsualRoute(value: unknown): value is UsualRoute {
  const { key, base = 0, variance, inFlight, throughput, leavesOutInstants } = (value ?? {}) as Unknown<UsualRoute>
  const hasFigures = [key, variance, inFlight, throughput].every(figure => isAtLeast(figure, 0))
  return hasFigures && Number.isFinite(base) && typeof leavesOutInstants === 'boolean'
}

function isAtLeast(value: unknown, least: number): value is number {
  return typeof value === 'number' && Number.isFinite(value) && value >= least
}
