import { BlockList, isIP } from 'node:net'
import { attempt } from '../tolerate.ts'

const LOOPBACK = /^(?:(?:.*\.)?localhost|127(?:\.\d+){3}|\[::1\])$/

export function isLoopbackUrl({ hostname }: URL): boolean {
  return LOOPBACK.test(hostname)
}

/**
 * Returns the HTTP proxy for a URL, or undefined if there is none or `noProxy` covers the URL.
 *
 * @param variables the values of variables such as `HTTPS_PROXY` and `NO_PROXY`
 */
export function findProxy(url: URL, variables: { readonly proxy: string; readonly noProxy: string }): URL | undefined {
  const proxy = URL.parse(variables.proxy.includes('://') ? variables.proxy : `http://${variables.proxy}`)
  if (proxy === null || !/^https?:$/.test(proxy.protocol)) return undefined
  const exceptions = variables.noProxy.toLowerCase().match(/[^\s,]+/g) ?? []
  if (exceptions.some(entry => covers(entry, url))) return undefined
  proxy.username = escapeStrayPercent(proxy.username)
  proxy.password = escapeStrayPercent(proxy.password)
  return proxy
}

/** Escapes a literal `%` in a proxy password. Users often leave it unescaped, which makes Node throw. */
function escapeStrayPercent(text: string): string {
  return attempt(() => decodeURIComponent(text)) === undefined ? text.replaceAll('%', '%25') : text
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
