import { err, ok, type Result } from '@waiter/base'
import { foldHost, hostKey } from '../../values/host-names.ts'
import { TEXT_LIST_SCHEMA, withSchema } from '../../values/value-checks.ts'

/** The most entries in a token's `hosts`. */
export const HOSTS_MAX = 32
export const HOST_PREFIX_CHARS_MAX = 256
const NAME_CHARS_MAX = 253
const SHOWN_CHARS_MAX = 80
const WILDCARD = '*.'
const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/
/** Matches a path segment of characters that need no escape in a URL (RFC 3986, "unreserved"). */
const SEGMENT = /^[\w.~-]+$/

/** One entry of a token's `hosts`, in normal form. */
export interface HostEntry {
  /** The host name in lower-case ASCII, without a trailing dot. A wildcard begins with `*.`. */
  readonly name: string
  /** The path prefix without a trailing slash, such as `/api`. It is empty if the entry covers all paths. */
  readonly prefix: string
}

/**
 * Parses an entry such as `example.com`, `*.example.com` or `example.com/api`.
 *
 * @returns the entry, or the end of a sentence that says what is wrong
 */
export function parseHostEntry(text: string): Result<HostEntry, string> {
  if (text.includes('://')) return err('must not have a scheme: write example.com, not https://example.com')
  const slash = text.includes('/') ? text.indexOf('/') : text.length
  const name = parseName(text.slice(0, slash))
  if (!name.ok) return name
  const prefix = text.slice(slash).replace(/\/$/, '')
  if (prefix.length > HOST_PREFIX_CHARS_MAX)
    return err(`must have a path of at most ${HOST_PREFIX_CHARS_MAX} characters`)
  if (prefix.includes('*')) return err('must not have * in its path: example.com/api covers all paths below /api')
  const segments = prefix.split('/').slice(1)
  if (segments.some(segment => !SEGMENT.test(segment) || segment === '.' || segment === '..'))
    return err('must have a path of letters, digits and - . _ ~ between single slashes, without . or .. as a segment')
  return ok({ name: name.value, prefix })
}

function parseName(text: string): Result<string, string> {
  if (text.includes(':')) return err('must be a host name without a port, and not an IP address')
  if (/\P{ASCII}/u.test(text))
    return err('must be in the ASCII form that clients send: write xn--bcher-kva.example for bücher.example')
  const star = text.startsWith(WILDCARD) ? WILDCARD : ''
  const domain = foldHost(text.slice(star.length))
  if (domain.includes('*')) return err('may have * only as its whole first label, as in *.example.com')
  if (star.length + domain.length > NAME_CHARS_MAX)
    return err(`must have a name of at most ${NAME_CHARS_MAX} characters`)
  if (!domain.split('.').every(label => LABEL.test(label)))
    return err('must be a host name: labels of 1 to 63 letters, digits and inner hyphens, with dots between them')
  if (/(?:^|\.)\d+$/.test(domain)) return err('must be a host name, not an IP address')
  return ok(star + domain)
}

/** Validates the token key `hosts`. */
export const checkHosts = withSchema<readonly string[]>(TEXT_LIST_SCHEMA, (value, key) => {
  if (!Array.isArray(value) || value.length > HOSTS_MAX)
    return `${key} must be a list of at most ${HOSTS_MAX} host names, such as ["example.com", "example.com/api"].`
  const seen = new Set<string>()
  const lines = value.flatMap((text: unknown, index) => {
    if (typeof text !== 'string') return [`${key}[${index}] must be a string.`]
    const where = `${key}[${index}] (${JSON.stringify(text.slice(0, SHOWN_CHARS_MAX))})`
    const entry = parseHostEntry(text)
    if (!entry.ok) return [`${where} ${entry.error}.`]
    const normal = formatHostEntry(entry.value)
    if (seen.has(normal)) return [`${where} repeats an earlier entry.`]
    seen.add(normal)
    return []
  })
  return lines.length > 0 ? lines.join('\n') : undefined
})

/** Returns the valid entries in the `hosts` of a token, or of a request body that has not been validated. */
export function hostEntriesOf(token: { readonly hosts?: unknown } | undefined): readonly HostEntry[] {
  if (!Array.isArray(token?.hosts)) return []
  return token.hosts.slice(0, HOSTS_MAX).flatMap((text: unknown) => {
    const entry = typeof text === 'string' ? parseHostEntry(text) : undefined
    return entry?.ok ? [entry.value] : []
  })
}

export function formatHostEntry({ name, prefix }: HostEntry): string {
  return name + prefix
}

export function isWildcard(name: string): boolean {
  return name.startsWith('*')
}

/**
 * Returns the only wildcard that matches a name. The star stands for exactly one label, as in a certificate.
 *
 * @example wildcardOf('a.example.com') // '*.example.com'
 */
export function wildcardOf(name: string): string {
  const dot = name.indexOf('.')
  return dot < 0 ? '*' : `*${name.slice(dot)}`
}

/** Returns the key shared by a wildcard and all names that it matches. Names with different keys never overlap. */
export function domainKey(name: string): string {
  return wildcardOf(hostKey(name))
}
