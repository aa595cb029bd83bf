import type { Result } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import type { Discovery } from '@waiter/services'
import { isForm } from '../http/form.ts'

const TOKEN_PATH = '/token'
const CALLBACK_PATH = '/oidc/v1/callback'
/** Paths of Waiter that applications often have as well. */
const SHARED_PATHS: ReadonlySet<string> = new Set([TOKEN_PATH, '/service-id', '/app-name', CALLBACK_PATH])

/**
 * Which side answers a request for a shared path on the host of a service; `body`: that depends on how its body begins.
 */
export type PathOwner = 'waiter' | 'application' | 'body'

/** What a request for a shared path says of who should answer it. */
export interface SharedPathRequest {
  readonly path: string
  readonly query: string | null
  readonly method: string
  /** The body is of the type of a form. */
  readonly isForm: boolean
  readonly hasWaiterHeaders: boolean
}

export function isSharedPath(path: string): boolean {
  return SHARED_PATHS.has(path)
}

/**
 * An application may log its users in at `/token`, by a form. Programs that write a token of Waiter's name it, or send its
 * description as JSON, whatever type they give it: for curl everything is a form.
 */
export function ownerOfPath(
  { path, query, method, isForm, hasWaiterHeaders }: SharedPathRequest,
  { discovery, hasIdentityProvider }: { readonly discovery: HostDiscovery; readonly hasIdentityProvider: boolean },
): PathOwner {
  if (!discovery.ok || discovery.value.records.length === 0) return 'waiter'
  if (discovery.value.metadata['own-paths'] === true)
    return path === CALLBACK_PATH && hasIdentityProvider ? 'waiter' : 'application'
  if (path !== TOKEN_PATH || method !== 'POST' || hasWaiterHeaders || !isForm) return 'waiter'
  return new URLSearchParams(query ?? '').has('token') ? 'waiter' : 'body'
}

/** What the host of a request names. */
type HostDiscovery = Result<Pick<Discovery, 'records' | 'metadata'>, unknown>

export function readShared(head: RequestHead, hasWaiterHeaders: boolean): SharedPathRequest {
  const { path, query, method } = head
  return { path, query, method, isForm: isForm(head.get('content-type')), hasWaiterHeaders }
}

/** The request that a browser asks leave for. It asks about the type only when that is not a form's. */
export function readSharedPreflight(head: RequestHead): SharedPathRequest {
  const headers = (head.get('access-control-request-headers') ?? '').toLowerCase()
  return {
    path: head.path,
    query: head.query,
    method: head.get('access-control-request-method') ?? '',
    isForm: !headers.includes('content-type'),
    hasWaiterHeaders: headers.includes('x-waiter-'),
  }
}

const BRACE = 0x7b
/** Blanks, and the first octet of a byte-order mark: a document may begin so, the fields of a form do not. */
const BEFORE_BRACE: ReadonlySet<number | undefined> = new Set([0x09, 0x0a, 0x0d, 0x20, 0xef])

/** Does a body that says that it is a form begin like JSON? */
export function beginsLikeJson(octet: number | undefined, contentType: string | undefined): boolean {
  return octet === BRACE || (BEFORE_BRACE.has(octet) && !/^multipart/i.test(contentType ?? ''))
}
