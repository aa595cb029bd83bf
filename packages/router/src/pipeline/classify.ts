import { isIP } from 'node:net'
import { withoutBrackets } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import { isWaiterHeaderName } from '@waiter/services'

/**
 * The paths that Waiter serves on every host. They shadow the same paths of applications. A set would have to hash the
 * path of every request, while a list mostly compares lengths.
 */
const API_PATHS: readonly string[] = [
  '/app-name',
  '/service-id',
  '/token',
  '/waiter-ping',
  '/.well-known/auth/expires-at',
  '/.well-known/auth/keep-alive',
  '/.well-known/oidc/v1/openid-enabled',
  '/oidc/v1/callback',
]
const READY_PATH = '/ready'
const WAITER_HEADER_PREFIX = 'x-waiter-'
/** The headers that routers add for instances. If a front end passes them on, they ask nothing of Waiter. */
const FOR_INSTANCES = /^(?:authorization|auth(?:enticated)?-principal|caller|hop-secret|jwt(?:-payload)?)$/
const API_PATH_PREFIXES = /^\/waiter-(?:async\/(?:v2\/)?(?:complete|result|status)\/|auth(?:$|\/)|consent|interstitial)/

/** The classification of a request: whether it is for the API, and its `x-waiter-` headers. */
export interface Classified {
  readonly isApi: boolean
  /** Waiter headers by lower-case name without the prefix; undefined when there is none. */
  readonly waiterHeaders: Map<string, string> | undefined
}

/**
 * Decides whether Waiter answers a request itself or a service does. It makes one pass over the header names.
 *
 * @param isWaiterHost whether the host (without port) is one of Waiter's own names
 */
export function classifyRequest(head: RequestHead, isWaiterHost: (host: string) => boolean): Classified {
  const isNamed = head.host !== '' && !isWaiterHost(head.host)
  const waiterHeaders = collectWaiterHeaders(head, isNamed)
  const path = head.path
  if (API_PATHS.includes(path) || (path.startsWith('/waiter-') && API_PATH_PREFIXES.test(path)))
    return { isApi: true, waiterHeaders }
  // Accept `/ready` on any IP address, because some load balancers cannot set `Host`. No token is named like an IP
  // address, so this hides no service's own `/ready`.
  const isProbe = path === READY_PATH && isIP(withoutBrackets(head.host)) !== 0
  if (isNamed && !isProbe) return { isApi: false, waiterHeaders }
  const hasOnlyDebug = waiterHeaders === undefined || (waiterHeaders.size === 1 && waiterHeaders.has('debug'))
  return { isApi: hasOnlyDebug, waiterHeaders }
}

/** Every path of a link leads to its callee, and no header names another service or Waiter's API. Only the deadline counts. */
export function classifyLinked(head: RequestHead): Classified {
  const timeLeft = head.get('x-waiter-total-timeout')
  return { isApi: false, waiterHeaders: timeLeft === undefined ? undefined : new Map([['total-timeout', timeLeft]]) }
}

function collectWaiterHeaders(head: RequestHead, isNamed: boolean): Map<string, string> | undefined {
  let headers: Map<string, string> | undefined
  head.forEach((name, value) => {
    if (!isWaiterHeaderName(name)) return
    const key = name.slice(WAITER_HEADER_PREFIX.length).toLowerCase()
    if (isNamed && FOR_INSTANCES.test(key)) return
    headers ??= new Map()
    const earlier = headers.get(key)
    headers.set(key, earlier === undefined ? value : `${earlier},${value}`)
  }, WAITER_HEADER_PREFIX)
  return headers
}
