/** What kind of request it was, as the log calls it. */
export type RequestType = 'waiter-api' | 'waiter-proxy' | 'ping' | 'websocket-upgrade' | 'async-status-check'

/** The pre-rendered fields that all log lines of one descriptor share. */
export interface ServiceLogPart {
  readonly json: Uint8Array
  readonly redacted: ReadonlySet<string>
  readonly backendProto: string
  /** Caches the rendered fields of each instance by id. It is cleared when it grows too large. */
  readonly instances: Map<string, Uint8Array>
}

/** An instance that got a request. */
export interface LoggedInstance {
  readonly instanceId: string
  readonly host: string
  readonly port: number
}

/** The fields of a backend's response that are kept until the line is written. */
export interface ResponseLogPart {
  readonly json: Uint8Array
  readonly contentLength: number
}

/** The outcome of a proxied request. */
export interface ProxiedEnding {
  /** Undefined if the client disconnected before the response. */
  readonly status: number | undefined
  readonly cid: string
  readonly service: ServiceLogPart
  /** The instance of the last attempt, if there was one. */
  readonly instance: LoggedInstance | undefined
  /** Absent when no backend answered. */
  readonly response: ResponseLogPart | undefined
  /** Monotonic timestamps. All but the end time are negative if the event did not happen. */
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

/** The outcome of a request that Waiter answered itself. */
export interface OwnEnding {
  readonly cid: string
  readonly type: RequestType
  /** Undefined if the client disconnected before the response. */
  readonly status?: number | undefined
  readonly errorClass?: string | undefined
  readonly grpcStatus?: string | undefined
  readonly identity?: LoggedIdentity | undefined
  readonly meant?: MeantService | undefined
}

/** The service that a refused request was for, as far as it is known. */
export interface MeantService {
  /** If set, this part covers the other fields too. */
  readonly service?: ServiceLogPart | undefined
  /** The token name that the client gave, if no service was found. The token may not exist. */
  readonly token?: string | undefined
}

/** The sender of a request. All requests with the same credential share one object. */
export interface LoggedIdentity {
  readonly principal: string
  readonly method: string
}
