import { BlockList, isIP } from 'node:net'
import { LOCAL_URL } from '../config/cluster.ts'
import type { Io } from '../io.ts'

const LOOPBACK = /^(?:(?:.*\.)?localhost|127(?:\.\d+){3}|\[::1\])$/

/**
 * Chooses a cluster's HTTP proxy from `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`. Lower-case names win.
 */
export function chooseProxy(clusterUrl: string, environment: Io['environment']): URL | undefined {
  const read = (name: string): string => environment[name] ?? environment[name.toUpperCase()] ?? ''
  const url = new URL(clusterUrl)
  const text = read(url.protocol === 'https:' ? 'https_proxy' : 'http_proxy') || read('all_proxy')
  const proxy = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (proxy === null || !/^https?:$/.test(proxy.protocol) || clusterUrl === LOCAL_URL) return undefined
  // A proxy on another machine cannot reach this one's loopback addresses.
  if (LOOPBACK.test(url.hostname) && !LOOPBACK.test(proxy.hostname)) return undefined
  const exceptions =
    read('no_proxy')
      .toLowerCase()
      .match(/[^\s,]+/g) ?? []
  if (exceptions.some(entry => covers(entry, url))) return undefined
  proxy.username = escapeStrayPercent(proxy.username)
  proxy.password = escapeStrayPercent(proxy.password)
  return proxy
}

/** Escapes a literal `%` in a proxy password. Users often leave it unescaped, which makes Node throw. */
function escapeStrayPercent(text: string): string {
  try {
    decodeURIComponent(text)
    return text
  } catch {
    return text.replaceAll('%', '%25')
  }
}

/** Matches a URL against a `NO_PROXY` entry. Node's own matching does not support CIDR ranges such as `10.0.0.0/8`. */
function covers(entry: string, { hostname, port, protocol }: URL): boolean {
  const host = hostname.replace(/^\[|\]$/g, '')
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? []
  if (network !== undefined) return isInNetwork(host, network, Number(bits))
  const suffix = `.${entry.replace(/^\*?\./, '')}`
  const withPort = `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`
  return entry === '*' || [host, withPort].some(name => `.${name}`.endsWith(suffix))
}

function isInNetwork(host: string, network: string, bits: number): boolean {
  const [family, bitsMax] = isIP(network) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  if (isIP(network) === 0 || bits > bitsMax) return false
  const list = new BlockList()
  list.addSubnet(network, bits, family)
  return list.check(host, family)
}
