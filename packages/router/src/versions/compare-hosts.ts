// Decides from an application's answers whether it takes the address of a version for its own name.
import type { RenamedHost } from '@waiter/proxy'
import type { Page } from '../http/ask-page.ts'

/** Which requests may carry the address: none, only those without `Origin`, or forms and WebSockets too. */
export type Reach = 'none' | 'pages' | 'all'

/** An application gives these answers to a host that it does not know, and also to a path that it does not have. */
export const REFUSALS: ReadonlySet<number> = new Set([400, 403, 404, 405, 421, 500])
/** Times, counters, nonces and the like differ between any two answers. */
const VARIABLE_WORD = /\d|.{16}/
const WORD = /[\w+/=-]+/g
/** A page is cut off when it is read, and a longer host name moves the cut. */
const COMPARED_CHARS_MAX = 16_384
/** A longer or less regular path may be a link that works only once. */
const PLAIN_PATH = /^(?:\/[a-z._-]{0,16}\d{0,4}){1,5}$/

/** Returns whether a page is the same under both names, or undefined if it is refused under both. */
export function isSamePage(named: Page, addressed: Page, { from, to }: RenamedHost): boolean | undefined {
  if (named.status !== addressed.status) return false
  if (REFUSALS.has(named.status) || named.status >= 500) return undefined
  const essenceOf = (page: Page): string =>
    textOf(page)
      .replaceAll(from, to)
      .replace(WORD, word => (VARIABLE_WORD.test(word) ? '' : word))
      .slice(0, COMPARED_CHARS_MAX)
  return essenceOf(named) === essenceOf(addressed)
}

/**
 * A GET says nothing about the `Origin` that forms and WebSockets need. Returns true if there is a sign that the application
 * takes its origin from each request: the page links to the very origin of the address, and no setting names the token's.
 */
export function followsOrigin(addressed: Page, origin: string, { to }: RenamedHost, settings: string): boolean {
  const text = textOf(addressed).replaceAll('\\/', '/')
  const isLinked = text.includes(origin) || text.includes(encodeURIComponent(origin))
  return isLinked && !settings.toLowerCase().includes(to)
}

export function mayBeRepeated(method: string, path: string): boolean {
  return method === 'GET' && PLAIN_PATH.test(path)
}

function textOf({ headers, body }: Page): string {
  return `${headers['location'] ?? ''}\n${headers['link'] ?? ''}\n${body}`
}
