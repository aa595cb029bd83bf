import { type CallOptions, Metadata, type ServiceError, status } from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'

/** The default timeout of a call. It is short because a user is waiting for the result. */
export const CALL_TIMEOUT_MS = 5_000

type Start<Response> = (
  metadata: Metadata,
  options: Partial<CallOptions>,
  callback: (error: ServiceError | null, response: Response) => void,
) => { cancel(): void }

/**
 * Makes a unary gRPC call. If the signal aborts, the call fails as if the server were unreachable.
 *
 * @throws WaiterError the remote node's error, or `WTR_CONTROL_UNREACHABLE` (503, retryable)
 */
export function callUnary<Response>(
  start: Start<Response>,
  timeoutMs: number = CALL_TIMEOUT_MS,
  signal?: AbortSignal,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const cancel = (): void => call.cancel()
    const call = start(new Metadata(), { deadline: Date.now() + timeoutMs }, (error, response) => {
      signal?.removeEventListener('abort', cancel)
      if (error === null) resolve(response)
      else reject(fromServiceError(error))
    })
    if (signal?.aborted) cancel()
    else signal?.addEventListener('abort', cancel, { once: true })
  })
}

/** The request and the response of a generated client's unary method. Its last overload has all four parameters. */
type Messages<Method> = Method extends (
  request: infer Request,
  metadata: Metadata,
  options: Partial<CallOptions>,
  callback: (error: ServiceError | null, response: infer Response) => void,
) => unknown
  ? { request: Request; response: Response }
  : never
export type RequestOf<Method> = Messages<Method>['request']
export type ResponseOf<Method> = Messages<Method>['response']

/** Calls a unary method of a generated client by its name, which also gives the types. See {@link callUnary}. */
export function callMethod<Client, Name extends keyof Client>(
  client: Client,
  name: Name,
  request: RequestOf<Client[Name]>,
  timeoutMs?: number,
  signal?: AbortSignal,
): Promise<ResponseOf<Client[Name]>> {
  const method = client[name] as (...args: unknown[]) => { cancel(): void }
  return callUnary((...rest) => method.call(client, request, ...rest), timeoutMs, signal)
}

/** Creates the error for a call to a node that is not the leader. Such a call has no effect. */
export function notLeader(leaderId: string): WaiterError {
  const who = leaderId === '' ? 'no leader is known at present' : `${leaderId} leads`
  return new WaiterError(`this control node does not lead; ${who}`, {
    code: 'WTR_NOT_LEADER',
    status: 503,
    retryable: true,
  })
}

/** Converts an error to a gRPC error. Its text starts with the `WTR_` code, and its cause is not sent. */
export function toServiceError(error: unknown): ServiceError {
  const isKnown = error instanceof WaiterError
  const details = isKnown ? `${error.code}: ${error.message}` : 'WTR_INTERNAL: internal error'
  const code = !isKnown ? status.INTERNAL : error.retryable ? status.UNAVAILABLE : status.FAILED_PRECONDITION
  const metadata = new Metadata()
  if (isKnown) metadata.set(STATUS_KEY, String(error.status))
  return Object.assign(new Error(details), { code, details, metadata })
}

/** The metadata key that carries an error's HTTP status. */
const STATUS_KEY = 'waiter-status'

/** The gRPC statuses after which a retry may succeed. The call had no effect, or its outcome is unknown. */
const UNREACHABLE: ReadonlySet<status> = new Set([status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.UNAUTHENTICATED])

const REFUSAL = /^(WTR_[A-Z_]+): (.*)$/s
/** A refusal during the handshake, in the words with which grpc-js reports a failed connection. */
const REFUSED_CONNECTION = /^No connection established\. Last error: Error: (WTR_[A-Z_]+): (.*)\. Resolution note: /s

/** Rebuilds the error that the remote node sent. */
export function fromServiceError(error: ServiceError): WaiterError {
  // Failed authentication between nodes counts as unreachable, because the user whose HTTP request caused this call is
  // not at fault and may retry.
  const isUnreachable = error.code !== undefined && UNREACHABLE.has(error.code)
  const details = error.details ?? ''
  const [, code, message] = REFUSAL.exec(details) ?? REFUSED_CONNECTION.exec(details) ?? []
  if (code !== undefined && message !== undefined)
    return new WaiterError(message, {
      code,
      status: isUnreachable ? 503 : statusOf(error),
      retryable: isUnreachable,
      cause: error,
    })
  return new WaiterError('no control node answers: tokens and services cannot be changed now, try again shortly', {
    code: 'WTR_CONTROL_UNREACHABLE',
    status: 503,
    retryable: true,
    cause: error,
  })
}

/** Returns the HTTP status that the remote node sent with the error, or 500 if it sent none. */
function statusOf(error: ServiceError): number {
  const given = Number(error.metadata?.get(STATUS_KEY)[0])
  return Number.isInteger(given) && given >= 400 && given < 600 ? given : 500
}

/** Starts a unary call on the client that it is given. */
export type ClientCall<Client, Response> = (client: Client, ...rest: Parameters<Start<Response>>) => { cancel(): void }
