import { hostEntriesOf, isWildcard } from '../keys/checks/host-entry.ts'
import { localAddress } from '../tokens/host-token.ts'
import { hostKey } from '../values/host-names.ts'

/**
 * Lists a token's URLs for a client that reaches a router at `routerUrl`. The list is never empty, and its first URL is
 * the one to print or open: `NAME.localhost` if the router is on this machine, because that needs no DNS record, and
 * otherwise the first entry of `hosts`, or the DNS name in the Kubernetes cluster. Wildcards are left out, because they
 * are not addresses. An internal token has only the URLs that callers inside use.
 *
 * @param record the token as it is stored, or as the API returns it
 * @param clusterUrl see `clusterUrlOf`
 * @example tokenUrls('shop', { hosts: ['example.com/api'] }, 'https://waiter.example.com')
 * // ['https://example.com/api', 'https://shop/']
 */
export function tokenUrls(
  token: string,
  record: { readonly hosts?: unknown; readonly internal?: unknown } | undefined,
  routerUrl: string,
  clusterUrl?: string,
): readonly [string, ...string[]] {
  const isInternal = record?.internal === true
  // An internal token is not reached by HTTPS, so the port of such a URL says nothing about its own.
  const usable = isInternal && routerUrl.startsWith('https:') ? '' : routerUrl
  const [, scheme = 'http', port = ''] = /^(https?):\/\/[^/]*?(:\d+)?(?:\/|$)/.exec(usable) ?? []
  const urlOf = (name: string, prefix = ''): string => `${scheme}://${name}${port}${prefix || '/'}`
  const listed = hostEntriesOf(record).flatMap(({ name, prefix }) => (isWildcard(name) ? [] : [urlOf(name, prefix)]))
  if (isInternal) return [clusterUrl ?? urlOf(`${hostKey(token)}.localhost`), ...listed]
  if (clusterUrl !== undefined) listed.push(clusterUrl)
  const local = localAddress(token, routerUrl)
  const urls = local === undefined ? [...listed, urlOf(token)] : [local, ...listed]
  return [...new Set(urls)] as [string, ...string[]]
}
