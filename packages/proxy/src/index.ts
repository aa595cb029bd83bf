/**
 * The proxy engine of the data plane. It parses HTTP/1.1 and HTTP/2 from raw sockets, and presents each request as an
 * `Exchange`.
 *
 * **Purpose.** Parse strictly, relay fast, and report each request's outcome exactly once. The owner (the code that
 * embeds the engine) decides where a request goes; the engine knows hosts and ports, never services.
 *
 * **Contract.** `createProxyServer({ onExchange, headerPolicy, log })`, then `listen`. `onExchange` runs synchronously
 * for each valid request; the owner calls `forward` or `respond`/`respondStream` at once or later, and again after each
 * outcome that leaves the client waiting (see `Outcome`). Lines given as `extraRequestHead` and `extraResponseHead` must
 * come from `renderHeader`: the engine copies them to the wire as they are.
 *
 * **What it does not do.** Access logs, retries on another backend, `x-forwarded-*`, health checks: those
 * belong to other layers or are the owner's policy. README.md draws the layers and lists what is refused.
 */

export type { Claim, Party, SharedResource } from './contract/claim.ts'
export type {
  BackendProtocol,
  Exchange,
  ForwardTarget,
  HeaderGetter,
  OwnResponse,
  RenamedHost,
  RequestHead,
  SocketEnds,
  StreamWriter,
} from './contract/exchange.ts'
export type { Greet } from './contract/greeting.ts'
export { isValidHeaderName, isValidHeaderValue, renderHeader } from './contract/header-lines.ts'
export type { HeaderPolicy } from './contract/header-policy.ts'
export { DEFAULT_LIMITS, type ProxyLimits } from './contract/limits.ts'
export type { ClientPhase, FailureReason, NotSentReason, Outcome } from './contract/outcome.ts'
export { createProxyServer } from './create-proxy-server.ts'
export type {
  ListenOptions,
  ProxyServer,
  ProxyServerOptions,
  ProxyStats,
  Refusal,
  RenderError,
} from './proxy-server.ts'
export type { UpstreamTls } from './sockets/upstream-socket.ts'
export { type Clock, systemClock } from './time/clock.ts'
export { Certificate, type CertificatePem, loadCertificate, type TlsVersion } from './tls/certificate.ts'
export { normalizeServerName } from './tls/sni-table.ts'
export type { Certificates, TlsTerms } from './tls/tls-listener.ts'
