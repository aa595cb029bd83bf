// The address of a version is a name of its token, with `---` and a tag or the version's id after the first label.
const SEPARATOR = '---'
export const VERSION_ID_CHARS = 10
export const TAG_CHARS_MAX = 20
export const TAG_RULE: string = `A tag begins with a letter, has at most ${TAG_CHARS_MAX} lower-case letters, digits and single dashes, and does not look like the id of a version`
const VERSION_ID = new RegExp(`^[0-9a-f]{${VERSION_ID_CHARS}}$`)
const TAG = /^[a-z][a-z0-9]*(?:-[a-z0-9]+)*$/

/** The parts of an address. */
export interface VersionName {
  /** The token's name, or one of its host names. */
  readonly base: string
  /** A tag or the id of a version, in lower case. */
  readonly selector: string
}

export function isVersionId(text: string): boolean {
  return VERSION_ID.test(text)
}

export function isTagName(text: string): boolean {
  return text.length <= TAG_CHARS_MAX && TAG.test(text) && !isVersionId(text)
}

/**
 * The selector stays in the first label, so that a wildcard in the DNS or in a certificate covers the address too. It
 * comes last there, because certificate authorities refuse a label such as `v1--x`.
 *
 * @example joinVersionName('shop.example.com', 'v1') // 'shop---v1.example.com'
 */
export function joinVersionName(base: string, selector: string): string {
  return base.replace(/^[^.]*/, label => label + SEPARATOR + selector)
}

/** Returns undefined if the name does not have the form of an address. */
export function splitVersionName(name: string): VersionName | undefined {
  const labelEnd = name.includes('.') ? name.indexOf('.') : name.length
  const at = name.lastIndexOf(SEPARATOR, labelEnd - SEPARATOR.length)
  if (at <= 0) return undefined
  const selector = name.slice(at + SEPARATOR.length, labelEnd).toLowerCase()
  const base = name.slice(0, at) + name.slice(labelEnd)
  return isVersionId(selector) || isTagName(selector) ? { base, selector } : undefined
}
