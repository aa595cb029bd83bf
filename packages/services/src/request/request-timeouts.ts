import type { TokenTimeouts } from './descriptor.ts'
import type { WaiterHeaders } from './waiter-headers.ts'

/** The timeouts of one request, in milliseconds. `Infinity` means no limit. */
export interface RequestTimeouts {
  /** The longest wait for an instance. */
  readonly queueTimeoutMs: number
  /** How long to wait for the backend's response to begin. */
  readonly socketTimeoutMs: number
  /** How long a streaming body may be idle or blocked by backpressure. */
  readonly streamingTimeoutMs: number
  /** How long an event stream, such as `text/event-stream` or gRPC, may be idle. */
  readonly eventStreamTimeoutMs: number
  /**
   * How long the instance may send nothing, according to a timeout that the token or the request sets explicitly; 0 if
   * neither sets one.
   */
  readonly allowedSilenceMs: number
  /**
   * The limit on the time from the request's arrival to the end of its response. `Infinity` unless the request sets it.
   */
  readonly totalTimeoutMs: number
  /** The time from the request's arrival to its gRPC deadline, or `Infinity` if it has none. */
  readonly grpcTimeoutMs: number
  readonly asyncRequestTimeoutMs: number
  readonly asyncCheckIntervalMs: number
  /** Warnings about header values that were ignored or lowered, for the log and for debug responses. */
  readonly warnings: readonly string[]
}

/** The timeout limits and defaults that tokens do not configure. */
const LIMITS = {
  headerTimeoutMsMax: 3_600_000,
  asyncRequestTimeoutMs: 60_000,
  asyncRequestTimeoutMsMax: 14_400_000,
  asyncCheckIntervalMs: 3000,
}

const GRPC_QUEUE_MARGIN_MS = 100
/**
 * The idle timeout of event streams. It is long enough for a quiet stream, and short enough to detect a hung backend.
 */
const EVENT_STREAM_TIMEOUT_MS = 3_600_000

export interface RequestTimeoutsInput {
  readonly headers: WaiterHeaders
  /** The token's timeouts with defaults applied, taken from the descriptor. */
  readonly timeouts: TokenTimeouts
  /** Value of `grpc-timeout`, given only when the request is gRPC. */
  readonly grpcTimeout?: string | undefined
}

/**
 * Computes a request's timeouts. Headers override the token, which overrides the defaults. An invalid value causes a
 * warning and never fails the request.
 */
export function computeRequestTimeouts(input: RequestTimeoutsInput): RequestTimeouts {
  const { headers, timeouts } = input
  const warnings: string[] = []
  const read = (name: string, fallbackMs: number, maxMs: number, toWarnings = warnings): number => {
    const value = headers.get(name)
    return value === undefined ? fallbackMs : readTimeout({ name, value, fallbackMs, maxMs, warnings: toWarnings })
  }
  // A request header cannot disable a timeout. So a header value of 0 selects the longest timeout that headers may set,
  // or the token's timeout if that is longer.
  const readLimit = (name: string, fallbackMs: number, toWarnings = warnings): number =>
    isZero(headers.get(name))
      ? Math.max(fallbackMs, LIMITS.headerTimeoutMsMax)
      : read(name, fallbackMs, LIMITS.headerTimeoutMsMax, toWarnings)
  // A token's socket or streaming timeout of 0 means no limit. A `queue-timeout-ms` of 0 is different: it refuses
  // requests that would have to wait, which sheds load.
  const tokenSocketMs = timeouts.socketTimeoutMs || Number.POSITIVE_INFINITY
  const tokenStreamingMs = timeouts.streamingTimeoutMs || Number.POSITIVE_INFINITY
  const eventFallbackMs = timeouts.isStreamingTimeoutSet
    ? tokenStreamingMs
    : Math.max(EVENT_STREAM_TIMEOUT_MS, tokenStreamingMs)
  const grpcTimeoutMs = readGrpcTimeout(input.grpcTimeout, warnings)
  // A gRPC client enforces its own deadline. Waiter times out slightly later, in case the client does not.
  const grpcQueueMs = Math.min(grpcTimeoutMs + GRPC_QUEUE_MARGIN_MS, LIMITS.headerTimeoutMsMax)
  const queueFallbackMs = grpcTimeoutMs < Number.POSITIVE_INFINITY ? grpcQueueMs : timeouts.queueTimeoutMs
  const queueTimeoutMs = readLimit('queue-timeout', queueFallbackMs)
  const socketTimeoutMs = readLimit('timeout', tokenSocketMs)
  const streamingTimeoutMs = readLimit('streaming-timeout', tokenStreamingMs)
  const isSet = (name: string, isSetByToken = false): boolean => isSetByToken || isWholeNumber(headers.get(name))
  return {
    queueTimeoutMs,
    grpcTimeoutMs,
    socketTimeoutMs,
    streamingTimeoutMs,
    eventStreamTimeoutMs: readLimit('streaming-timeout', eventFallbackMs, []),
    allowedSilenceMs: Math.max(
      isSet('timeout', timeouts.isSocketTimeoutSet) ? socketTimeoutMs : 0,
      isSet('streaming-timeout', timeouts.isStreamingTimeoutSet) ? streamingTimeoutMs : 0,
    ),
    totalTimeoutMs: readLimit('total-timeout', Number.POSITIVE_INFINITY),
    asyncRequestTimeoutMs: read('async-request-timeout', LIMITS.asyncRequestTimeoutMs, LIMITS.asyncRequestTimeoutMsMax),
    asyncCheckIntervalMs: read('async-check-interval', LIMITS.asyncCheckIntervalMs, Number.MAX_SAFE_INTEGER),
    warnings,
  }
}

const GRPC_UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }

const GRPC_DIGITS_MAX = 99_999_999

/** Formats the remaining time as a `grpc-timeout` value, rounded down. An expired deadline gives the smallest value. */
export function renderGrpcTimeout(leftMs: number): string {
  if (leftMs < 1) return `${Math.max(1, Math.floor(leftMs / GRPC_UNIT_MS['n']!))}n`
  if (leftMs < GRPC_DIGITS_MAX + 1) return `${Math.floor(leftMs)}m`
  return `${Math.min(GRPC_DIGITS_MAX, Math.floor(leftMs / GRPC_UNIT_MS['S']!))}S`
}

/** Converts a `grpc-timeout` value such as `100m` to milliseconds, rounded up. Returns undefined if it is malformed. */
export function parseGrpcTimeout(value: string): number | undefined {
  const match = /^(\d{1,8})([HMSmun])$/.exec(value)
  return match === null ? undefined : Math.ceil(Number(match[1]) * GRPC_UNIT_MS[match[2]!]!)
}

function readGrpcTimeout(value: string | undefined, warnings: string[]): number {
  if (value === undefined) return Number.POSITIVE_INFINITY
  const timeoutMs = parseGrpcTimeout(value)
  if (timeoutMs !== undefined) return timeoutMs
  warnings.push('grpc-timeout was ignored: it must be 1 to 8 digits and a unit out of H, M, S, m, u, n.')
  return Number.POSITIVE_INFINITY
}

function isWholeNumber(value: string | undefined): boolean {
  return value !== undefined && /^\+?\d+$/.test(value.trim())
}

function isZero(value: string | undefined): boolean {
  return isWholeNumber(value) && Number(value) === 0
}

interface TimeoutHeader {
  readonly name: string
  readonly value: string
  readonly fallbackMs: number
  readonly maxMs: number
  readonly warnings: string[]
}

function readTimeout({ name, value, fallbackMs, maxMs, warnings }: TimeoutHeader): number {
  const trimmed = value.trim()
  if (!/^[+-]?\d+$/.test(trimmed)) {
    warnings.push(
      `x-waiter-${name} was ignored: it must be a whole number of milliseconds; ${nameOf(fallbackMs)} applies.`,
    )
    return fallbackMs
  }
  const timeoutMs = Number(trimmed)
  if (timeoutMs <= 0) {
    warnings.push(`x-waiter-${name} was ignored: it must be positive; ${nameOf(fallbackMs)} applies.`)
    return fallbackMs
  }
  if (timeoutMs > maxMs) {
    warnings.push(`x-waiter-${name} was lowered to the maximum of ${maxMs} ms.`)
    return maxMs
  }
  return timeoutMs
}

function nameOf(timeoutMs: number): string {
  return timeoutMs === Number.POSITIVE_INFINITY ? 'none' : String(timeoutMs)
}
