import { randomBytes } from 'node:crypto'
import type { HeaderPair, Identity } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { identityHeaders, toDebugHeaders } from './debug-headers.ts'

/** Per-request data that every kind of response needs. */
export interface RequestContext {
  /** The correlation id, taken from the client or generated here. It appears in every response. */
  readonly cid: string
  /** The sender, once authenticated. */
  readonly identity?: Identity | undefined
  /** Headers to add to any response to this request. */
  readonly answerHeaders?: readonly (readonly [name: string, value: string])[]
  /** The debug headers collected so far, except for user and service. Undefined without `x-waiter-debug`. */
  readonly debugHeaders?: readonly HeaderPair[] | undefined
}

/** The format of a valid correlation id. Other values are replaced, because the id goes into logs and headers. */
const CID = /^[\x21-\x7e]{1,256}$/
/** The random part of this process's request ids. A counter alone would repeat after a restart. */
const ID_BASE = randomBytes(8).toString('hex')
let counter = 0

/** Creates a request's context, with the client's correlation id if that is valid. */
export function contextOf(exchange: Exchange): RequestContext {
  const given = exchange.head.get('x-cid')
  return { cid: given !== undefined && CID.test(given) ? given : nextRequestId() }
}

/** Returns all debug headers of a response. There are none unless the request has `x-waiter-debug`. */
export function debugHeadersOf({ debugHeaders, identity }: RequestContext, serviceId?: string | null): HeaderPair[] {
  if (debugHeaders === undefined) return []
  return [...debugHeaders, ...identityHeaders(identity), ...toDebugHeaders({ 'service-id': serviceId })]
}

/** Returns a request id that is unique in this process and, thanks to its random part, in practice globally. */
export function nextRequestId(): string {
  counter += 1
  return `${counter.toString(16)}-${ID_BASE}`
}
