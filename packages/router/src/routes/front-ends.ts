import type { SealedBox } from '@waiter/auth'
import { BoundedMap } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { linkOf } from '../links/link-of.ts'
import type { CallingService } from '../metrics/call-counts.ts'

/** The header by which routers recognise a request that an instance passes on. Error reporters hide it for its name. */
export const HOP_HEADER = 'x-waiter-hop-secret'
/** The limit on the header's value, which holds the id of a service and the name of a user. */
export const HOP_SECRET_CHARS_MAX = 1_024
/** Limits the cache of decrypted values. */
const OPENED_MAX = 10_000
const LOOPBACK = /^(?:(?:::ffff:)?127\.|::1$)/

/** A service that got a request from a router, and has passed it on with its headers. */
export interface FrontEnd {
  readonly serviceId: string
  /** The user as whom the service runs. */
  readonly user: string
  /** True if the last address in the `x-forwarded-for` that the service got was a loopback address. */
  readonly isAfterLoopback: boolean
}

/**
 * Tells the requests that instances pass on from those of other proxies. A router seals its values once for each service,
 * so an ordinary request needs no cryptography.
 */
export class FrontEnds {
  readonly #box: SealedBox
  readonly #insidePort: () => number | undefined
  readonly #opened = new BoundedMap<string, FrontEnd>(OPENED_MAX)

  /** @param insidePort returns the router's first port if the router has a public port too */
  constructor(box: SealedBox, insidePort: () => number | undefined) {
    this.#box = box
    this.#insidePort = insidePort
  }

  /** Returns the value of `HOP_HEADER` for the requests to a service. */
  seal({ serviceId, user, isAfterLoopback }: FrontEnd): string {
    return this.#box.seal([serviceId, user, isAfterLoopback])
  }

  /**
   * Returns the service that has passed the request on. An application may show its headers to visitors, so this alone
   * must grant nothing that a program could not get by leaving headers out.
   */
  find({ head }: Exchange): FrontEnd | undefined {
    const value = head.get(HOP_HEADER)
    if (value === undefined) return undefined
    const known = this.#opened.get(value)
    if (known !== undefined) return known
    const fields = this.#box.open(value) as readonly [string, string, boolean] | undefined
    if (fields === undefined) return undefined
    const frontEnd = { serviceId: fields[0], user: fields[1], isAfterLoopback: fields[2] }
    // The value is copied, because a slice would keep the whole request head in memory.
    this.#opened.set(Buffer.from(value, 'latin1').toString('latin1'), frontEnd)
    return frontEnd
  }

  /** Returns true if a service of this user has passed the request on, through a link or from where only callers inside connect. */
  isOf(user: string | undefined, exchange: Exchange): boolean {
    const frontEnd = this.find(exchange)
    if (frontEnd === undefined || frontEnd.user !== user) return false
    if (linkOf(exchange) !== undefined) return true
    const insidePort = this.#insidePort()
    if (insidePort !== undefined) return exchange.localPort === insidePort
    // A proxy on this machine writes its client's address last. So its clients gain nothing from a value that has leaked.
    const isPlausible = !frontEnd.isAfterLoopback || endsWithLoopback(exchange.head.get('x-forwarded-for'))
    return isPlausible && !exchange.isSecure && isLoopback(exchange.remoteAddress)
  }

  /** Returns the service that has sent a request to a service of this user, if a link or a front end shows that. */
  findCaller(user: string | undefined, exchange: Exchange): CallingService | undefined {
    return (
      linkOf(exchange) ?? (exchange.hasWithheldFields && this.isOf(user, exchange) ? this.find(exchange) : undefined)
    )
  }
}

export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address)
}

export function endsWithLoopback(chain = ''): boolean {
  return isLoopback(chain.slice(chain.lastIndexOf(',') + 1).trim())
}
