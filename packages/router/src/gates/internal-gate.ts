import type { Exchange } from '@waiter/proxy'
import {
  type Discovery,
  type Entitlements,
  isInternalName,
  mayPingInternal,
  type OwnedName,
  type ServicesConfig,
} from '@waiter/services'
import { type FrontEnds, isLoopback } from '../routes/front-ends.ts'

export interface InternalGateOptions {
  /** Returns the router's first port if the router has a public port too, and otherwise undefined. */
  readonly insidePort: () => number | undefined
  readonly config: Pick<ServicesConfig, 'routerService'>
  readonly entitlements: Entitlements
  readonly frontEnds: Pick<FrontEnds, 'isOf'>
}

/** Decides which requests reach the services that are meant for callers inside. */
export class InternalGate {
  readonly #options: InternalGateOptions

  constructor(options: InternalGateOptions) {
    this.#options = options
  }

  /** @param pinger the user of an API call that at most asks the service for its health */
  admits(exchange: Exchange, discovery: Discovery, pinger?: string): boolean {
    if (pinger !== undefined && mayPingInternal(pinger, discovery, this.#options.entitlements)) return true
    const named = discovery.source === 'host' ? discovery.records[0] : undefined
    if (named === undefined) return false
    return this.admitsTo(exchange, { token: named.token, owner: named.record.owner }, discovery.template['run-as-user'])
  }

  /**
   * Returns true if the request comes from inside, under a name that this token may have there.
   *
   * @param user the user as whom the token's service runs, and whose front ends may pass requests on to it
   */
  admitsTo(exchange: Exchange, token: OwnedName, user: string | undefined = token.owner): boolean {
    const { frontEnds, config } = this.#options
    const isInside = this.#isFromInside(exchange) || frontEnds.isOf(user, exchange)
    return isInside && isInternalName(exchange.head.host, token, config)
  }

  /** Returns true if a caller from outside asks for a Kubernetes object that has no public host name. */
  isUnpublishedFor(exchange: Exchange, { isUnpublished }: Discovery): boolean {
    if (!isUnpublished) return false
    // Without a public port, pods look like all other callers. `kubectl port-forward` connects from the router's own pod.
    const insidePort = this.#options.insidePort()
    return insidePort !== undefined && exchange.localPort !== insidePort && !isFromThisMachine(exchange)
  }

  #isFromInside(exchange: Exchange): boolean {
    const insidePort = this.#options.insidePort()
    // The only port may face the Internet, directly or through a proxy on this machine.
    return insidePort === undefined ? isFromThisMachine(exchange) : exchange.localPort === insidePort
  }
}

function isFromThisMachine({ head, isSecure, remoteAddress }: Exchange): boolean {
  return !isSecure && isLoopback(remoteAddress) && (head.get('x-forwarded-for') ?? head.get('forwarded')) === undefined
}
