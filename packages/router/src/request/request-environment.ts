import type { HeaderPair, Identity, RequestError } from '@waiter/auth'
import type { Clock } from '@waiter/base'
import type { BackendProtocol, Exchange } from '@waiter/proxy'
import type { Descriptor, RequestTimeouts } from '@waiter/services'
import type { QueuedRequest } from '@waiter/slots'
import type { AccessLog } from '../access-log/access-log.ts'
import type { ServiceLogPart } from '../access-log/entries.ts'
import type { AsyncRequests } from '../async/async-requests.ts'
import type { CallCounts, CallingService } from '../metrics/call-counts.ts'
import type { Caller } from '../routes/caller.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { RequestLoad } from '../services/unreported-requests.ts'
import type { AddressChecks } from '../versions/address-checks.ts'
import type { AddressedStreams } from '../versions/addressed-streams.ts'
import type { BackendAuthorization, OutgoingParts } from './backend-fields.ts'
import type { BacklogPacer } from './backlog-pacer.ts'
import type { RequestSession } from './request-session.ts'

/** The dependencies that all requests of this router share. */
export interface RequestEnvironment extends Pick<Clock, 'nowMs' | 'schedule'> {
  readonly renderHeader: (name: string, value: string) => string
  readonly connectTimeoutMs: number
  /** Returns the URL at which this client reaches Waiter's API, for use in links. */
  readonly apiUrlOf: (exchange: Exchange) => string
  /** Undefined if the access log is disabled. */
  readonly accessLog: AccessLog | undefined
  /** Returns `via` and the other response lines that are constant for a protocol and a descriptor. */
  readonly responseLinesOf: (protocol: BackendProtocol, descriptor: Descriptor) => string
  /**
   * Returns the header lines that Waiter adds to a request: credentials, identity, `via`, `x-forwarded-for` and the
   * like.
   */
  requestLinesOf(request: OutgoingParts): string
  /** Names the client with which a request takes turns: its user, or else its address. */
  clientOf(parts: ProxiedRequestParts): Caller
  /** Detects work that continues after a response, and holds its slot. */
  readonly asyncRequests: Pick<AsyncRequests, 'accept'>
  readonly calls: Pick<CallCounts, 'note'>
  readonly addressedStreams: Pick<AddressedStreams, 'add' | 'delete'>
  readonly addressChecks: Pick<AddressChecks, 'prepare' | 'reachOf' | 'noteAnswer'>
  readonly backlog: Pick<BacklogPacer, 'add' | 'isPostponing'>
  /** Called when a request begins to wait for a service of which this router has no instance. */
  needService(request: WaitingRequest): void
  /** Called when a request waits for an instance again after a failed attempt. */
  onRequeued(request: WaitingRequest): void
  /** Returns true if another version may have the file that the request's own version lacks. */
  mayHaveAsset(parts: ProxiedRequestParts): boolean
  /** Takes over such a request, whose response has been dropped. */
  seekAsset(parts: ProxiedRequestParts): void
  answerError(request: FailedRequest, error: RequestError): void
}

/** A request in the queue of its service, which may be moved to another version. */
export interface WaitingRequest extends QueuedRequest {
  readonly parts: ProxiedRequestParts
  /** True if an instance may already have received the request. */
  readonly isRepeated: boolean
  /** Returns the inputs with which to send the request again, or undefined if it no longer waits. */
  leaveQueue(): ProxiedRequestParts | undefined
}

/** A request that Waiter answers with an error of its own. */
export interface FailedRequest {
  readonly parts: ProxiedRequestParts
  readonly context: ProxiedRequestParts
  readonly instanceId: string | null
}

/** The inputs of one proxied request. */
export interface ProxiedRequestParts {
  readonly exchange: Exchange
  readonly runtime: ServiceRuntime
  readonly descriptor: Descriptor
  readonly timeouts: RequestTimeouts
  /** The log fields that this descriptor's requests share. Undefined if the request log is off. */
  readonly logPart: ServiceLogPart | undefined
  readonly cid: string
  /** Undefined without `x-waiter-debug`. */
  readonly debugHeaders: readonly HeaderPair[] | undefined
  /** Undefined when the token disables authentication. */
  readonly identity: Identity | undefined
  /** Set if a service has sent the request. */
  readonly from?: CallingService | undefined
  readonly authorization: BackendAuthorization
  /** The response headers that the admission checks add. */
  readonly answerHeaders: readonly (readonly [name: string, value: string])[]
  /** Set if the service has `affinity`. */
  readonly session?: RequestSession | undefined
  /** The path and query for the backend, if they differ from the client's. */
  readonly requestTarget?: string | undefined
  /** True if the result must not count for or against the version. */
  readonly isUnjudged?: boolean | undefined
  /** True if no other version has had the asset, so that the client gets this version's answer. */
  readonly isAssetMissing?: boolean
  /** Set for a `no-wake` request, which is counted here instead of in `runtime`. */
  readonly load?: RequestLoad
}
