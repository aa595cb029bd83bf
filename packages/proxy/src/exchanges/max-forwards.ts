import type { Exchange, RequestHead } from '../contract/exchange.ts'

const ALLOWED = 'GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS'

/** An exchange before its owner has seen it. */
export interface FreshExchange extends Exchange {
  readonly head: RequestHead & { replaceField(lowerName: string, value: string): void }
}

/**
 * RFC 9110 §7.6.2: a proxy counts `Max-Forwards` down, and at 0 answers instead of the backend. TRACE is then refused,
 * since its response would show what other proxies have added.
 *
 * @returns false when the exchange has been answered
 */
export function countForward(exchange: FreshExchange): boolean {
  const { head } = exchange
  const { method } = head
  if (method !== 'OPTIONS' && method !== 'TRACE') return true
  const left = head.get('max-forwards')
  if (left === undefined || !/^\d{1,15}$/.test(left)) return true
  if (Number(left) === 0) {
    exchange.respond({ status: method === 'TRACE' ? 405 : 200, headers: [['allow', ALLOWED]] })
    return false
  }
  head.replaceField('max-forwards', String(Number(left) - 1).padStart(left.length, '0'))
  return true
}
