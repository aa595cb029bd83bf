import {
  bucketOf,
  bucketOfCount,
  isForNewest,
  readSplitCookie,
  splitCookieName,
  type TrafficSplit,
} from '@waiter/services'
import type { Selected } from './resolution.ts'

/** The lifetime of the sticky cookie, which keeps a user on the same version for a month. */
const COOKIE_SECS = 30 * 86_400

/** Gives a traffic splitter access to the request headers. */
export interface HeaderReader {
  get(lowerName: string): string | undefined
}

/** Stands for the headers where there is no request of a client, as in a scheduled call. */
export const NO_HEAD: HeaderReader = { get: () => undefined }

/** Splits a token's requests between the newest version and the previous one. */
export class TrafficSplitter {
  readonly #token: string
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
    this.#split = options.split
    this.#newest = options.newest
    this.#former = options.former
    this.#nextCount = options.nextCount
  }

  pick(head: HeaderReader): Selected {
    const { sticky } = this.#split
    if (sticky === undefined) return this.#chosen(bucketOfCount(this.#nextCount()))
    if (sticky !== 'cookie') {
      const value = head.get(sticky.slice('header:'.length))
      return this.#chosen(value === undefined ? bucketOfCount(this.#nextCount()) : bucketOf(this.#token, value))
    }
    const name = splitCookieName(this.#token)
    const known = readSplitCookie(head.get('cookie'), name)
    if (known !== undefined) return this.#chosen(known)
    const bucket = bucketOfCount(this.#nextCount())
    const cookie = `${name}=${bucket}; Path=/; Max-Age=${COOKIE_SECS}; HttpOnly; SameSite=Lax`
    return { ...this.#chosen(bucket), answerHeaders: [['set-cookie', cookie]] }
  }

  #chosen(bucket: number): Selected {
    return isForNewest(bucket, this.#split) ? this.#newest : this.#former
  }
}
