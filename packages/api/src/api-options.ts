import type { ClusterReleases } from '@waiter/protocol/releases'
import type { RouterOptions } from '@waiter/router'

/** The options of the router that API handlers read. Secrets are not among them. */
export type ApiOptions = Pick<
  RouterOptions,
  | 'routerId'
  | 'nodeId'
  | 'worker'
  | 'version'
  | 'settings'
  | 'services'
  | 'entitlements'
  | 'store'
  | 'secretSealer'
  | 'spoolDirectory'
  | 'cluster'
  | 'log'
  | 'messages'
  | 'supportInfo'
  | 'renderHeader'
  | 'connectTimeoutMs'
  | 'ejection'
  | 'accessLog'
  | 'tracer'
  | 'hasPrivateMetrics'
  | 'insidePort'
  | 'measureControl'
  | 'measureSiblings'
  | 'readEventLoopDelay'
  | 'readDisks'
  | 'listFullDisks'
  | 'listCertificateFiles'
  | 'findClockProblem'
  | 'findContactProblem'
  | 'isAnotherReady'
  | 'findRefusal'
  | 'tlsState'
  | 'acme'
  | 'warnings'
> & {
  /** The archives of deployed code. Absent if the tokens are in Redis. */
  readonly releases?: ClusterReleases | undefined
}
