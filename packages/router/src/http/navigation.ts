import type { RequestHead } from '@waiter/proxy'

/** Crawlers and monitors that present themselves as browsers add their name or their address. */
const CRAWLER_AGENT = /bot|crawl|spider|compatible;|https?:/i
/** Browsers mark a prefetch or a preview with one of these headers. */
const PURPOSE_HEADERS = ['sec-purpose', 'purpose', 'x-purpose', 'x-moz']

/** Returns true if a browser sends the request to show its response to a person. */
export function isPersonsNavigation(
  request: Pick<RequestHead, 'method' | 'contentLength' | 'isUpgrade' | 'get'>,
): boolean {
  if (request.method !== 'GET' || request.contentLength !== 0 || request.isUpgrade) return false
  const agent = request.get('user-agent') ?? ''
  if (!agent.startsWith('Mozilla/') || CRAWLER_AGENT.test(agent)) return false
  if (!request.get('accept')?.includes('text/html') || request.get('accept-language') === undefined) return false
  if (PURPOSE_HEADERS.some(name => request.get(name) !== undefined)) return false
  const mode = request.get('sec-fetch-mode')
  // Over plain HTTP, browsers send no `sec-fetch-` headers. They send this header only when they navigate.
  if (mode === undefined) return request.get('upgrade-insecure-requests') === '1'
  return mode === 'navigate' && request.get('sec-fetch-dest') === 'document'
}
