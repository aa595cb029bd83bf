import { BoundedMap } from '@waiter/base'
import { findCookies, readAuthCookie, writeAuthCookie } from '@waiter/services'
import type { Known } from './authenticator.ts'
import type { Identity, IdentityFactory } from './client/identity.ts'
import type { HeaderPair } from './http/header-value.ts'
import { type Login, PROOF } from './login-proof.ts'
import type { SealedBox } from './sealed-box.ts'

export const AUTH_COOKIE = 'x-waiter-auth'
export const EXPIRES_COOKIE = 'x-auth-expires-at'
/** Longer cookie values are ignored. */
export const COOKIE_CHARS_MAX = 4_096
/**
 * At most this many login cookies of one request are decrypted. Another host of the same domain can set more cookies
 * with the same name, and decrypting them is costly.
 */
const TRIED_MAX = 8
/** The size limit of a cookie value. Browsers allow 4,096 characters for name, value and attributes together. */
const BROWSER_CHARS_MAX = 3_900
/** The size of the cache of decrypted cookies. With it, authenticating a returning client takes one map lookup. */
const REMEMBERED_MAX = 10_000
/**
 * How long the same encrypted login cookie is sent to a user again, because encrypting a new one costs more than
 * serving a request.
 */
const REISSUE_MS = 60_000
const REISSUED_MAX = 1_000

export interface AuthCookieOptions {
  readonly maxAgeSecs: number
  readonly sameSite: SameSite
  readonly box: SealedBox
  readonly createIdentity: IdentityFactory
  /** Checks whether a login is still valid. */
  readonly isValid: (login: Login) => boolean
  /**
   * Whether a host name belongs to a service. A browser's login cookie from such a host is valid only on that host. By
   * default, no cookie is restricted in this way.
   */
  readonly isTokenHost?: (host: string) => boolean
  readonly nowMs: () => number
}

export type SameSite = 'lax' | 'strict' | 'none'

export interface LoginCookie {
  readonly principal: string
  readonly webToken: string
  /** The host on which the browser logged in. */
  readonly host?: string
  readonly maxAgeSecs: number
  readonly sameSite: SameSite
}

interface Issued {
  readonly untilMs: number
  readonly value: string
  readonly expiresAtSecs: number
}

/** Issues and reads the login cookie. It is encrypted, so only routers of this cluster can create or read one. */
export class AuthCookies {
  readonly #options: AuthCookieOptions
  readonly #opened = new BoundedMap<string, Known>(REMEMBERED_MAX)
  readonly #issued = new BoundedMap<string, Issued>(REISSUED_MAX)

  constructor(options: AuthCookieOptions) {
    this.#options = options
  }

  /** Returns the cookie's user, or undefined if no cookie is valid on this host. */
  read(cookieHeader: string | undefined, host = ''): Known | undefined {
    if (cookieHeader === undefined) return undefined
    let tried = 0
    for (const value of findCookies(cookieHeader, AUTH_COOKIE)) {
      if (++tried > TRIED_MAX) break
      if (value.length > COOKIE_CHARS_MAX) continue
      const nowMs = this.#options.nowMs()
      const opened = this.#opened.get(value)
      const known = opened !== undefined && opened.expiresAtMs > nowMs ? opened : this.#open(value, nowMs)
      if (known !== undefined && (known.cookieHost ?? host) === host) return known
    }
    return undefined
  }

  /**
   * `set-cookie` fields for a user who has just authenticated.
   *
   * @param browserHost the host of the request, if a browser sent it
   */
  issue(
    { principal }: Pick<Identity, 'principal'>,
    proof: string,
    isHttps: boolean,
    browserHost?: string,
  ): readonly HeaderPair[] {
    const { maxAgeSecs, sameSite } = this.#options
    return this.#render(this.#sealFor(principal, proof, this.#bind(browserHost)), { maxAgeSecs, sameSite, isHttps })
  }

  /** Makes `read` ask `isValid` about every cookie again. */
  forgetOpened(): void {
    this.#opened.clear()
  }

  /** Makes the next `issue` encrypt a new login cookie for this user, instead of reusing a recently issued one. */
  forgetIssued({ principal }: Pick<Identity, 'principal'>, proof: string, browserHost?: string): void {
    this.#issued.delete(issueKey(principal, proof, this.#bind(browserHost)))
  }

  /**
   * Returns `set-cookie` fields for an OpenID login (always https). The cookie stores the provider's JWT, which is
   * passed to backends until the cookie expires.
   */
  issueForLogin(login: LoginCookie): readonly HeaderPair[] {
    const { box, nowMs } = this.#options
    const maxAgeSecs = Math.min(login.maxAgeSecs, this.#options.maxAgeSecs)
    const seal = (webToken: string | undefined): Issued => {
      const { principal } = login
      const host = this.#bind(login.host)
      const content = writeAuthCookie({ principal, proof: PROOF.openId, webToken, host }, nowMs(), maxAgeSecs)
      return { untilMs: 0, value: box.seal(content), expiresAtSecs: content[2]['expires-at'] }
    }
    const whole = seal(login.webToken)
    // Browsers drop oversized cookies, so the provider's JWT is left out of the cookie if it does not fit.
    const issued = whole.value.length > BROWSER_CHARS_MAX ? seal(undefined) : whole
    return this.#render(issued, { maxAgeSecs, sameSite: login.sameSite, isHttps: true })
  }

  #bind(host: string | undefined): string | undefined {
    return host !== undefined && this.#options.isTokenHost?.(host) ? host : undefined
  }

  #render(
    { value, expiresAtSecs }: Issued,
    { maxAgeSecs, sameSite, isHttps }: { maxAgeSecs: number; sameSite: SameSite; isHttps: boolean },
  ): readonly HeaderPair[] {
    // Browsers reject SameSite=None without Secure. So SameSite=None is meant only for clusters that are reached
    // exclusively over HTTPS.
    const attributes = `Path=/; Max-Age=${maxAgeSecs}; SameSite=${SAME_SITE[sameSite]}${
      isHttps || sameSite === 'none' ? '; Secure' : ''
    }`
    return [
      ['set-cookie', `${AUTH_COOKIE}=${value}; ${attributes}; HttpOnly`],
      ['set-cookie', `${EXPIRES_COOKIE}=${expiresAtSecs}; ${attributes}`],
    ]
  }

  #open(value: string, nowMs: number): Known | undefined {
    const { box, createIdentity, isValid, maxAgeSecs } = this.#options
    const cookie = readAuthCookie(box.open(value), nowMs, maxAgeSecs)
    if (cookie === undefined || !isValid({ ...cookie, hasWebToken: cookie.webToken !== undefined })) {
      this.#opened.delete(value)
      return undefined
    }
    const { principal, expiresAtMs, webToken, host } = cookie
    const identity = createIdentity(principal, 'cookie', webToken)
    const known: Known = { kind: 'known', identity, expiresAtMs, ...(host === undefined ? {} : { cookieHost: host }) }
    this.#opened.set(value, known)
    return known
  }

  #sealFor(principal: string, proof: string, host: string | undefined): Issued {
    const { box, maxAgeSecs, nowMs } = this.#options
    const now = nowMs()
    const key = issueKey(principal, proof, host)
    const earlier = this.#issued.get(key)
    if (earlier !== undefined && now < earlier.untilMs) return earlier
    const content = writeAuthCookie({ principal, proof, webToken: undefined, host }, now, maxAgeSecs)
    const issued = {
      untilMs: now + Math.min(REISSUE_MS, maxAgeSecs * 100),
      value: box.seal(content),
      expiresAtSecs: content[2]['expires-at'],
    }
    this.#issued.set(key, issued)
    return issued
  }
}

function issueKey(principal: string, proof: string, host = ''): string {
  return `${host} ${proof} ${principal}`
}

export const SAME_SITE: Readonly<Record<SameSite, string>> = { lax: 'Lax', strict: 'Strict', none: 'None' }
