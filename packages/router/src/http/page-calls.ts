/** The parts of a request that show what a browser wants. Only the headers exist if no client has sent it. */
export interface HeaderReader {
  readonly method?: string
  readonly path?: string
  readonly authority?: string
  get(lowerName: string): string | undefined
}

/** Returns true if the request may load a page. That is presumed of a GET which says nothing about its purpose. */
export function mayLoadPage(head: HeaderReader): boolean {
  if (head.method !== 'GET') return false
  const destination = head.get('sec-fetch-dest')
  if (destination !== undefined) return destination === 'document' || destination === 'iframe'
  return head.get('referer') === undefined || acceptsHtml(head)
}

export function acceptsHtml(head: HeaderReader): boolean {
  return head.get('accept')?.includes('text/html') === true
}

/** Returns true if a page of the request's own host has sent it. Over plain HTTP, browsers send no `sec-fetch-` headers. */
export function isFromOwnHost(head: HeaderReader): boolean {
  return head.get('sec-fetch-site') === 'same-origin' || findPagePath(head) !== undefined
}

/** Returns the path of the page that has sent the request, if that is on the same host. */
export function findPagePath(head: HeaderReader): string | undefined {
  const [, authority, path] = /^https?:\/\/([^/]+)([^?]*)/.exec(head.get('referer') ?? '') ?? []
  return authority === head.authority ? path : undefined
}
