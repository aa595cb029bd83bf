/** Encodes a raw request path and query so that they are safe in headers and pages. */
export function encodeTarget(target: string): string {
  // Each character of a raw request target stands for one received byte, so percent-encode the characters one by one.
  return target.replaceAll(
    /[^\x21-\x7e]/g,
    octet => `%${octet.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
  )
}

/**
 * Returns a path that stays on this host: browsers read `//host/` and `/\host` as another host.
 *
 * @param path begins with `/`, or is empty
 */
export function localPath(path: string): string {
  return encodeTarget(`/${path.replace(/^[/\\]+/, '')}`)
}

/** Path and query of a request. */
export function targetOf(path: string, query: string | null): string {
  return query === null ? path : `${path}?${query}`
}
