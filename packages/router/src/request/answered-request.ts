import { targetOf } from '@waiter/auth'
import type { Descriptor } from '@waiter/services'
import type { Slot } from '@waiter/slots'
import { fieldsOfLines } from '../async/ask-status.ts'
import type { AnsweredRequest } from '../async/async-requests.ts'
import { WITHOUT_CLIENT } from './backend-fields.ts'
import type { RequestEnvironment } from './request-environment.ts'
import type { TargetedRequest } from './targeted-request.ts'

/**
 * A longer `authorization` header is not kept in memory during asynchronous work, because thousands of such requests
 * may be pending.
 */
const AUTHORIZATION_CHARS_MAX = 8_192

/** Collects the data that `AsyncRequests` needs to hold the slot of a request that got a 202. */
export function answeredRequest(
  { parts, protocol, requestTarget }: TargetedRequest,
  slot: Slot,
  environment: Pick<RequestEnvironment, 'requestLinesOf'>,
): AnsweredRequest {
  const { exchange, runtime, descriptor, timeouts, cid } = parts
  const { mode, clientLines } = parts.authorization
  const isKept = clientLines.length <= AUTHORIZATION_CHARS_MAX
  const lines = environment.requestLinesOf(isKept ? parts : { ...parts, authorization: WITHOUT_CLIENT[mode] })
  const target = requestTarget ?? targetOf(exchange.head.path, exchange.head.query)
  return {
    runtime,
    slot,
    base: { protocol, host: slot.host, port: slot.port, target },
    times: timeouts,
    isOpen: descriptor.isAuthenticationDisabled,
    isPreauthorized: descriptor.isPreauthorized,
    token: onlyTokenOf(descriptor),
    authorizationMode: mode,
    headers: () => ({ ...fieldsOfLines(lines), 'x-cid': cid }),
  }
}

function onlyTokenOf({ tokens, hasDescriptionHeaders, discovery }: Descriptor): string {
  return hasDescriptionHeaders || discovery.names.length !== 1 ? '' : (tokens[0]?.token ?? '')
}
