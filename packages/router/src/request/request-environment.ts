import type { HeaderPair, Identity, RequestError } from '@waiter/auth'
import type { BackendProtocol, Exchange } from '@waiter/proxy'
import type { Descriptor, RequestTimeouts } from '@waiter/services'
import type { AccessLog } from '../access-log/access-log.ts'
import type { ServiceLogPart } from '../access-log/entries.ts'
import type { AsyncRequests } from '../async/async-requests.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { BackendAuthorization, OutgoingParts } from './backend-fields.ts'
import type { ProxiedRequest } from './proxied-request.ts'

/** What every request of this router shares. */
export interface RequestEnvironment {
  readonly nowMs: () => number
  readonly renderHeader: (name: string, value: string) => string
  /** Calls back once, unless the function that it returns is called before. */
  after(delayMs: number, callback: () => void): () => void
  readonly connectTimeoutMs: number
  /** Where this client reaches Waiter's API, for links. */
  readonly apiUrlOf: (exchange: Exchange) => string
  /** Undefined when it is switched off. */
  readonly accessLog: AccessLog | undefined
  /** `via` and the like: the same for every response to this router by a protocol. */
  readonly responseLinesOf: (protocol: BackendProtocol) => string
  /** Credentials, who asks, `via`, `x-forwarded-for` and the like. */
  requestLinesOf(request: OutgoingParts): string
  /** Knows whether work goes on behind an answer, and looks after its slot. */
  readonly asyncRequests: Pick<AsyncRequests, 'accept'>
  needService(runtime: ServiceRuntime, descriptor: Descriptor): void
  answerError(request: ProxiedRequest, error: RequestError): void
}

/** What one request is about. */
export interface ProxiedRequestParts {
  readonly exchange: Exchange
  readonly runtime: ServiceRuntime
  readonly descriptor: Descriptor
  readonly timeouts: RequestTimeouts
  /** What every line about this descriptor's requests has; undefined without a log. */
  readonly logPart: ServiceLogPart | undefined
  readonly cid: string
  /** Undefined without `x-waiter-debug`. */
  readonly debugHeaders: readonly HeaderPair[] | undefined
  /** Undefined when the token disables authentication. */
  readonly identity: Identity | undefined
  readonly authorization: BackendAuthorization
  /** What gates want the answer to say. */
  readonly answerHeaders: readonly (readonly [name: string, value: string])[]
  /** Path and query for the backend, when they are not the client's. */
  readonly requestTarget?: string | undefined
}
