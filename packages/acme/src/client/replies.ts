/** Reads the authority's responses. */

import { attempt, type Millis } from '@waiter/base'
import { type Order, OrderError } from './authority.ts'
import type { Reply } from './transport.ts'

export type Json = Readonly<Record<string, unknown>>

const ORDER_STATUSES: readonly Order['status'][] = ['pending', 'ready', 'processing', 'valid', 'invalid']
const TOO_MANY_REQUESTS = 429
/** The error types of a request from an account that is deactivated (RFC 8555, section 7.3.6) or unknown. */
const ACCOUNT_ERRORS = ['unauthorized', 'accountDoesNotExist']

export function asObject(value: unknown): Json {
  return typeof value === 'object' && value !== null ? (value as Json) : {}
}

/** Returns the body as an object, which is empty if the body is not JSON. */
export function jsonOf({ text }: Reply): Json {
  return asObject(attempt(() => JSON.parse(text)))
}

/** @throws OrderError unless the value is a string */
export function requireText(value: unknown, what: string): string {
  if (typeof value === 'string') return value
  throw new OrderError('bad-answer', 'reject', `The authority's response lacks ${what}. Check acme.directory.`)
}

/** Reads `Retry-After`, which is a number of seconds or a date. */
export function retryAfterOf({ headers }: Reply, nowMs: Millis): Millis | undefined {
  const text = headers['retry-after'] ?? ''
  const delayMs = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - nowMs
  return delayMs >= 0 ? delayMs : undefined
}

/** Converts a response with an error status. */
export function errorOf(reply: Reply, nowMs: Millis): OrderError {
  const { status } = reply
  const { type, message } = readProblem(jsonOf(reply), `HTTP status ${status}`)
  const mayPass = status >= 500 || status === TOO_MANY_REQUESTS || type === 'badNonce'
  const refusal = ACCOUNT_ERRORS.includes(type) ? 'check-account' : 'reject'
  return new OrderError(type, mayPass ? 'retry' : refusal, message, retryAfterOf(reply, nowMs))
}

/** Converts the `error` of an order or a challenge. */
export function failureOf(problem: unknown): OrderError | undefined {
  if (problem === undefined || problem === null) return undefined
  const { type, message } = readProblem(asObject(problem), 'no reason')
  return new OrderError(type, 'reject', message)
}

function readProblem(problem: Json, fallback: string): { readonly type: string; readonly message: string } {
  const [, type = 'unknown'] = /^urn:ietf:params:acme:error:(\w{1,40})$/.exec(String(problem['type'])) ?? []
  const parts = [problem, ...(Array.isArray(problem['subproblems']) ? problem['subproblems'] : [])]
  const details = parts.map(part => asObject(part)['detail']).filter(detail => typeof detail === 'string')
  return { type, message: `The authority reports (${type}): ${details.join('; ') || fallback}` }
}

export function orderOf(reply: Reply, url: string, nowMs: Millis): Order {
  const { status, authorizations, finalize, certificate, error } = jsonOf(reply)
  return {
    url,
    status: ORDER_STATUSES.find(known => known === status) ?? 'invalid',
    authorizationUrl: requireText(asObject(authorizations)[0], 'an authorization'),
    finalizeUrl: requireText(finalize, 'the URL that finalizes the order'),
    certificateUrl: typeof certificate === 'string' ? certificate : undefined,
    error: failureOf(error),
    retryAfterMs: retryAfterOf(reply, nowMs),
  }
}
