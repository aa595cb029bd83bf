import { findProxy, isLoopbackUrl } from '@waiter/base/proxy'
import { LOCAL_URL } from '../config/cluster.ts'
import type { Io } from '../io.ts'

/** Chooses a cluster's HTTP proxy from `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`. Lower-case names win. */
export function chooseProxy(clusterUrl: string, environment: Io['environment']): URL | undefined {
  const read = (name: string): string => environment[name] ?? environment[name.toUpperCase()] ?? ''
  const url = new URL(clusterUrl)
  const text = read(url.protocol === 'https:' ? 'https_proxy' : 'http_proxy') || read('all_proxy')
  const proxy = findProxy(url, { proxy: text, noProxy: read('no_proxy') })
  if (proxy === undefined || clusterUrl === LOCAL_URL) return undefined
  // A proxy on another machine cannot reach this one's loopback addresses.
  return isLoopbackUrl(url) && !isLoopbackUrl(proxy) ? undefined : proxy
}
