import type { Exchange, RequestHead } from '../contract/exchange.ts'

const ALLOWED = 'GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS'

/** A new exchange that has not yet been passed to `onExchange`. */
export interface FreshExchange extends Exchange {
  readonly head: RequestHead & { replaceField(lowerName: string, value: string): void }
}

/**
 * Decrements `Max-Forwards`, and responds instead of the backend if it is 0 (RFC 9110 §7.6.2). TRACE is then rejected,
 * because its response would reveal the headers that other proxies have added.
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
