import { MS_PER_SECOND } from '@waiter/base'
import { type Experience, type Handover, RESERVE_SECONDS, type Trouble, type UsualRoute } from '@waiter/scaling'

/** A stored trouble is ignored after this time, because it may have ended while there was no leader. */
export const TROUBLE_MS_MAX = 60_000
/** A stored reserve is ignored if its time is further in the future than the clocks of two leaders may differ. */
const AHEAD_MS_MAX = 60_000

export interface StoredHandover extends Handover {
  /** When the trouble was last seen, by the wall clock. */
  readonly writtenAt?: number
  /** When the service last had the trouble for which it has its reserve, by the wall clock. */
  readonly lostAt?: number
}

export function toStored({ reserveAgeSeconds = 0, ...handover }: Handover, wallMs: number): StoredHandover {
  return {
    ...handover,
    ...(handover.trouble && { writtenAt: wallMs }),
    ...(handover.reserve !== undefined && { lostAt: Math.round(wallMs - reserveAgeSeconds * MS_PER_SECOND) }),
  }
}

export function fromStored({ lostAt, ...handover }: StoredHandover, wallMs: number): Handover {
  if (lostAt === undefined) return handover
  return { ...handover, reserveAgeSeconds: Math.max(0, wallMs - lostAt) / MS_PER_SECOND }
}

type Unknown<Shape> = Partial<Record<keyof Shape, unknown>>

/** Parses what an earlier leader has stored about a service. It leaves out a part that is corrupt or too old. */
export function parseHandover(text: string, wallMs: number): StoredHandover | undefined {
  try {
    const record = JSON.parse(text) as Unknown<StoredHandover>
    const [level, reserve, { trouble, writtenAt }] = [readLevel(record), readReserve(record, wallMs), record]
    const calm = reserve === undefined ? level : { ...level, ...reserve }
    return isTrouble(trouble) && isAtLeast(writtenAt, wallMs - TROUBLE_MS_MAX) ? { ...calm, trouble, writtenAt } : calm
  } catch {
    return undefined
  }
}

export function readLevel(record: Unknown<Experience>): Experience | undefined {
  const { level, accepted, isUnsure, isByMemory, isOutgrown, countsStreams, countedAtMs } = record
  if (!isAtLeast(level, 1)) return isOutgrown === true ? { isOutgrown } : undefined
  if (accepted !== undefined && !isAtLeast(accepted, 1)) return undefined
  return {
    // The level becomes a number of slots, so it must be whole.
    level: Math.round(Math.min(level, accepted ?? level)),
    accepted,
    isUnsure: isUnsure === true || undefined,
    ...(isByMemory === true && { isByMemory }),
    ...(isAtLeast(countedAtMs, 0) && { countedAtMs }),
    ...(countsStreams === true && { countsStreams }),
  }
}

function readReserve({ reserve, lostAt }: Unknown<StoredHandover>, wallMs: number): StoredHandover | undefined {
  const isRecent = isAtLeast(lostAt, wallMs - RESERVE_SECONDS * MS_PER_SECOND) && lostAt <= wallMs + AHEAD_MS_MAX
  return isRecent && isAtLeast(reserve, 1) && Number.isInteger(reserve) ? { reserve, lostAt } : undefined
}

function isTrouble(value: unknown): value is Trouble {
  const { limit, isStalled, hasQueued, routes } = (value ?? {}) as Unknown<Trouble>
  const hasFlags = typeof isStalled === 'boolean' && typeof hasQueued === 'boolean'
  return hasFlags && isAtLeast(limit, 1) && Array.isArray(routes) && routes.every(isUsualRoute)
}

function isUsualRoute(value: unknown): value is UsualRoute {
  const {
    key,
    base = 0,
    variance,
    inFlight,
    throughput,
    leavesOutInstants,
    lostSeconds,
    longInFlight = 0,
  } = (value ?? {}) as Unknown<UsualRoute>
  const hasFigures = [key, variance, inFlight, throughput, lostSeconds, longInFlight].every(figure =>
    isAtLeast(figure, 0),
  )
  return hasFigures && Number.isFinite(base) && typeof leavesOutInstants === 'boolean'
}

function isAtLeast(value: unknown, least: number): value is number {
  return typeof value === 'number' && Number.isFinite(value) && value >= least
}
