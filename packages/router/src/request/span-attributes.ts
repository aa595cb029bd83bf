/** Describes a request with the attributes of OpenTelemetry's conventions for HTTP spans. */
import { withBrackets } from '@waiter/base'
import type { ForwardTarget, RequestHead } from '@waiter/proxy'
import { HIDDEN_QUERY } from '../access-log/hide-query.ts'
import type { SpanEnd } from './tracer.ts'

const DEFAULT_PORTS = { http: 80, https: 443 } as const

export interface SpanRequest {
  readonly head: RequestHead
  readonly isSecure: boolean
  /** The fields that the service keeps out of logs and spans. */
  readonly redacted: readonly string[]
}

export type SpanBackend = Required<Pick<ForwardTarget, 'protocol' | 'host' | 'port'>>

/** Describes the request as the client made it, which may have been to a load balancer that ends TLS. */
export function serverAttributes(request: SpanRequest): SpanEnd['attributes'] {
  const { head, isSecure, redacted } = request
  const scheme = isSecure || /^https\b/i.test(head.get('x-forwarded-proto') ?? '') ? 'https' : 'http'
  const hasHost = head.host !== '' && !redacted.includes('host')
  return {
    'url.scheme': scheme,
    'url.path': pathOf(request),
    'url.query': queryOf(request),
    'server.address': hasHost ? head.host.replace(/^\[|\]$/g, '') : undefined,
    'server.port': hasHost ? Number(/:(\d{1,5})$/.exec(head.authority)?.[1] ?? DEFAULT_PORTS[scheme]) : undefined,
    'network.protocol.version': head.httpVersion === '2.0' ? '2' : head.httpVersion,
  }
}

/** Describes one attempt to send the request to an instance. */
export function clientAttributes(request: SpanRequest, { protocol, host, port }: SpanBackend): SpanEnd['attributes'] {
  const scheme = protocol === 'https' || protocol === 'h2' ? 'https' : 'http'
  const origin = `${scheme}://${withBrackets(host)}:${port}`
  const path = pathOf(request)
  const query = queryOf(request)
  return {
    'url.full': origin + (path?.startsWith('/') ? path : '') + (query === undefined ? '' : `?${query}`),
    'server.address': host,
    'server.port': port,
    'network.protocol.version': protocol === 'h2' || protocol === 'h2c' ? '2' : '1.1',
  }
}

function pathOf({ head, redacted }: SpanRequest): string | undefined {
  return redacted.includes('path') ? undefined : head.path
}

function queryOf({ head, redacted }: SpanRequest): string | undefined {
  return head.query === null || redacted.includes('query-string') ? undefined : HIDDEN_QUERY
}
