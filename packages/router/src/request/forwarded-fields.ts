import { type AuthenticatorSpec, createAddressTest } from '@waiter/auth'
import type { Logger } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { joinLines } from '../http/headers.ts'

/**
 * The headers in which proxies describe the client's connection. Services trust them, so they are forwarded only if
 * they come from a trusted proxy.
 */
export const FORWARDED_FIELDS: readonly string[] = [
  'forwarded',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-port',
  'x-forwarded-prefix',
  'x-forwarded-proto',
  'x-real-ip',
]
const LOOPBACK = ['127.0.0.0/8', '::1']
/**
 * Limits how many untrusted peer addresses are logged (once each) for sending forwarding headers that were dropped.
 * Without a limit, any clients could fill the log.
 */
const LOGGED_PEERS_MAX = 16

/**
 * Creates a test for trusted proxy addresses.
 *
 * @param trustedProxies if empty, loopback addresses and the proxies of the `trusted-header` authenticator are trusted
 */
export function createPeerTest(
  trustedProxies: readonly string[],
  authenticator: AuthenticatorSpec,
): (address: string) => boolean {
  if (trustedProxies.length > 0) return createAddressTest(trustedProxies)
  return createAddressTest([...LOOPBACK, ...(authenticator.kind === 'trusted-header' ? authenticator.addresses : [])])
}

/** Tells services where a request came from: `x-forwarded-for`, `-proto` and `-host`. */
export class ForwardedFields {
  readonly #isTrusted: (address: string) => boolean
  readonly #log: Logger
  readonly #loggedPeers = new Set<string>()
  /**
   * The previous request that had no forwarding headers. Its header lines are cached once a second request matches it.
   */
  readonly #last = { address: '', authority: '', isSecure: false, lines: '' }

  constructor(isTrusted: (address: string) => boolean, log: Logger) {
    this.#isTrusted = isTrusted
    this.#log = log
  }

  /**
   * Renders the forwarding headers. Host and address need no escaping, because neither can contain a line break.
   *
   * @param isPassedOn true if a front end of the same user has passed the request on. It is no further proxy.
   */
  linesOf(exchange: Exchange, isPassedOn = false): string {
    if (exchange.hasWithheldFields) return this.#render(exchange, isPassedOn)
    const { head, remoteAddress, isSecure } = exchange
    const last = this.#last
    if (last.address === remoteAddress && last.authority === head.authority && last.isSecure === isSecure) {
      last.lines ||= joinLines(this.#render(exchange).slice(0, -2), '\r\n')
      return last.lines
    }
    last.address = remoteAddress
    last.authority = head.authority
    last.isSecure = isSecure
    last.lines = ''
    return this.#render(exchange)
  }

  #render(exchange: Exchange, isPassedOn = false): string {
    const { head, remoteAddress: peer, isSecure } = exchange
    const given = exchange.hasWithheldFields ? this.#givenBy(exchange, isPassedOn) : undefined
    const chain = given?.get('x-forwarded-for')
    const addresses = chain === undefined || isPassedOn ? (chain ?? peer) : `${chain}, ${peer}`
    let lines = `x-forwarded-for: ${addresses}\r\n`
    if (!given?.has('x-forwarded-proto'))
      lines += isSecure ? 'x-forwarded-proto: https\r\n' : 'x-forwarded-proto: http\r\n'
    if (!given?.has('x-forwarded-host') && head.authority !== '') lines += `x-forwarded-host: ${head.authority}\r\n`
    if (given !== undefined)
      for (const [name, value] of given) if (name !== 'x-forwarded-for') lines += `${name}: ${value}\r\n`
    return lines
  }

  /** Returns the forwarding headers that the peer sent, if the peer is trusted. */
  #givenBy({ head, remoteAddress: peer }: Exchange, isPassedOn: boolean): ReadonlyMap<string, string> | undefined {
    const given = new Map<string, string>()
    for (const name of FORWARDED_FIELDS) {
      const value = head.get(name)
      if (value !== undefined && value !== '') given.set(name, value)
    }
    if (given.size === 0 || isPassedOn || this.#isTrusted(peer)) return given
    if (this.#loggedPeers.size < LOGGED_PEERS_MAX && !this.#loggedPeers.has(peer)) {
      this.#loggedPeers.add(peer)
      this.#log.warn(
        { peer, fields: [...given.keys()] },
        'dropped forwarding headers from an untrusted client; if it is your proxy, add its address to trusted-proxies',
      )
    }
    return undefined
  }
}
