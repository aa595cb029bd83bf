export type HeaderPair = readonly [name: string, value: string]

/** Percent-encodes the characters that are not allowed in a header. Paths and user names may contain any character. */
export function toHeaderValue(text: string): string {
  return text
    .toWellFormed()
    .trim()
    .replaceAll(/[^\x20-\x7e]+/g, encodeURIComponent)
}
