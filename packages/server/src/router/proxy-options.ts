import { OWN_COOKIES, type RequestAuthentication, withoutOwnCookies } from '@waiter/auth'
import { systemClock } from '@waiter/base/node'
import type { ProxyServerOptions } from '@waiter/proxy'
import {
  createLinkGreeting,
  FORWARDED_FIELDS,
  type OwnAnswers,
  type Pipeline,
  type RouterOptions,
} from '@waiter/router'
import { createStreamLimitWarning } from './stream-limit-warning.ts'

/**
 * The CORS response headers that Waiter sets itself. They must not be duplicated by an instance's response, because
 * browsers refuse a response that has them twice.
 */
const CORS_ANSWERS = ['access-control-allow-origin', 'access-control-allow-credentials']

interface ProxyParts {
  readonly pipeline: Pick<Pipeline, 'handle'>
  readonly authentication: Pick<RequestAuthentication, 'privateHeaders'>
  readonly ownAnswers: Pick<OwnAnswers, 'renderRefusal'>
}

/** Returns the limits, header rules and callbacks of a router's proxy server. */
export function proxyOptionsOf(
  options: RouterOptions,
  { pipeline, authentication, ownAnswers }: ProxyParts,
): ProxyServerOptions {
  return {
    limits: {
      clientIdleTimeoutMs: options.clientIdleTimeoutMs,
      handshakeTimeoutMs: options.handshakeTimeoutMs,
      handshakesMax: options.handshakesMax,
      webSocketAgeMsMax: options.webSocketAgeMsMax,
      ...options.connectionLimits,
    },
    headerPolicy: {
      // Drop the client's `x-cid`, because the router sends one validated value itself (see `contextOf`). With tracing
      // on, drop the trace's headers too, because the tracer sends its own.
      dropRequest: {
        names: ['x-cid', ...authentication.privateHeaders, ...(options.tracer ? ['traceparent', 'tracestate'] : [])],
        prefixes: ['x-waiter-'],
      },
      withholdRequest: ['authorization', ...FORWARDED_FIELDS],
      rewriteRequest: { cookie: withoutOwnCookies },
      dropResponse: { names: ['x-cid', ...CORS_ANSWERS], prefixes: [] },
      dropResponseCookiePrefixes: OWN_COOKIES,
    },
    upstreamTls: options.upstreamTls ?? {},
    greet: createLinkGreeting({
      keysFor: options.linkKeysFor ?? (() => []),
      ownUrl: () => options.ownUrl?.(),
      insidePort: () => options.insidePort?.(),
    }),
    onExchange: exchange => pipeline.handle(exchange),
    renderError: (status, message, head) => ownAnswers.renderRefusal(status, message, head),
    onRefusal: refusal => options.accessLog?.refused(refusal),
    onStreamLimit: createStreamLimitWarning(options.log, systemClock.nowMs),
    log: options.log,
  }
}
