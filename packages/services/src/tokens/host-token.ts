import type { ServicesConfig } from '../config.ts'

/** Browsers find every name that ends so on their own machine. */
const LOCAL_SUFFIX = '.localhost'

/** What a host may mean as the name of a token, the full name first. */
export function hostReadings(host: string): readonly string[] {
  const name = withoutFinalDots(host)
  const isLocal = name.toLowerCase().endsWith(LOCAL_SUFFIX)
  return isLocal ? [name, name.slice(0, -LOCAL_SUFFIX.length)] : [name]
}

/** A name as hosts are compared: without capitals, and without the dot of the root. */
export function foldHost(name: string): string {
  return withoutFinalDots(name).toLowerCase()
}

/**
 * What all names have in common that one host may mean. Two tokens with different keys never answer the same host.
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

/** Looks tokens up. */
export interface TokenFinder<Token> {
  readonly find: (name: string) => Token | undefined
  /** The only token that a folded name (`foldHost`) means when neither capitals nor a dot at the end count. */
  readonly findIgnoringCase?: ((lowerName: string) => Token | undefined) | undefined
}

/**
 * The token that a host means. Host names ignore case, and browsers write them in lower case; token names do not: each
 * reading is tried as it is written, then in lower case, then however the token writes it.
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
 * Where browsers on Waiter's own machine find the service of a token.
 *
 * @param waiterUrl of a router; undefined for one that is not on this machine
 * @example localAddress('shop', 'http://127.0.0.1:9091') // 'http://shop.localhost:9091/'
 */
export function localAddress(token: string, waiterUrl: string): string | undefined {
  const [, port] = /^http:\/\/(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(:\d+|)(?:\/|$)/i.exec(waiterUrl) ?? []
  if (port === undefined) return undefined
  const host = token.toLowerCase().endsWith(LOCAL_SUFFIX) ? token : token + LOCAL_SUFFIX
  return `http://${host}${port}/`
}

/** A host as it was written, without its port. */
export function withoutPort(authority: string): string {
  return authority.trim().replace(/:\d*$/, '')
}

/** The host as a token name: lower case, without port; undefined when it is blank or one of Waiter's own names. */
export function hostToken(host: string | undefined, config: ServicesConfig): string | undefined {
  if (host === undefined) return undefined
  const name = withoutPort(host).toLowerCase()
  return name === '' || isWaiterHost(name, config.waiterHostnames) ? undefined : name
}

function isWaiterHost(name: string, waiterHostnames: readonly string[]): boolean {
  return waiterHostnames.includes(withoutFinalDots(name))
}
