import { WHAT_PODS_RUN, WHAT_RUNS } from '../access/env-access.ts'
import { findParameter } from '../model/parameters.ts'

/** The prefix of all Waiter headers. They are never forwarded. */
export const WAITER_HEADER_PREFIX = 'x-waiter-'

/** Waiter headers of one request: lower-case name without the prefix → value. Repeated headers are joined with `,`. */
export type WaiterHeaders = ReadonlyMap<string, string>

/** Returns true if the name begins with `x-waiter-`, ignoring case. */
export function isWaiterHeaderName(name: string): boolean {
  return (
    name.length >= WAITER_HEADER_PREFIX.length &&
    name.charCodeAt(1) === 45 &&
    name.slice(0, WAITER_HEADER_PREFIX.length).toLowerCase() === WAITER_HEADER_PREFIX
  )
}

const MAP_PREFIXES = ['env-', 'param-', 'metadata-']
/** Only a token can set these. They count as description headers, so that a request with one is refused. */
const REFUSED_HEADERS = ['data-directory', 'single-instance']

/**
 * Returns true if a Waiter header (without the prefix) describes a service: a parameter, `env-*`, `param-*` or
 * `metadata-*`.
 */
export function isDescriptionHeader(name: string): boolean {
  const parameter = findParameter(name)
  if (parameter === undefined) return MAP_PREFIXES.some(prefix => name.startsWith(prefix))
  // Clients may use a header such as `x-waiter-release` for their own purposes, as they could before the parameter
  // existed.
  return !parameter.isTokenOnly || REFUSED_HEADERS.includes(name)
}

/**
 * Returns true if the service depends only on the token (header or `Host`) and the requester. A router may then cache
 * the descriptor under `(token header or host, requester)` until one of the tokens or overrides changes.
 */
export function isCacheableSelection(headers: WaiterHeaders, unsupportedHeaders: readonly string[]): boolean {
  for (const name of headers.keys()) {
    if (isDescriptionHeader(name) || unsupportedHeaders.includes(name)) return false
  }
  return true
}

/** Returns true if a header (without `x-waiter-`) decides which program answers. */
export function choosesProgram(header: string): boolean {
  if (header.startsWith('env-')) return true
  return isDescriptionHeader(header) && (WHAT_RUNS.includes(header) || WHAT_PODS_RUN.includes(header))
}
