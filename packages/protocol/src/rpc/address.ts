import { PORT_MAX, withBrackets } from '@waiter/base'

/** A network address. */
export interface HostAndPort {
  readonly host: string
  readonly port: number
}

const WITH_PORT = /^(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9._-]+)):(\d{1,5})$/

/** Formats an address as `host:port`, with an IPv6 host in brackets. */
export function formatAddress(host: string, port: number): string {
  return `${withBrackets(host)}:${port}`
}

/** Parses the format of `formatAddress`. Returns undefined for any other text. */
export function parseAddress(text: string): HostAndPort | undefined {
  const [, bracketed, plain, port] = WITH_PORT.exec(text) ?? []
  const host = bracketed ?? plain
  return host === undefined || Number(port) > PORT_MAX ? undefined : { host, port: Number(port) }
}
