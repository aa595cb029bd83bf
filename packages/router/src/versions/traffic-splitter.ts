import {
  bucketOf,
  bucketOfCount,
  isForNewest,
  readSplitCookie,
  splitCookieName,
  type TrafficSplit,
} from '@waiter/services'
import { acceptsHtml, type HeaderReader, isFromOwnHost } from '../http/page-calls.ts'
import type { Selected } from './resolution.ts'

/** The lifetime of the sticky cookie, which keeps a user on the same version for a month. */
const COOKIE_SECS = 30 * 86_400

/** Stands for the headers where there is no request of a client, as in a scheduled call. */
export const NO_HEAD: HeaderReader = { get: () => undefined }

/** Splits a token's requests between the newest version and the previous one. */
export class TrafficSplitter {
  readonly #token: string
  readonly #cookieName: string
  readonly #split: TrafficSplit
  readonly #newest: Selected
  readonly #former: Selected
  readonly #nextCount: () => number

  constructor(options: {
    readonly token: string
    readonly split: TrafficSplit
    readonly newest: Selected
    readonly former: Selected
    /**
     * Returns the next value of a counter, which distributes the requests that have no key (such as a cookie) to pin
     * them to one version.
     */
    readonly nextCount: () => number
  }) {
    this.#token = options.token
    this.#cookieName = splitCookieName(options.token)
    this.#split = options.split
    this.#newest = options.newest
    this.#former = options.former
    this.#nextCount = options.nextCount
  }

  pick(head: HeaderReader): Selected {
    const { sticky } = this.#split
    const value = sticky?.startsWith('header:') ? head.get(sticky.slice('header:'.length)) : undefined
    if (value !== undefined) return this.#chosen(bucketOf(this.#token, value))
    const known = readSplitCookie(head.get('cookie'), this.#cookieName)
    if (known !== undefined) return this.#chosen(known)
    const bucket = bucketOfCount(this.#nextCount())
    // A page works only with the version that has served it, so a browser always gets the cookie.
    const isSticky = sticky === 'cookie' || acceptsHtml(head) || isFromOwnHost(head)
    const chosen = this.#chosen(bucket)
    return isSticky ? withCookie(chosen, `${this.#cookieName}=${bucket}`, COOKIE_SECS) : chosen
  }

  #chosen(bucket: number): Selected {
    return isForNewest(bucket, this.#split) ? this.#newest : this.#former
  }
}

/** A shared cache must not store the cookie, or it would send all of its clients to one version. */
export function withCookie(selected: Selected, pair: string, lifeSecs: number): Selected {
  const cookie = `${pair}; Path=/; Max-Age=${lifeSecs}; HttpOnly; SameSite=Lax`
  return {
    ...selected,
    answerHeaders: [
      ['set-cookie', cookie],
      ['cache-control', 'private'],
    ],
  }
}
