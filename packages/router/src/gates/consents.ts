import { encodeTarget, type Identity, isReplayable, type RequestError, type SealedBox, targetOf } from '@waiter/auth'
import { MS_PER_SECOND } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import {
  type ConsentContent,
  type ConsentGrant,
  type Descriptor,
  findCookies,
  isConsentGiven,
  readConsent,
  withBypass,
  writeConsent,
} from '@waiter/services'
import { requestErrorOf } from '../services/request-errors.ts'
import type { IncomingRequest } from './admission.ts'

export const CONSENT_COOKIE = 'x-waiter-consent'
export const CONSENT_PATH = '/waiter-consent'
/** Longer cookie values are ignored. */
export const CONSENT_CHARS_MAX = 4_096
const SEE_OTHER = 303
const FORBIDDEN = 403

export interface ConsentsOptions {
  readonly box: SealedBox
  readonly maxAgeSecs: number
  readonly nowMs: () => number
}

/** Checks and records a user's consent that a service runs as that user. The consent is kept in an encrypted cookie. */
export class Consents {
  readonly #options: ConsentsOptions

  constructor(options: ConsentsOptions) {
    this.#options = options
  }

  /**
   * Returns the service to run as the requester if they have consented, or else a redirect to the consent page. A
   * request that cannot be replayed after a redirect is rejected.
   */
  judge = ({ exchange, selection }: IncomingRequest, identity: Identity): Descriptor | RequestError => {
    const resolution = selection.resolveFor({ principal: identity.principal, hasConsent: true })
    if (!resolution.ok) return requestErrorOf(resolution.error)
    const descriptor = resolution.value
    const grant = this.read(exchange, identity)
    if (grant !== undefined && this.#covers(grant, descriptor)) return descriptor
    const { path, query } = exchange.head
    const next = descriptor.effective['interstitial-secs'] > 0 ? withBypass(query, this.#options.nowMs()) : query
    const message = 'The service would run as you: please agree first'
    const headers = [['location', encodeTarget(targetOf(`${CONSENT_PATH}${path}`, next))]] as const
    if (isReplayable(exchange.head)) return { status: SEE_OTHER, message, headers }
    const explanation = `The service did not get this request. Open ${CONSENT_PATH}/ on this host in another tab and agree, then send the request again.`
    return { status: FORBIDDEN, message, explanation, headers }
  }

  /** Reads the consent from the requester's cookie. Returns undefined if the cookie belongs to another user. */
  read({ head }: Exchange, { principal }: Identity): ConsentGrant | undefined {
    for (const value of findCookies(head.get('cookie') ?? '', CONSENT_COOKIE)) {
      const grant = readConsent(this.#options.box.open(value, principal))
      if (grant !== undefined) return grant
    }
    return undefined
  }

  /** Returns the `set-cookie` field that stores a consent. */
  issue(grant: ConsentGrant, { principal }: Identity, isHttps: boolean): readonly [name: string, value: string] {
    const { box, maxAgeSecs } = this.#options
    const content: ConsentContent = writeConsent(grant)
    const value = box.seal(content, principal)
    const secure = isHttps ? '; Secure' : ''
    return ['set-cookie', `${CONSENT_COOKIE}=${value}; Path=/; Max-Age=${maxAgeSecs}; HttpOnly; SameSite=Lax${secure}`]
  }

  #covers(grant: ConsentGrant, { serviceId, discovery }: Descriptor): boolean {
    const [found] = discovery.records
    if (found === undefined) return false
    return isConsentGiven(grant, {
      serviceId,
      token: found.token,
      owner: found.record.owner,
      nowMs: this.#options.nowMs(),
      maxAgeMs: this.#options.maxAgeSecs * MS_PER_SECOND,
    })
  }
}
