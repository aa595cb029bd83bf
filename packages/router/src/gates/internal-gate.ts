import type { Exchange } from '@waiter/proxy'
import {
  type Discovery,
  type Entitlements,
  isInternalName,
  mayPingInternal,
  type OwnedName,
  type ServicesConfig,
} from '@waiter/services'

const LOOPBACK = /^(?:(?:::ffff:)?127\.|::1$)/

export interface InternalGateOptions {
  /** Returns the router's first port if the router has a public port too, and otherwise undefined. */
  readonly insidePort: () => number | undefined
  readonly config: Pick<ServicesConfig, 'routerService'>
  readonly entitlements: Entitlements
}

/** Decides which requests reach an internal service. Requests to other services do not come here. */
export class InternalGate {
  readonly #options: InternalGateOptions

  constructor(options: InternalGateOptions) {
    this.#options = options
  }

  /** @param pinger the user of an API call that at most asks the service for its health */
  admits(exchange: Exchange, discovery: Discovery, pinger?: string): boolean {
    if (pinger !== undefined && mayPingInternal(pinger, discovery, this.#options.entitlements)) return true
    const named = discovery.source === 'host' ? discovery.records[0] : undefined
    return named !== undefined && this.admitsTo(exchange, { token: named.token, owner: named.record.owner })
  }

  /** Returns true if the request comes from inside, under a name that this token may have there. */
  admitsTo(exchange: Exchange, token: OwnedName): boolean {
    return this.#isFromInside(exchange) && isInternalName(exchange.head.host, token, this.#options.config)
  }

  #isFromInside({ head, isSecure, localPort, remoteAddress }: Exchange): boolean {
    const insidePort = this.#options.insidePort()
    if (insidePort !== undefined) return localPort === insidePort
    // The only port may face the Internet, directly or through a proxy on this machine.
    return (
      !isSecure && LOOPBACK.test(remoteAddress) && (head.get('x-forwarded-for') ?? head.get('forwarded')) === undefined
    )
  }
}
