import { type HeaderPair, type Identity, toHeaderValue } from '@waiter/auth'
import type { RequestHead } from '@waiter/proxy'

/** Turns facts into `x-waiter-` headers, and leaves out the unknown ones. */
export function toDebugHeaders(facts: Readonly<Record<string, string | number | null | undefined>>): HeaderPair[] {
  return Object.entries(facts).flatMap(([name, value]): HeaderPair[] =>
    value === undefined || value === null ? [] : [[`x-waiter-${name}`, toHeaderValue(String(value))]],
  )
}

interface Arrival {
  readonly routerId: string
  readonly requestId: string
  /** Defaults to the protocol of the request's head. */
  readonly clientProtocol?: string
}

/** The debug headers of a request that arrives now. */
export function arrivalHeaders(head: RequestHead, { routerId, requestId, clientProtocol }: Arrival): HeaderPair[] {
  const protocol = `HTTP/${head.httpVersion}`
  return toDebugHeaders({
    'client-protocol': clientProtocol ?? protocol,
    'internal-protocol': protocol,
    'request-date': new Date().toUTCString().replace('GMT', '+0000'),
    'request-id': requestId,
    'router-id': routerId,
  })
}

/** The headers that tell a client how it was authenticated. */
export function identityHeaders(identity: Identity | undefined): HeaderPair[] {
  return toDebugHeaders({
    'auth-method': identity?.method,
    'auth-principal': identity?.principal,
    'auth-user': identity?.user,
  })
}
