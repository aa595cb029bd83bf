import { isIP } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import type { RedisOptions } from 'ioredis'

/**
 * A connection is replaced if a pending command gets no data for this long. Redis starts replying BUSY after the same
 * time.
 */
const SILENCE_MS = 5_000
/**
 * The total timeout of a command, even if its reply keeps trickling in. It allows for the largest reply on a slow
 * network.
 */
const COMMAND_MS = 30_000
/**
 * The timeout of a Sentinel query, after which the next Sentinel is asked. It is short, because Sentinels reply from
 * memory.
 */
const SENTINEL_MS = 1_000
/** The reconnect delay grows by this step with each attempt, up to the maximum. */
const RECONNECT_MS_STEP = 50
const RECONNECT_MS_MAX = 500

export interface RedisAddress {
  readonly host: string
  readonly port: number
}

interface Credentials {
  readonly username?: string | undefined
  readonly password?: string | undefined
}

interface Sentinels extends Credentials {
  readonly masterName: string
  readonly addresses: readonly RedisAddress[]
}

/** The address and credentials of Redis. */
export interface RedisTarget extends Credentials {
  /** The address of the primary, or the Sentinels that monitor it. */
  readonly server: RedisAddress | Sentinels
  readonly database?: number
  /** The TLS settings for Redis and the Sentinels. Without them, connections are not encrypted. */
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'servername'> | undefined
}

/**
 * Builds the ioredis options. The client reconnects, but neither queues nor retries commands. The store does its own
 * retries.
 */
export function toClientOptions(target: RedisTarget, closed: AbortSignal): Omit<RedisOptions, 'replyMapping'> {
  // Pass the abort signal so that every TLS socket, also to a Sentinel, has a permanent error listener. A socket that
  // is ended during a failing handshake emits two errors. ioredis handles only the first, and the second would crash
  // the process.
  const tls = target.tls && { ...target.tls, signal: closed }
  return {
    ...toServerOptions({ ...target, tls }),
    username: target.username,
    password: target.password,
    db: target.database ?? 0,
    protocol: 2,
    disableClientInfo: true,
    enableOfflineQueue: false,
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    connectTimeout: SILENCE_MS,
    socketTimeout: SILENCE_MS,
    commandTimeout: COMMAND_MS,
    disconnectTimeout: 0,
    retryStrategy: reconnectDelayMs,
    // READONLY means that the primary has become a replica. Reconnect to find the new one through DNS or a Sentinel.
    reconnectOnError: error => error.message.startsWith('READONLY'),
  }
}

/** Describes the Redis server for messages, without its credentials. */
export function describeTarget({ server }: RedisTarget): string {
  const render = ({ host, port }: RedisAddress): string => `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
  if ('host' in server) return `Redis at ${render(server)}`
  return `Redis "${server.masterName}" of the Sentinels at ${server.addresses.map(render).join(', ')}`
}

function toServerOptions({ server, tls }: RedisTarget): RedisOptions {
  if ('host' in server) {
    // Set SNI explicitly. Node does not send it by default, and hosted Redis services route by it.
    const name = isIP(server.host) === 0 ? { servername: server.host } : {}
    return { ...server, tls: tls && { ...name, ...tls } }
  }
  return {
    name: server.masterName,
    sentinels: [...server.addresses],
    sentinelUsername: server.username,
    sentinelPassword: server.password,
    sentinelCommandTimeout: SENTINEL_MS,
    sentinelRetryStrategy: reconnectDelayMs,
    sentinelReconnectStrategy: reconnectDelayMs,
    failoverDetector: true,
    enableTLSForSentinelMode: tls !== undefined,
    sentinelTLS: tls,
    tls,
  }
}

function reconnectDelayMs(attempt: number): number {
  return Math.min(attempt * RECONNECT_MS_STEP, RECONNECT_MS_MAX)
}
