import { TEXT_SCHEMA, withSchema } from '../../values/value-checks.ts'

/** How the requests of one session are recognized: by a cookie that Waiter sets, or by the value of a header. */
export type Affinity = 'cookie' | `header:${string}`

/** The prefix of the cookies that name a session's instance. They belong to Waiter and are never forwarded. */
export const SESSION_COOKIE_PREFIX = 'x-waiter-session-'

const HEADER_PREFIX = 'header:'
const HEADER_AFFINITY = /^header:[A-Za-z0-9][A-Za-z0-9_-]{0,99}$/
/** Waiter or HTTP itself changes these headers on the way, so their values cannot identify a session. */
const UNFIT_HEADER = /^(?:x-waiter-.*|x-cid|(?:set-)?cookie|connection|content-length|transfer-encoding|upgrade|via)$/
/** One slot in this many is kept for the sessions that an instance already has. */
const SLOTS_PER_RESERVED = 4

export const checkAffinity = withSchema<Affinity>(TEXT_SCHEMA, (value, name) => {
  if (value === 'cookie') return undefined
  if (typeof value !== 'string' || !HEADER_AFFINITY.test(value))
    return `${name} must be cookie, or header: and the name of a header, such as header:mcp-session-id.`
  const header = sessionHeaderOf(value as Affinity)!
  return UNFIT_HEADER.test(header) ? `${name} cannot use the header ${header}. Name another, or use cookie.` : undefined
})

/** Returns the name of the header that identifies a session, in lower case. Returns undefined for `cookie`. */
export function sessionHeaderOf(affinity: Affinity): string | undefined {
  return affinity === 'cookie' ? undefined : affinity.slice(HEADER_PREFIX.length).toLowerCase()
}

/**
 * Returns how many of these slots a new session may take. The others are reserved, because sessions whose open streams
 * hold every slot could send no further request.
 */
export function slotsForNewSessions(slots: number): number {
  return slots - Math.floor(slots / SLOTS_PER_RESERVED)
}

/** Returns the slots of which new sessions may take so many. At least one is reserved. */
export function slotsForSessions(newSessions: number): number {
  return Math.max(SLOTS_PER_RESERVED, newSessions + Math.floor(newSessions / (SLOTS_PER_RESERVED - 1)))
}

/** Returns the number of concurrent requests at which an instance is full for scaling. */
export function plannedSlotsOf(description: {
  readonly affinity?: Affinity
  readonly 'concurrency-level': number
}): number {
  const slots = description['concurrency-level']
  return description.affinity === undefined ? slots : slotsForNewSessions(slots)
}
