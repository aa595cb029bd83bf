/**
 * Returns this router's entry for the `via` header (RFC 9110 §7.6.3). The entry's comment, in parentheses, identifies
 * Waiter in logs.
 */
export function viaOf(httpVersion: string, router: { readonly routerId: string; readonly version: string }): string {
  return `${httpVersion} ${router.routerId} (waiter/${router.version})`
}

/** Adds a charset only to non-ASCII text, because clients of the original Waiter compare the whole `content-type`. */
export function contentTypeOf(mediaType: string, body: string): string {
  return mediaType.startsWith('text/') && /\P{ASCII}/u.test(body) ? `${mediaType};charset=utf-8` : mediaType
}

/**
 * Joins header lines into a flat string. With `+`, V8 would build a tree of string pieces (a rope), which every write
 * to a socket has to traverse again.
 */
export function joinLines(...lines: readonly string[]): string {
  return lines.join('')
}
