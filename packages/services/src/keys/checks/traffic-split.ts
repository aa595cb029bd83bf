import { isJsonObject, ownValue } from '../../values/json.ts'
import { TEXT_SCHEMA, type ValueSchema, withSchema } from '../../values/value-checks.ts'

/**
 * The token metadata `traffic-split`: the share of requests for the newest version. The previous version gets the rest.
 */
export interface TrafficSplit {
  /** A percentage from 0 to 100, with at most two decimals. */
  readonly percent: number
  /** Keep a user on one version: by a cookie that Waiter sets, or by the value of a request header. */
  readonly sticky?: 'cookie' | `header:${string}`
}

/** Users and requests are hashed into this many buckets. Each bucket goes entirely to one version. */
export const SPLIT_BUCKETS = 10_000
const SPLIT_KEYS = ['percent', 'sticky']
const SPLIT_SCHEMA: ValueSchema = {
  type: 'object',
  required: ['percent'],
  properties: { percent: { type: 'number', minimum: 0, maximum: 100 }, sticky: TEXT_SCHEMA },
}
const HEADER_STICKY = /^header:[a-z0-9][a-z0-9-]{0,99}$/

/** Validates `traffic-split`. */
export const checkTrafficSplit = withSchema<TrafficSplit>(SPLIT_SCHEMA, (value, name) => {
  if (!isJsonObject(value) || Object.keys(value).some(key => !SPLIT_KEYS.includes(key)))
    return `${name} must be a map with percent and optionally sticky.`
  const percent = ownValue(value, 'percent')
  const isShare = typeof percent === 'number' && percent >= 0 && percent <= 100 && isWhole(percent * 100)
  if (!isShare) return `${name}.percent must be a number from 0 to 100 with at most two decimals.`
  const sticky = ownValue(value, 'sticky')
  const isSticky =
    sticky === undefined ||
    sticky === 'cookie' ||
    (typeof sticky === 'string' && HEADER_STICKY.test(sticky) && !sticky.startsWith('header:x-waiter-'))
  return isSticky ? undefined : `${name}.sticky must be cookie, or header: and the name of a header in lower case.`
})

/**
 * Returns true if a traffic split sends this hash bucket of clients to the newest version. Raising the percentage never
 * moves a bucket back to the previous version.
 */
export function isForNewest(bucket: number, { percent }: TrafficSplit): boolean {
  return bucket < Math.round(percent * 100)
}

/** A client's bucket, which is the same on every router. `key` identifies the client. */
export function bucketOf(token: string, key: string): number {
  return hash(`${token}\n${key}`) % SPLIT_BUCKETS
}

/**
 * Returns the traffic split bucket of the n-th request that is not tied to a version by a cookie or header. Multiples
 * of the golden ratio are evenly spread, so even short runs of requests are split in the requested ratio.
 */
export function bucketOfCount(count: number): number {
  const GOLDEN = 0x9e3779b1
  return Math.floor(((Math.imul(count, GOLDEN) >>> 0) / 2 ** 32) * SPLIT_BUCKETS)
}

/**
 * Returns the name of the cookie that stores a client's bucket number. Each token has its own, as tokens may share a
 * host.
 */
export function splitCookieName(token: string): string {
  return `${SPLIT_COOKIE_PREFIX}${hash(token).toString(16).padStart(8, '0')}`
}

/** The prefix of traffic-split cookies. They belong to Waiter and are never forwarded. */
const SPLIT_COOKIE_PREFIX = 'x-waiter-split-'

/** Reads the bucket from a `cookie` header. Returns undefined if it is missing or invalid. */
export function readSplitCookie(cookies: string | undefined, name: string): number | undefined {
  if (cookies === undefined) return undefined
  for (const entry of cookies.split(';')) {
    const trimmed = entry.trim()
    if (!trimmed.startsWith(name) || trimmed[name.length] !== '=') continue
    const value = trimmed.slice(name.length + 1)
    if (/^\d{1,4}$/.test(value)) return Number(value)
  }
  return undefined
}

function isWhole(value: number): boolean {
  return Math.abs(value - Math.round(value)) < 1e-9
}

/** Hashes with FNV-1a and MurmurHash3's finalizer, so that a small change of the input affects all output bits. */
function hash(text: string): number {
  let value = 0x811c9dc5
  for (let index = 0; index < text.length; index++) value = Math.imul(value ^ text.charCodeAt(index), 0x01000193)
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
  return (value ^ (value >>> 16)) >>> 0
}
