import type { ServicesConfig } from '../config.ts'

/** Browsers resolve every name with this suffix to the local machine. */
const LOCAL_SUFFIX = '.localhost'

/** Returns the token names that a host name may refer to: `shop.localhost` gives `shop.localhost`, then `shop`. */
export function hostReadings(host: string): readonly string[] {
  const name = withoutFinalDots(host)
  const isLocal = name.toLowerCase().endsWith(LOCAL_SUFFIX)
  return isLocal ? [name, name.slice(0, -LOCAL_SUFFIX.length)] : [name]
}

/** Normalizes a name for host comparison: lower case, without a trailing dot. */
export function foldHost(name: string): string {
  return withoutFinalDots(name).toLowerCase()
}

/**
 * Returns the key shared by all token names that one host may refer to. Tokens with different keys never share a host.
 *
 * @example hostKey('Shop.localhost.') // 'shop'
 */
export function hostKey(name: string): string {
  let key = foldHost(name)
  while (key.endsWith(LOCAL_SUFFIX)) key = withoutFinalDots(key.slice(0, -LOCAL_SUFFIX.length))
  return key
}

function withoutFinalDots(name: string): string {
  let end = name.length
  while (name[end - 1] === '.') end -= 1
  return name.slice(0, end)
}

/** The functions that look up tokens by name. */
export interface TokenFinder<Token> {
  readonly find: (name: string) => Token | undefined
  /** Finds the only token that matches a folded name (`foldHost`), ignoring case and a trailing dot. */
  readonly findIgnoringCase?: ((lowerName: string) => Token | undefined) | undefined
}

/**
 * Finds the token for a host. Token names are case-sensitive, but host names are not, and browsers send them in lower
 * case. So each candidate name is tried as written, then in lower case, then ignoring case.
 *
 * @param host without port
 */
export function findHostToken<Token>(host: string, tokens: TokenFinder<Token>): Token | undefined {
  for (const reading of hostReadings(host)) {
    const folded = foldHost(reading)
    const found = tokens.find(reading) ?? tokens.find(folded) ?? tokens.findIgnoringCase?.(folded)
    if (found !== undefined) return found
  }
  return undefined
}

/**
 * Returns the URL at which browsers on Waiter's own machine reach a token's service.
 *
 * @param waiterUrl a router's URL; the result is undefined if that router is on another machine
 * @example localAddress('shop', 'http://127.0.0.1:9091') // 'http://shop.localhost:9091/'
 */
export function localAddress(token: string, waiterUrl: string): string | undefined {
  const [, port] = /^http:\/\/(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(:\d+|)(?:\/|$)/i.exec(waiterUrl) ?? []
  if (port === undefined) return undefined
  const host = token.toLowerCase().endsWith(LOCAL_SUFFIX) ? token : token + LOCAL_SUFFIX
  return `http://${host}${port}/`
}

/** Removes the port from a host and keeps its case. */
export function withoutPort(authority: string): string {
  return authority.trim().replace(/:\d*$/, '')
}

/**
 * Converts a host to a token name: lower case, without port. Returns undefined for a blank host or one of Waiter's own.
 */
export function hostToken(host: string | undefined, config: ServicesConfig): string | undefined {
  if (host === undefined) return undefined
  const name = withoutPort(host).toLowerCase()
  return name === '' || isWaiterHost(name, config.waiterHostnames) ? undefined : name
}

/** Returns true for the names under which Waiter serves its API. No new token or entry of `hosts` can have them. */
export function isOwnHostName(host: string, config: ServicesConfig): boolean {
  const name = foldHost(host)
  return config.waiterHostnames.includes(name) || name === config.machineHostname || name === config.routerService?.name
}

function isWaiterHost(name: string, waiterHostnames: readonly string[]): boolean {
  return waiterHostnames.includes(withoutFinalDots(name))
}
