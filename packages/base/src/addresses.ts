/** A socket that serves both families writes IPv4 addresses behind this prefix (RFC 4291, section 2.5.5.2). */
export const IPV4_MAPPED_PREFIX = '::ffff:'
export const PORT_MAX = 65_535

/** Returns `10.0.0.1` for `::ffff:10.0.0.1`, and any other address unchanged. */
export function withoutIpv4Mapping(address: string): string {
  return address.startsWith(IPV4_MAPPED_PREFIX) && address.includes('.')
    ? address.slice(IPV4_MAPPED_PREFIX.length)
    : address
}

/** Writes a host as URLs do, so that a port can follow: an IPv6 address gets brackets. */
export function withBrackets(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}

/** Returns `::1` for `[::1]`, and any other host unchanged. */
export function withoutBrackets(host: string): string {
  return host.startsWith('[') && host.endsWith(']') ? host.slice(1, -1) : host
}
