import { joinVersionName } from '../tokens/version-names.ts'
import { foldHost } from '../values/host-names.ts'

const LABEL_CHARS_MAX = 63
const URL_PARTS = /^(\w+:\/\/)([^/:]+)(.*)$/
/** Matches the names that anybody can register, such as `example.com` and `example.co.uk`. */
const REGISTERED = /^[^.]+\.(?:(?!localhost$|internal$)[^.]+|(?:ac|com?|edu|go|gov|ne|net|or|org)\.[a-z]{2})$/i
/** A Service of Kubernetes has no wildcard in the DNS. */
const IN_CLUSTER = /^[^.]+\.[^.]+\.svc(?:\.|$)/

/** Returns false for a name that no wildcard can cover: the address of `example.com` would be anybody's domain. */
export function hasVersionHosts(name: string): boolean {
  return !REGISTERED.test(foldHost(name))
}

/**
 * Derives the URLs of a version from those of its token.
 *
 * @param isTaken returns true for a name that another token had first
 */
export function versionUrls(
  tokenUrls: readonly string[],
  selector: string,
  isTaken: (host: string) => boolean,
): readonly string[] {
  return tokenUrls.flatMap(url => {
    const [, scheme, base = '', rest] = URL_PARTS.exec(url) ?? []
    const host = joinVersionName(base, selector)
    const isTooLong = host.split('.', 1)[0]!.length > LABEL_CHARS_MAX
    const isUsable = scheme !== undefined && !isTooLong && hasVersionHosts(base) && !IN_CLUSTER.test(base)
    return isUsable && !isTaken(host) ? `${scheme}${host}${rest}` : []
  })
}
