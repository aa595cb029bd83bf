export type HeaderPair = readonly [name: string, value: string]

/** Percent-encodes what a header cannot carry: paths and user names may hold any character. */
export function toHeaderValue(text: string): string {
  return text
    .toWellFormed()
    .trim()
    .replaceAll(/[^\x20-\x7e]+/g, encodeURIComponent)
}
