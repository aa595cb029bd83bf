// Frameworks refuse a host that they do not know, and the list of an old version cannot be changed any more. So a service
// may get the token's own host name in place of a version's, and its redirects get the version's name back.
import type { RenamedHost, RequestHead } from '@waiter/proxy'
import { type Descriptor, splitVersionName } from '@waiter/services'

const ABSOLUTE_URL = /^((?:https?:)?\/\/)([^/?#:]+)(.*)$/i
const ENCODED_HOST = /(=https?%3A%2F%2F)([\w.-]+)/gi

/** Returns undefined unless the request's host is the address of a version. */
export function renameVersionHost({ discovery }: Descriptor, { host }: RequestHead): RenamedHost | undefined {
  const base = discovery.version?.place === 'host' ? splitVersionName(host)?.base : undefined
  return base === undefined ? undefined : { from: host, to: base }
}

/** Moves the URLs in a location's query, such as the callback of a login, to the version's host. */
export function queryOnVersionHost(location: string | undefined, { from, to }: RenamedHost): string | undefined {
  const moved = location?.replace(ENCODED_HOST, (whole, slashes, host) => (host === to ? slashes + from : whole))
  return moved === location ? undefined : moved
}

/** Returns the location on the version's host, or undefined if it does not point to the token's host. */
export function locationOnVersionHost(location: string | undefined, renamed: RenamedHost): string | undefined {
  const [, scheme, host, rest] = ABSOLUTE_URL.exec(location ?? '') ?? []
  return host?.toLowerCase() === renamed.to ? `${scheme}${renamed.from}${rest}` : undefined
}
