import { type HeaderPair, type Identity, toHeaderValue } from '@waiter/auth'
import type { RequestHead } from '@waiter/proxy'

/** Converts values to `x-waiter-` headers, and omits those that are null or undefined. */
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

/** Returns the debug headers that are known when a request arrives. */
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

/** Returns the headers that tell a client how it was authenticated. */
export function identityHeaders(identity: Identity | undefined): HeaderPair[] {
  return toDebugHeaders({
    'auth-method': identity?.method,
    'auth-principal': identity?.principal,
    'auth-user': identity?.user,
  })
}
