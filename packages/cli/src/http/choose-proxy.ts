import { findProxy, isLoopbackUrl } from '@waiter/base/proxy'
import { LOCAL_URL } from '../config/cluster.ts'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'
import { canUseProxy } from '../node-release.ts'

/**
 * Chooses a cluster's HTTP proxy from `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`. Lower-case names win.
 *
 * @throws WaiterError if this Node would bypass the proxy
 */
export function chooseProxy(
  clusterUrl: string,
  environment: Io['environment'],
  node = process.versions.node,
): URL | undefined {
  const read = (name: string): string => environment[name] ?? environment[name.toUpperCase()] ?? ''
  const url = new URL(clusterUrl)
  const text = read(url.protocol === 'https:' ? 'https_proxy' : 'http_proxy') || read('all_proxy')
  const proxy = findProxy(url, { proxy: text, noProxy: read('no_proxy') })
  if (proxy === undefined || clusterUrl === LOCAL_URL) return undefined
  // A proxy on another machine cannot reach this one's loopback addresses.
  if (isLoopbackUrl(url) && !isLoopbackUrl(proxy)) return undefined
  if (canUseProxy(node)) return proxy
  throw cliError(
    'config',
    `Node ${node} cannot use the proxy ${proxy.host}. Install the latest Node 22 or 24, or add ${url.hostname} to NO_PROXY.`,
  )
}
