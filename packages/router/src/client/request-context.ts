import { randomBytes } from 'node:crypto'
import type { HeaderPair, Identity } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { identityHeaders, toDebugHeaders } from './debug-headers.ts'

/** Per-request data that every kind of response needs. */
export interface RequestContext {
  /** Correlation id: the client's, or one made here. Appears on every answer. */
  readonly cid: string
  /** The sender, once authenticated. */
  readonly identity?: Identity | undefined
  /** Headers to add to any response to this request. */
  readonly answerHeaders?: readonly (readonly [name: string, value: string])[]
  /** The debug headers collected so far, except for user and service. Undefined without `x-waiter-debug`. */
  readonly debugHeaders?: readonly HeaderPair[] | undefined
}

/** What a correlation id may look like; anything else is replaced, since it goes into logs and headers. */
const CID = /^[\x21-\x7e]{1,256}$/
/** Random part of this process's ids: a counter alone would repeat after a restart. */
const ID_BASE = randomBytes(8).toString('hex')
let counter = 0

/** A request's context from its head. */
export function contextOf(exchange: Exchange): RequestContext {
  const given = exchange.head.get('x-cid')
  return { cid: given !== undefined && CID.test(given) ? given : nextRequestId() }
}

/** All debug headers of a response. There are none unless the request has `x-waiter-debug`. */
export function debugHeadersOf({ debugHeaders, identity }: RequestContext, serviceId?: string | null): HeaderPair[] {
  if (debugHeaders === undefined) return []
  return [...debugHeaders, ...identityHeaders(identity), ...toDebugHeaders({ 'service-id': serviceId })]
}

/** Unique for this process and, by its random base, in practice everywhere. */
export function nextRequestId(): string {
  counter += 1
  return `${counter.toString(16)}-${ID_BASE}`
}
