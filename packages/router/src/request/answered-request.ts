import type { Slot } from '@waiter/slots'
import { targetOf } from '../http/own-targets.ts'
import type { ProxiedRequest } from './proxied-request.ts'
import type { RequestEnvironment } from './request-environment.ts'
import { fieldsOfLines } from '../async/ask-status.ts'
import type { AnsweredRequest } from '../async/async-requests.ts'

/** A longer `authorization` is not kept for as long as the work takes: there may be thousands. */
const AUTHORIZATION_CHARS_MAX = 8_192

/** A request that was answered 202, as those need it who may have to look after its slot. */
export function answeredRequest(
  { parts, protocol, requestTarget }: ProxiedRequest,
  slot: Slot,
  environment: Pick<RequestEnvironment, 'requestLinesOf'>,
): AnsweredRequest {
  const { exchange, runtime, descriptor, timeouts, cid } = parts
  const isKept = (parts.authorization?.length ?? 0) <= AUTHORIZATION_CHARS_MAX
  const lines = environment.requestLinesOf(isKept ? parts : { ...parts, authorization: '' })
  const target = requestTarget ?? targetOf(exchange.head.path, exchange.head.query)
  return {
    runtime,
    slot,
    base: { protocol, host: slot.host, port: slot.port, target },
    times: timeouts,
    isOpen: descriptor.isAuthenticationDisabled,
    isPreauthorized: descriptor.isPreauthorized,
    forwardsAuthorization: parts.authorization !== undefined,
    headers: () => ({ ...fieldsOfLines(lines), 'x-cid': cid }),
  }
}
