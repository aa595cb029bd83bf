import type { Result } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import type { Discovery } from '@waiter/services'
import { isForm } from '../http/form.ts'

const TOKEN_PATH = '/token'
const CALLBACK_PATH = '/oidc/v1/callback'
/** The paths of Waiter's API that applications often use as well. */
const SHARED_PATHS: ReadonlySet<string> = new Set([TOKEN_PATH, '/service-id', '/app-name', CALLBACK_PATH])

/**
 * Says who handles a path that both Waiter's API and an application may have, such as `/token`. `body` means that the
 * first byte of the request body decides.
 */
export type PathOwner = 'waiter' | 'application' | 'body'

/**
 * The properties of a request that decide who owns a path that both Waiter's API and an application may have, such as
 * `/token`.
 */
export interface SharedPathRequest {
  readonly path: string
  readonly query: string | null
  readonly method: string
  /** True if the content type is that of a form. */
  readonly isForm: boolean
  readonly hasWaiterHeaders: boolean
}

export function isSharedPath(path: string): boolean {
  return SHARED_PATHS.has(path)
}

/**
 * Decides whether Waiter or the application handles a shared path. An application may have a login form at `/token`,
 * while a client that writes a Waiter token either names the token or sends JSON. The content type does not distinguish
 * them, because curl labels every body as a form by default.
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

/** The result of looking up the request's host among the tokens. */
type HostDiscovery = Result<Pick<Discovery, 'records' | 'metadata'>, unknown>

export function readShared(head: RequestHead, hasWaiterHeaders: boolean): SharedPathRequest {
  const { path, query, method } = head
  return { path, query, method, isForm: isForm(head.get('content-type')), hasWaiterHeaders }
}

/** Describes the request that a CORS preflight announces. Browsers list `content-type` only if the body is not a form. */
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
/** White space and the first byte of a byte-order mark. JSON may begin with these, but form fields do not. */
const BEFORE_BRACE: ReadonlySet<number | undefined> = new Set([0x09, 0x0a, 0x0d, 0x20, 0xef])

/** Returns true if a body that is labelled as a form begins like JSON. */
export function beginsLikeJson(octet: number | undefined, contentType: string | undefined): boolean {
  return octet === BRACE || (BEFORE_BRACE.has(octet) && !/^multipart/i.test(contentType ?? ''))
}
