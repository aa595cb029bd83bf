import { withBrackets } from '@waiter/base'
import type { BackendProtocol } from '@waiter/proxy'
import type { LocationKind } from '@waiter/slots'

/** The maximum length of a `location` header that fits into Waiter's status URL. */
export const LOCATION_CHARS_MAX = 2_048
/** Accepts only visible ASCII. A location with spaces is malformed, or was joined from several headers. */
const VISIBLE = /^[\x21-\x7e]+$/

/** The instance and request target against which a `location` is resolved. */
export interface LocationBase {
  readonly protocol: BackendProtocol
  readonly host: string
  readonly port: number
  /** Path and query. */
  readonly target: string
}

/** A resolved `location` header. */
export interface Location {
  readonly kind: LocationKind
  /** The path and query on the instance. Empty if the location points elsewhere. */
  readonly target: string
}

const NOWHERE: Location = { kind: 'none', target: '' }
const ELSEWHERE: Location = { kind: 'foreign', target: '' }

/** Resolves a response's `location`, and checks whether it points to the responding instance. It does no I/O. */
export function judgeLocation(location: string | undefined, base: LocationBase): Location {
  if (location === undefined || location.length > LOCATION_CHARS_MAX || !VISIBLE.test(location)) return NOWHERE
  const scheme = base.protocol === 'https' || base.protocol === 'h2' ? 'https' : 'http'
  // Concatenate the URL, so that a path that begins with two slashes is not read as a host.
  const asked = URL.parse(`${scheme}://${withBrackets(base.host)}:${base.port}${base.target}`)
  const url = asked && URL.parse(location, asked.href)
  if (!url) return NOWHERE
  if (url.origin !== asked.origin) return ELSEWHERE
  const target = `${url.pathname}${url.search}`
  return target.length > LOCATION_CHARS_MAX ? NOWHERE : { kind: 'own', target }
}
