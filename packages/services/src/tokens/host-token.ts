import type { ServicesConfig } from '../config.ts'
import { foldHost, hostReadings, LOCAL_SUFFIX, withoutFinalDots, withoutPort } from '../values/host-names.ts'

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

/**
 * Converts a host to a token name: lower case, without port. Returns undefined for a blank host or one of Waiter's own.
 */
export function hostToken(host: string | undefined, config: ServicesConfig): string | undefined {
  if (host === undefined) return undefined
  const name = withoutPort(host).toLowerCase()
  return name === '' || config.waiterHostnames.includes(withoutFinalDots(name)) ? undefined : name
}

/** Returns true for the names under which Waiter serves its API. No new token or entry of `hosts` can have them. */
export function isOwnHostName(host: string, config: ServicesConfig): boolean {
  const name = foldHost(host)
  return config.waiterHostnames.includes(name) || name === config.machineHostname || name === config.routerService?.name
}
