import type { RequestError } from '@waiter/auth'
import type { OwnResponse, RequestHead } from '@waiter/proxy'
import type { ErrorContext } from './error-context.ts'

/** Maps the HTTP statuses of Waiter's errors to gRPC status codes. Other statuses become 2 (UNKNOWN). */
const CODES: Readonly<Record<number, number>> = {
  400: 3,
  401: 16,
  403: 7,
  404: 5,
  405: 12,
  408: 4,
  412: 9,
  413: 8,
  429: 14,
  500: 13,
  502: 14,
  503: 14,
  504: 4,
}
const UNKNOWN_CODE = 2
/**
 * The HTTP status of every gRPC response. With any other HTTP status, a client ignores `grpc-status` and derives its
 * own code.
 */
export const GRPC_HTTP_STATUS = 200
/** gRPC's UNAVAILABLE, which means that the backend is overloaded. */
const BUSY = '14'

const GRPC_CONTENT_TYPE = /^application\/grpc(?:$|[+;])/

/** Returns true for a gRPC call, which requires HTTP/2. */
export function isGrpcRequest(head: Pick<RequestHead, 'httpVersion' | 'get'>): boolean {
  return head.httpVersion === '2.0' && GRPC_CONTENT_TYPE.test(head.get('content-type') ?? '')
}

/** Checks whether a `grpc-status` means that the instance is overloaded. */
export function isBusyStatus(grpcStatus: string | undefined): boolean {
  return grpcStatus === BUSY
}

/** Maps the HTTP status of a Waiter error to a `grpc-status`. */
export function grpcStatusOf(status: number): string {
  return String(CODES[status] ?? UNKNOWN_CODE)
}

/** Renders an error as a trailers-only gRPC response. */
export function renderGrpcError(error: RequestError, context: Pick<ErrorContext, 'own'>): OwnResponse {
  return {
    status: GRPC_HTTP_STATUS,
    headers: [
      ['content-type', 'application/grpc'],
      ['grpc-status', grpcStatusOf(error.status)],
      ['grpc-message', encodeMessage([error.message, error.explanation ?? ''].join('\n'))],
      ...context.own,
      ...(error.headers ?? []),
    ],
  }
}

/** Percent-encodes a `grpc-message`: every character that is not printable ASCII, and `%` itself. */
function encodeMessage(message: string): string {
  return message
    .toWellFormed()
    .trim()
    .replaceAll(/\s*\n\s*/g, '; ')
    .replaceAll(/[^\x20-\x7e]+|%/g, text => (text === '%' ? '%25' : encodeURIComponent(text)))
}
