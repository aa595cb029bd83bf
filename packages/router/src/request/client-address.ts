import { BoundedMap } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import type { Caller } from '../routes/caller.ts'
import type { FrontEnds } from '../routes/front-ends.ts'

/** The limit on the trusted proxies through which an address is traced. */
const HOPS_MAX = 8
/** Limits the cache of verdicts on addresses, each of which takes microseconds. */
const VERDICTS_MAX = 1_024
/** The length of the longest IPv6 address with brackets and a port. */
const ADDRESS_CHARS_MAX = 53

/** Finds the address of a request's client, as far as the proxies in between are trusted. */
export class ClientAddresses {
  readonly #isTrusted: (address: string) => boolean
  readonly #frontEnds: Pick<FrontEnds, 'isOf'>
  readonly #verdicts = new BoundedMap<string, boolean>(VERDICTS_MAX)

  constructor(isTrusted: (address: string) => boolean, frontEnds: Pick<FrontEnds, 'isOf'>) {
    this.#frontEnds = frontEnds
    this.#isTrusted = isTrusted
  }

  /**
   * Reads `x-forwarded-for` from its end, because a client may have written anything before its own address.
   *
   * @param user the user as whom the requested service runs. The front ends of that user are trusted.
   */
  of(exchange: Exchange, user: string | undefined): Caller {
    const { head, remoteAddress, hasWithheldFields } = exchange
    if (!hasWithheldFields) return { id: remoteAddress, isProxy: false }
    const chain = head.get('x-forwarded-for')
    if (chain === undefined) return { id: remoteAddress, isProxy: head.has('forwarded') || head.has('x-real-ip') }
    let address = remoteAddress
    let end = chain.length
    for (let hops = 0; end > 0 && hops < HOPS_MAX; hops++) {
      if (!this.#trusts(address) && (hops > 0 || !this.#frontEnds.isOf(user, exchange))) break
      const comma = chain.lastIndexOf(',', end - 1)
      const entry = chain.slice(comma + 1, end).trim()
      address = entry.slice(0, ADDRESS_CHARS_MAX) || address
      end = comma
    }
    return { id: address, isProxy: end > 0 }
  }

  #trusts(address: string): boolean {
    const known = this.#verdicts.get(address)
    if (known !== undefined) return known
    const isTrusted = this.#isTrusted(address)
    // The copy keeps the cache from holding on to the request head of which the address is a slice.
    this.#verdicts.set(Buffer.from(address, 'latin1').toString('latin1'), isTrusted)
    return isTrusted
  }
}
