import type { RequestError } from '@waiter/auth'
import type { RequestHead } from '@waiter/proxy'

/** A request is forwarded to this many services, one behind the other. */
export const SERVICE_HOPS_MAX = 10
/** The comment in the entries that routers of all releases add to `via`. */
const OWN_ENTRY = ' (waiter/'
const LOOP_DETECTED = 508

/** Returns an error if instances have passed this request on too often. */
export function refuseLoop(head: Pick<RequestHead, 'authority' | 'get'>): RequestError | undefined {
  const via = head.get('via')
  if (via === undefined || via.split(OWN_ENTRY).length <= SERVICE_HOPS_MAX) return undefined
  const isFirstHost = (head.get('x-forwarded-host') ?? head.authority).split(',')[0] === head.authority
  const cause = isFirstHost
    ? `It still has its first Host, ${head.authority}, which leads back to the same service. Let the service set Host to the name of its callee (changeOrigin: true in http-proxy, proxy_set_header Host in nginx)`
    : `The service at ${head.authority} passes it on to itself, or to a service that passes it back. Check where these services send this path`
  return {
    status: LOOP_DETECTED,
    title: 'Loop Detected',
    message: `This request is in a loop: it has passed Waiter ${SERVICE_HOPS_MAX} times. ${cause}. If so many calls are intended, leave out the header via`,
    details: { code: 'WTR_LOOP' },
  }
}
