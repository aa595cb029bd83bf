import type { AuthenticationSettings } from '@waiter/auth'
import type { Durations, Logger } from '@waiter/base'
import type { ControlReport } from '@waiter/protocol'
import type { ProxyServer, ProxyServerOptions, UpstreamTls } from '@waiter/proxy'
import type { Entitlements, ServicesConfig } from '@waiter/services'
import type { EjectionConfig, FindService } from '@waiter/slots'
import type { KeyValueStore } from '@waiter/store'
import type { SiblingMeasures } from './peers/sibling-measures.ts'
import type { SlotExchange } from './peers/slot-exchange.ts'
import type { AccessLog } from './access-log/access-log.ts'
import type { ClusterLink } from './cluster/cluster-link.ts'
import type { Messages } from './errors/messages.ts'
import type { SupportInfo } from './errors/support-info.ts'
import type { CorsSettings } from './gates/cors-gate.ts'
import type { RouterGossipSettings } from './gossip/router-gossip.ts'
import type { Tracer } from './request/tracer.ts'

/** What a router is made of; the composition root fills it in. */
export interface RouterOptions {
  readonly routerId: string
  readonly nodeId: string
  /** Which worker of its node, from 1; absent: the only one. */
  readonly worker?: number | undefined
  /** Asks the other workers of its node what they measured; absent: there are none. */
  readonly measureSiblings?: (() => Promise<SiblingMeasures>) | undefined
  readonly services: ServicesConfig
  readonly entitlements: Entitlements
  readonly authentication: AuthenticationSettings
  readonly cors: CorsSettings
  /** How long a consent lasts. */
  readonly consentMaxAgeSecs: number
  /** Addresses and networks of proxies in front of Waiter that say how clients came (`x-forwarded-proto`). */
  readonly trustedProxies: readonly string[]
  /** `/metrics` needs a login. */
  readonly hasPrivateMetrics?: boolean
  /** Where this router itself serves https, if it does. */
  readonly httpsPort?: () => number | undefined
  readonly store: KeyValueStore
  /** Where snapshots wait while they are sent or checked; the system's directory for temporary files when absent. */
  readonly spoolDirectory?: string
  /** The control nodes, for `/cluster/members`. */
  readonly cluster?: ClusterLink
  /** Absent: it neither lends slots to other routers nor borrows theirs. */
  readonly createSlotExchange?: (find: FindService) => SlotExchange
  /** Asks the control process of this node. It returns undefined if the node has none. */
  readonly measureControl?: () => Promise<ControlReport> | undefined
  readonly readEventLoopDelay?: () => Durations
  /** Absent: it does not gossip. */
  readonly gossip?: RouterGossipSettings | undefined
  readonly createProxyServer: (options: ProxyServerOptions) => ProxyServer
  readonly renderHeader: (name: string, value: string) => string
  readonly ejection: EjectionConfig
  /** One line per request; undefined when it is switched off. The router closes it. */
  readonly accessLog?: AccessLog | undefined
  /** Undefined when tracing is off. The router closes it. */
  readonly tracer?: Tracer | undefined
  readonly connectTimeoutMs: number
  readonly clientIdleTimeoutMs: number
  /** How instances are spoken to over TLS. */
  readonly upstreamTls?: UpstreamTls | undefined
  readonly handshakeTimeoutMs: number
  readonly handshakesMax: number
  readonly webSocketAgeMsMax: number
  /** Password of user `waiter` towards instances of a service. */
  readonly passwordFor: (serviceId: string) => string
  /** Sentences to say instead of Waiter's own. */
  readonly messages: Messages
  readonly supportInfo: readonly SupportInfo[]
  /** State of the certificates for `/state/tls`; absent without TLS. */
  readonly tlsState?: (() => unknown) | undefined
  /** Warnings for the operator, shown by `/status`. */
  readonly warnings: () => readonly string[]
  /** Returns why the router is cut off from its cluster, for `/ready`. */
  readonly findContactProblem?: () => string | undefined
  /** Effective configuration for `/settings`, secrets already hidden. */
  readonly settings: Readonly<Record<string, unknown>>
  readonly version: string
  /** Finishes what runs and ends the process; its node starts a fresh one (`POST /drain` with `crash=true`). */
  readonly endProcess?: () => void
  /** It drains, or not any more. */
  readonly onDrain?: (isDraining: boolean) => void
  readonly log: Logger
}
