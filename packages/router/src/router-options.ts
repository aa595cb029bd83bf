import type { StatsFs } from 'node:fs'
import type { AuthenticationSettings } from '@waiter/auth'
import type { Durations, Logger } from '@waiter/base'
import type { ControlReport } from '@waiter/protocol'
import type { ProxyLimits, ProxyServer, ProxyServerOptions, UpstreamTls } from '@waiter/proxy'
import type { EffectiveDescription, Entitlements, SecretSealer, ServicesConfig, TokenRecord } from '@waiter/services'
import type { DiskReport } from '@waiter/services/data'
import type { EjectionConfig, FindService } from '@waiter/slots'
import type { CertificateStatus } from '@waiter/status'
import type { KeyValueStore } from '@waiter/store'
import type { AccessLog } from './access-log/access-log.ts'
import type { ClusterLink } from './cluster/cluster-link.ts'
import type { Messages } from './errors/messages.ts'
import type { SupportInfo } from './errors/support-info.ts'
import type { ManagingAccounts } from './gates/account-gate.ts'
import type { CorsSettings } from './gates/cors-gate.ts'
import type { RouterGossipSettings } from './gossip/router-gossip.ts'
import type { SiblingMeasures } from './peers/sibling-measures.ts'
import type { SlotExchange } from './peers/slot-exchange.ts'
import type { Tracer } from './request/tracer.ts'

/** A router's copy of the automatic certificates in the store. */
export interface AutomaticCertificates {
  /** Resolves when the stored certificates have been read. */
  readonly ready: Promise<void>
  /** Watches the store until `stop`. */
  run(): Promise<void>
  stop(): void
  setToken(token: string, record: TokenRecord | undefined): void
  /** Returns true once this router answers the challenge. */
  confirmChallenge(name: string, challengeToken: string): Promise<boolean>
  describeToken(token: string): readonly CertificateStatus[]
  /** Describes the certificates that Waiter orders: all, or only those that the configuration asks for. */
  describeOrdered(scope: 'all' | 'configured'): readonly CertificateStatus[]
}

/** The settings and dependencies of a router. `startRouter` gives each part the ones that it needs. */
export interface RouterOptions {
  readonly routerId: string
  readonly nodeId: string
  /** The number of this worker in its node, from 1. Absent if the node has only one. */
  readonly worker?: number | undefined
  /** Collects the metrics of the node's other workers. Absent if there are none. */
  readonly measureSiblings?: (() => Promise<SiblingMeasures>) | undefined
  readonly services: ServicesConfig
  readonly entitlements: Entitlements
  readonly authentication: AuthenticationSettings
  readonly cors: CorsSettings
  /** How long a user's consent that a service runs as that user stays valid. */
  readonly consentMaxAgeSecs: number
  /** Addresses and networks of the proxies whose `x-forwarded-proto` is trusted. */
  readonly trustedProxies: readonly string[]
  /** If true, `/metrics` needs no login. */
  readonly hasPublicMetrics?: boolean
  /** Present if only some accounts of this machine may manage Waiter. */
  readonly managingAccounts?: ManagingAccounts | undefined
  /** Returns this router's first port if it has a public port too. Internal services answer only there. */
  readonly insidePort?: () => number | undefined
  /** Returns this router's HTTPS port, if it has one. */
  readonly httpsPort?: () => number | undefined
  /** Returns true if browsers can reach this host name by HTTPS. Absent without TLS. */
  readonly hasCertificate?: ((host: string) => boolean) | undefined
  /** Returns true if the certificate of this host name is valid and not self-signed. */
  readonly hasIssuedCertificate?: ((host: string) => boolean) | undefined
  /** True if other machines may log in over plain HTTP, although the router serves HTTPS. */
  readonly allowsPlainLogins?: boolean
  readonly store: KeyValueStore
  /**
   * The directory for store snapshots while they are sent or checked. It defaults to the system's temporary directory.
   */
  readonly spoolDirectory?: string
  /** The control nodes, for `/cluster/members`. */
  readonly cluster?: ClusterLink
  /** Creates the slot exchange. If it is absent, the router neither lends nor borrows slots. */
  readonly createSlotExchange?: (find: FindService) => SlotExchange
  /** Fetches the metrics of this node's control process. Returns undefined if the node has none. */
  readonly measureControl?: () => Promise<ControlReport> | undefined
  readonly readEventLoopDelay?: () => Durations
  /** Reads the disks to which this node writes, by the name of their directory. It leaves out a disk that does not answer. */
  readonly readDisks?: () => Promise<readonly (readonly [directory: string, disk: StatsFs])[]>
  /** Lists the full disks of the cluster's hosts. It does not wait for a slow disk or for the leader. */
  readonly listFullDisks?: () => Promise<readonly DiskReport[]>
  /** Absent if gossip is off. */
  readonly gossip?: RouterGossipSettings | undefined
  readonly createProxyServer: (options: ProxyServerOptions) => ProxyServer
  readonly renderHeader: (name: string, value: string) => string
  readonly ejection: EjectionConfig
  /** Undefined when the access log is off. The router closes it. */
  readonly accessLog?: AccessLog | undefined
  /** Undefined when tracing is off. The router closes it. */
  readonly tracer?: Tracer | undefined
  readonly connectTimeoutMs: number
  readonly clientIdleTimeoutMs: number
  /** TLS settings for connections to instances. */
  readonly upstreamTls?: UpstreamTls | undefined
  readonly handshakeTimeoutMs: number
  readonly handshakesMax: number
  /** If absent, the proxy's defaults apply. */
  readonly connectionLimits?: Pick<ProxyLimits, 'clientStreamsMax' | 'waitingBodiesBytesMax'>
  readonly webSocketAgeMsMax: number
  /** Returns the password of the user `waiter`, which the router sends to a service's instances. */
  readonly passwordFor: (serviceId: string) => string
  /** Returns the keys with which the relay of a link may sign its claim. Without them, no link works. */
  readonly linkKeysFor?: (claim: string) => readonly string[]
  /** Returns the URL by which the relays of links know this router, once it listens. */
  readonly ownUrl?: () => string | undefined
  /** Encrypts the secrets of tokens. */
  readonly secretSealer: SecretSealer
  /** The operator's replacements for Waiter's error messages. */
  readonly messages: Messages
  readonly supportInfo: readonly SupportInfo[]
  /** State of the certificates for `/state/tls`; absent without TLS. */
  readonly tlsState?: (() => unknown) | undefined
  /** Lists the certificates that come from files, in the order of the configuration; absent without TLS. */
  readonly listCertificateFiles?: (() => readonly { validFromMs: number; validToMs: number }[]) | undefined
  /** Absent without the section `acme`. */
  readonly acme?: AutomaticCertificates | undefined
  /** Warnings for the operator, shown by `/status`. */
  readonly warnings: () => readonly string[]
  /** Says which host's clock is off, for `waiter status`. */
  readonly findClockProblem?: () => string | undefined
  /** Resolves when the router has applied its first assignment. Until then it knows no instance. */
  readonly firstAssignment?: Promise<void>
  /** Returns why the router is cut off from its cluster, for `/ready`. `advice` replaces that to check the network. */
  readonly findContactProblem?: (advice?: string) => string | undefined
  /** Whether a router behind `router-service` passes `/ready`. */
  readonly isAnotherReady?: (() => Promise<boolean>) | undefined
  /** Says why a Kubernetes platform would refuse a service, for the warnings of a write. */
  readonly findRefusal?: (platform: string, effective: EffectiveDescription) => Promise<string | undefined>
  /** Effective configuration for `/settings`, secrets already hidden. */
  readonly settings: Readonly<Record<string, unknown>>
  readonly version: string
  /** Finishes running requests and ends the process, which its node then restarts (`POST /drain` with `crash=true`). */
  readonly endProcess?: () => void
  /** Called when the router starts or stops draining. */
  readonly onDrain?: (isDraining: boolean) => void
  readonly log: Logger
}
