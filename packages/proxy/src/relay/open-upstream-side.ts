import { withBrackets } from '@waiter/base'
import type { ForwardTarget } from '../contract/exchange.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import { Http2UpstreamSide } from './http2-upstream-side.ts'
import type { OutgoingRequest } from './request-fields.ts'
import { idFieldOf } from './request-id.ts'
import type { RelayUpstream, RelayUpstreamHandler } from './sides.ts'
import { TranslatingUpstream } from './translating-upstream.ts'

/** Creates the upstream side for the target's protocol, in a relay where at least one side uses HTTP/2. */
export function openUpstreamSide(
  context: EngineContext,
  target: ForwardTarget,
  head: OutgoingRequest['head'],
  handler: RelayUpstreamHandler,
): RelayUpstream {
  const { requestTarget, extraRequestHead, changedRequestField, protocol = 'http' } = target
  const request: OutgoingRequest = {
    head,
    policy: context.policy.hiding(target.hiddenCookies),
    extraRequestHead,
    idField: idFieldOf(target.requestId),
    target: requestTarget,
    changedField: changedRequestField,
    renamedHost: target.renamedHost,
    defaultAuthority: head.authority === '' ? `${withBrackets(target.host)}:${target.port}` : '',
  }
  if (protocol === 'http' || protocol === 'https') return new TranslatingUpstream(context, target, request, handler)
  return new Http2UpstreamSide(context, protocol === 'h2' ? context.upstreamTls : undefined, target, request, handler)
}
