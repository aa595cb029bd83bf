import type { IncomingMessage } from 'node:http'
import type { KitchenOptions } from './options.ts'

const OPEN_PATHS: ReadonlySet<string> = new Set(['/bad-status', '/sleep'])

/**
 * Checks for Waiter's credentials, if WAITER_USERNAME and WAITER_PASSWORD are both set. They are in
 * `x-waiter-authorization`, or in `authorization` if the service does not receive the client's credentials.
 */
export function isAuthorized(request: IncomingMessage, path: string, options: KitchenOptions): boolean {
  const { WAITER_USERNAME, WAITER_PASSWORD } = process.env
  if (!WAITER_USERNAME || !WAITER_PASSWORD) return true
  if (OPEN_PATHS.has(path) || (path === '/status' && !options.enableHealthCheckAuthentication)) return true
  const expected = `Basic ${Buffer.from(`${WAITER_USERNAME}:${WAITER_PASSWORD}`).toString('base64')}`
  return [request.headers['x-waiter-authorization'], request.headers.authorization].includes(expected)
}
