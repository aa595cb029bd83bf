import type { RequestError } from '@waiter/auth'
import type { RequestHead } from '@waiter/proxy'
import type { LinkClaim } from '@waiter/services'

/** A request is forwarded to this many services, one behind the other. */
export const SERVICE_HOPS_MAX = 10
/** The comment in the entries that routers of all releases add to `via`. */
const OWN_ENTRY = ' (waiter/'
const LOOP_DETECTED = 508

/** Returns an error if instances have passed this request on too often. */
export function refuseLoop(
  head: Pick<RequestHead, 'authority' | 'get'>,
  link: LinkClaim | undefined,
): RequestError | undefined {
  const via = head.get('via')
  if (via === undefined || via.split(OWN_ENTRY).length <= SERVICE_HOPS_MAX) return undefined
  return {
    status: LOOP_DETECTED,
    title: 'Loop Detected',
    message: `This request is in a loop: it has passed Waiter ${SERVICE_HOPS_MAX} times. ${describeCause(head, link)}. If so many calls are intended, leave out the header via`,
    details: { code: 'WTR_LOOP' },
  }
}

function describeCause(head: Pick<RequestHead, 'authority' | 'get'>, link: LinkClaim | undefined): string {
  const check = 'Check where the services send this path'
  if (link !== undefined) return `It last came through the link from ${link.caller} to ${link.target}. ${check}`
  if ((head.get('x-forwarded-host') ?? head.authority).split(',')[0] !== head.authority)
    return `The service at ${head.authority} passes it on to itself, or to a service that passes it back. ${check}`
  return `It still has its first Host, ${head.authority}, which leads back to the same service. Let the service set Host to the name of its callee (changeOrigin: true in http-proxy, proxy_set_header Host in nginx)`
}
