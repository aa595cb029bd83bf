/** This router's entry in `via` (RFC 9110 §7.6.3). Readers of logs find Waiter by the comment. */
export function viaOf(httpVersion: string, router: { readonly routerId: string; readonly version: string }): string {
  return `${httpVersion} ${router.routerId} (waiter/${router.version})`
}

/** Clients of the original Waiter compare the whole `content-type`, so only a text that is not ASCII gets a charset. */
export function contentTypeOf(mediaType: string, body: string): string {
  return mediaType.startsWith('text/') && /\P{ASCII}/u.test(body) ? `${mediaType};charset=utf-8` : mediaType
}

/** Joins lines that many requests use. The result of `+` is a tree of pieces, which every write would walk again. */
export function joinLines(...lines: readonly string[]): string {
  return lines.join('')
}
