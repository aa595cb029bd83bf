import { randomBytes } from 'node:crypto'
import type { HeaderPair, Identity } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { identityHeaders, toDebugHeaders } from './debug-headers.ts'

/** What belongs to one request whatever becomes of it. */
export interface RequestContext {
  /** Correlation id: the client's, or one made here. Appears on every answer. */
  readonly cid: string
  /** Who sent it, once that is known. */
  readonly identity?: Identity | undefined
  /** Headers that its answer carries, whatever the answer is. */
  readonly answerHeaders?: readonly (readonly [name: string, value: string])[]
  /** What the response says to `x-waiter-debug` so far, without user and service. Undefined without that header. */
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
