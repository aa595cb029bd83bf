import { createHmac, randomUUID, timingSafeEqual } from 'node:crypto'
import { BoundedMap } from '@waiter/base'
import type { Greet } from '@waiter/proxy'
import type { LinkClaim } from '@waiter/services'

const CLAIMS_MAX = 4_096
const UNPROVED = 'This link was not signed for this router with a present secret of the cluster'
/** A pod's relay signs this in place of a URL, because a Service chooses its router. */
const ANY_ROUTER = '*'

export interface LinkGreetingOptions {
  /** Returns the keys with which a claim's relay may sign, one for each secret of the cluster. */
  readonly keysFor: (claim: string) => readonly string[]
  /** Returns the URL by which relays on hosts know this router. */
  readonly ownUrl: () => string | undefined
  /** Returns the router's first port if the router has a public port too. */
  readonly insidePort: () => number | undefined
}

/**
 * Lets a relay prove its link. It answers a challenge with its claim and a signature, so its key never travels, and an
 * answer that somebody has recorded is of no use. The router then signs the relay's challenge. A program on the port of a
 * stopped router cannot get that signature from another router, because the relay has signed the URL that it called.
 */
export function createLinkGreeting({ keysFor, ownUrl, insidePort }: LinkGreetingOptions): Greet {
  /** The connections of one link share their claim, and so everything that is cached for it. */
  const known = new BoundedMap<string, { readonly claim: LinkClaim; readonly keys: readonly string[] }>(CLAIMS_MAX)
  const verify = (challenge: string, answer: string) => {
    const [text = '', signature = '', url = '', counter = ''] = answer.split(' ')
    if (url !== ANY_ROUTER && url !== ownUrl()) return UNPROVED
    const given = Buffer.from(signature, 'hex')
    const keys = known.get(text)?.keys ?? keysFor(text)
    const key = keys.find(one => {
      const expected = sign(one, `relay ${url} ${counter} ${challenge}`)
      return expected.length === given.length && timingSafeEqual(expected, given)
    })
    if (key === undefined) return UNPROVED
    const claim = known.get(text)?.claim ?? (JSON.parse(Buffer.from(text, 'base64url').toString()) as LinkClaim)
    known.set(text, { claim, keys })
    return { proof: claim, reply: sign(key, `router ${counter}`).toString('hex') }
  }
  return localPort => {
    if (localPort !== (insidePort() ?? localPort)) return undefined
    const challenge = randomUUID()
    return { challenge, verify: answer => verify(challenge, answer) }
  }
}

function sign(key: string, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest()
}
