/** What kind of request it was, as the log calls it. */
export type RequestType = 'waiter-api' | 'waiter-proxy' | 'ping' | 'websocket-upgrade' | 'async-status-check'

/** What is the same in every line about one descriptor's requests; made once. */
export interface ServiceLogPart {
  readonly json: Uint8Array
  readonly redacted: ReadonlySet<string>
  readonly backendProto: string
  /** Parts about instances, by instance id; forgotten when there are too many. */
  readonly instances: Map<string, Uint8Array>
}

/** An instance that got a request. */
export interface LoggedInstance {
  readonly instanceId: string
  readonly host: string
  readonly port: number
}

/** What to remember of a backend's response until the line is written. */
export interface ResponseLogPart {
  readonly json: Uint8Array
  readonly contentLength: number
}

/** What became of a request that was handed to a service. */
export interface ProxiedEnding {
  /** Absent when the client left before any. */
  readonly status: number | undefined
  readonly cid: string
  readonly service: ServiceLogPart
  /** The one that had it last; absent when there was none. */
  readonly instance: LoggedInstance | undefined
  /** Absent when no backend answered. */
  readonly response: ResponseLogPart | undefined
  /** Moments by the monotonic clock; negative when there was none, except of the end. */
  readonly grantedAtMs: number
  readonly answeredAtMs: number
  readonly endedAtMs: number
  readonly retries: number
  /** For example `client-gone`; absent when all went well. */
  readonly problem: string | undefined
  /** What an instance did wrong, for example the rule that its answer breaks; absent when all went well. */
  readonly backendFailure?: string | undefined
  readonly errorClass: string | undefined
  /** As sent to the client. Absent if the request was not gRPC. */
  readonly grpcStatus: string | undefined
  /** Absent when the token disables authentication. */
  readonly identity: LoggedIdentity | undefined
}

/** What became of a request that Waiter answered itself. */
export interface OwnEnding {
  readonly cid: string
  readonly type: RequestType
  /** Absent when the client left before any. */
  readonly status?: number | undefined
  readonly errorClass?: string | undefined
  readonly grpcStatus?: string | undefined
  readonly identity?: LoggedIdentity | undefined
  readonly meant?: MeantService | undefined
}

/** Which service a request meant that Waiter refused, as far as that is known. */
export interface MeantService {
  /** Knows everything else too. */
  readonly service?: ServiceLogPart | undefined
  /** As the client named it, when no service was found: maybe there is no such token. */
  readonly token?: string | undefined
}

/** Who sent a request; one object for all requests of the same proof. */
export interface LoggedIdentity {
  readonly principal: string
  readonly method: string
}
