import { hostLengthOf } from './field-values.ts'

/** The size of the cache, a power of two. Hosts with the same hash evict each other. */
const ENTRIES = 256
/** The longest DNS name with a port. Longer values are parsed every time. */
const CACHED_CHARS_MAX = 260

/** A valid Host field. */
export interface ParsedHost {
  /** The value exactly as the client sent it. */
  readonly authority: string
  /** The host in lower case, without the port. */
  readonly host: string
}

const cache: ParsedHost[] = Array.from({ length: ENTRIES }, () => ({ authority: '', host: '' }))

/**
 * Parses the Host field at `start` to `end` of a head; null when it is invalid.
 *
 * Requests for the same host get the same strings. V8 has their hashes already and compares them by address, which makes
 * every later look-up by host cheaper.
 */
export function parseHost(text: string, start: number, end: number): ParsedHost | null {
  if (end === start || end - start > CACHED_CHARS_MAX) return parse(text.slice(start, end))
  let index = 0
  for (let at = start; at < end; at++) index = (index * 31 + text.charCodeAt(at)) & (ENTRIES - 1)
  const cached = cache[index]!
  if (cached.authority.length === end - start && standsAt(text, start, cached.authority)) return cached
  // Copy the string, because a slice would keep the whole head in memory.
  const parsed = parse(Buffer.from(text.slice(start, end), 'latin1').toString('latin1'))
  if (parsed !== null) cache[index] = parsed
  return parsed
}

function standsAt(text: string, start: number, part: string): boolean {
  for (let at = 0; at < part.length; at++) if (text.charCodeAt(start + at) !== part.charCodeAt(at)) return false
  return true
}

function parse(authority: string): ParsedHost | null {
  const hostLength = hostLengthOf(authority)
  return hostLength < 0 ? null : { authority, host: authority.slice(0, hostLength).toLowerCase() }
}
