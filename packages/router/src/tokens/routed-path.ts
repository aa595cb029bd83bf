import type { RequestHead } from '@waiter/proxy'

/** Matches the start of the paths of Waiter's consent and interstitial pages, which the application's path follows. */
const PAGE = /^\/waiter-(?:consent|interstitial)(?=\/|$)/

/**
 * Returns the path that chooses among the path prefixes of a host. Waiter's pages belong to the token of the path that
 * they lead to. The consent form names that path in the query parameter `path`.
 */
export function routedPathOf({ path, query }: Pick<RequestHead, 'path' | 'query'>): string {
  if (!path.startsWith('/waiter-')) return path
  return path.replace(PAGE, '') || (new URLSearchParams(query ?? '').get('path') ?? '/')
}
