import { networkInterfaces } from 'node:os'
import { createAddressTest, type HeaderPair, type RequestError } from '@waiter/auth'
import type { Exchange, RequestHead } from '@waiter/proxy'
import { type Discovery, isFromBrowser, redirectToHttps } from '@waiter/services'
import { isGrpcRequest } from '../errors/grpc.ts'

const HTTP_PORT = 80
const FORBIDDEN = 403
const TEMPORARY_REDIRECT = 307
/** Browsers forget the redirect after an hour, so that an owner can still turn it off. */
const CACHING = ['cache-control', 'max-age=3600'] as const
const LOOPBACK = ['127.0.0.0/8', '::1']
/** The bridges of Docker and Podman. Their whole networks are on this machine. */
const BRIDGE = /^(?:docker\d+|br-[0-9a-f]{12}|(?:cni-)?podman\d+)$/
/** An engine creates its bridges while Waiter runs, so the machine's addresses are read again after this time. */
const ADDRESSES_MS = 5_000
const OWN_NETWORK =
  'If the network itself is encrypted, the operator can set server-options.allow-plain-logins: true instead.'

export interface HttpsGateOptions {
  readonly httpsPort: () => number | undefined
  /** Returns the port that only callers inside the cluster reach, if the router has one. */
  readonly insidePort: () => number | undefined
  readonly trustedProxies: readonly string[]
  /** Returns true if an instance has passed the request on. */
  readonly isPassedOn: (exchange: Exchange) => boolean
  /** Returns true if a certificate has this host name. */
  readonly hasCertificate: (host: string) => boolean
  /** Returns true if that certificate is valid and not self-signed. */
  readonly hasIssuedCertificate: (host: string) => boolean
  readonly readInterfaces?: typeof networkInterfaces
  readonly nowMs: () => number
}

/** Keeps visitors and logins off plain HTTP. Only a router that serves HTTPS has this gate. */
export class HttpsGate {
  readonly #options: HttpsGateOptions
  readonly #isTrustedProxy: (address: string) => boolean
  #machine: { readonly has: (address: string) => boolean; readonly untilMs: number } | undefined

  constructor(options: HttpsGateOptions) {
    this.#options = options
    this.#isTrustedProxy = createAddressTest(options.trustedProxies)
  }

  /** Returns the redirect for a request to a service whose token leaves `https-redirect` open. */
  redirect(exchange: Exchange, { metadata }: Pick<Discovery, 'metadata'>): RequestError | undefined {
    if (exchange.isSecure || metadata['https-redirect'] !== undefined) return undefined
    const { head } = exchange
    // Clients of WebSockets and gRPC cannot follow a redirect.
    if (head.isUpgrade || isGrpcRequest(head) || !this.#isExposed(exchange)) return undefined
    const target = this.#options.hasIssuedCertificate(head.host) ? this.#findTarget(exchange) : undefined
    return target && renderRedirect(target.status, target.location, [CACHING])
  }

  /** Refuses a request that needs a login, whether it has one or not, so that no client is asked for its key. */
  refuseLogin(exchange: Exchange): RequestError | undefined {
    if (exchange.isSecure || !this.#isExposed(exchange)) return undefined
    const { head } = exchange
    const target = this.#findTarget(exchange)
    const hasCertificate = this.#options.hasCertificate(head.host)
    if (target !== undefined && hasCertificate && isFromBrowser(head))
      return renderRedirect(TEMPORARY_REDIRECT, target.location)
    const root = { method: 'GET', host: head.host, path: '/', query: null }
    const { location } = redirectToHttps({ ...root, port: target ? target.port : this.#options.httpsPort() })
    const advice = hasCertificate
      ? OWN_NETWORK
      : `Waiter has no certificate for ${head.host} yet. Use a name that has one (docs/operations/https.md). ${OWN_NETWORK}`
    return {
      status: FORBIDDEN,
      message: `Waiter accepts keys and logins from other machines only over HTTPS. Use ${location}`,
      details: { code: 'WTR_HTTPS_REQUIRED', advice },
    }
  }

  /**
   * Returns true if a request without TLS is known to have crossed a network in that form. Any proxy is believed,
   * because a redirect behind one that ends TLS would never end, and a client that lies harms only itself.
   */
  #isExposed(exchange: Exchange): boolean {
    const { head, remoteAddress, localPort } = exchange
    const scheme = readForwardedScheme(head)
    const isProxied = head.has('x-forwarded-for') || head.has('forwarded') || this.#isTrustedProxy(remoteAddress)
    // The client's connection was judged before a front end got the request, and a key is the front end's own.
    if (isProxied && !this.#options.isPassedOn(exchange)) return scheme === 'http'
    return scheme !== 'https' && localPort !== this.#options.insidePort() && !this.#isThisMachine(remoteAddress)
  }

  /** Returns undefined if the client came through a port that says nothing about the one for HTTPS. */
  #findTarget({ head, localPort }: Exchange) {
    const asked = Number(/:(\d+)$/.exec(head.authority)?.[1] ?? HTTP_PORT)
    // If port 80 is forwarded to this router, Waiter assumes that port 443 is forwarded too.
    if (asked !== localPort && asked !== HTTP_PORT) return undefined
    const port = asked === localPort ? this.#options.httpsPort() : undefined
    return {
      port,
      ...redirectToHttps({ method: head.method, host: head.host, path: head.path, query: head.query, port }),
    }
  }

  #isThisMachine(address: string): boolean {
    const nowMs = this.#options.nowMs()
    if (this.#machine === undefined || nowMs >= this.#machine.untilMs) {
      const has = createAddressTest([...LOOPBACK, ...listOwnNetworks(this.#options.readInterfaces)])
      this.#machine = { has, untilMs: nowMs + ADDRESSES_MS }
    }
    return this.#machine.has(address)
  }
}

/** Returns what proxies say about the client's connection. With several, one that had TLS is enough. */
function readForwardedScheme(head: RequestHead): string | undefined {
  const said = head.get('x-forwarded-proto') ?? /proto="?(\w+)/i.exec(head.get('forwarded') ?? '')?.[1]
  if (said === undefined) return undefined
  return /https|wss/i.test(said) ? 'https' : 'http'
}

function listOwnNetworks(readInterfaces = networkInterfaces): readonly string[] {
  try {
    return Object.entries(readInterfaces()).flatMap(([name, entries = []]) =>
      entries.map(({ address, cidr }) => (BRIDGE.test(name) ? (cidr ?? address) : address)),
    )
  } catch {
    return [] // A sandbox may forbid the call.
  }
}

export function renderRedirect(status: number, location: string, headers: readonly HeaderPair[] = []): RequestError {
  return { status, message: 'This service is reached by https', headers: [['location', location], ...headers] }
}
