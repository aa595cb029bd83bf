import { createHmac, randomUUID, timingSafeEqual } from 'node:crypto'
import { BoundedMap } from '@waiter/base'
import type { Greet } from '@waiter/proxy'
import type { LinkClaim } from '@waiter/services'

const CLAIMS_MAX = 4_096
const UNPROVED = 'This link was not signed with a present secret of the cluster. Give the caller a new version'

export interface LinkGreetingOptions {
  /** Returns the keys with which a claim's relay may sign, one for each secret of the cluster. */
  readonly keysFor: (claim: string) => readonly string[]
  /** Returns the router's first port if the router has a public port too. */
  readonly insidePort: () => number | undefined
}

/**
 * Lets a relay prove its link. It answers a challenge with its claim and a signature, so its key never travels, and an
 * answer that somebody has recorded is of no use.
 */
export function createLinkGreeting({ keysFor, insidePort }: LinkGreetingOptions): Greet {
  /** The connections of one link share their claim, and so everything that is cached for it. */
  const known = new BoundedMap<string, { readonly claim: LinkClaim; readonly keys: readonly string[] }>(CLAIMS_MAX)
  const verify = (challenge: string, answer: string): LinkClaim | string => {
    const [text = '', signature = ''] = answer.split(' ')
    const given = Buffer.from(signature, 'hex')
    const keys = known.get(text)?.keys ?? keysFor(text)
    const signatures = keys.map(key => createHmac('sha256', key).update(challenge).digest())
    if (!signatures.some(one => one.length === given.length && timingSafeEqual(one, given))) return UNPROVED
    const claim = known.get(text)?.claim ?? (JSON.parse(Buffer.from(text, 'base64url').toString()) as LinkClaim)
    known.set(text, { claim, keys })
    return claim
  }
  return localPort => {
    if (localPort !== (insidePort() ?? localPort)) return undefined
    const challenge = randomUUID()
    return { challenge, verify: answer => verify(challenge, answer) }
  }
}
