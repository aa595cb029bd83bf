import { isIP } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import type { RedisOptions } from 'ioredis'

/** A connection that owes a reply and is silent for this long is replaced. Redis answers BUSY after the same time. */
const SILENCE_MS = 5_000
/** Ends a command whose reply trickles in. It is enough for the largest reply on a slow network. */
const COMMAND_MS = 30_000
/** A Sentinel answers from memory. If it hangs, the next one is asked. */
const SENTINEL_MS = 1_000
/** The pause before a new connection grows by the step, up to the maximum. */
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

/** Where Redis is, and how to log in. */
export interface RedisTarget extends Credentials {
  /** The primary, or the Sentinels that know it. */
  readonly server: RedisAddress | Sentinels
  readonly database?: number
  /** For Redis and for the Sentinels. Absent: no encryption. */
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'servername'> | undefined
}

/** The client only reconnects. It neither queues nor repeats commands: the store decides that, within its deadlines. */
export function toClientOptions(target: RedisTarget, closed: AbortSignal): Omit<RedisOptions, 'replyMapping'> {
  // A TLS socket that is ended during a failing handshake emits two errors. The client handles only the first, and the second
  // would end the process. A socket with a signal has a permanent error listener, also on connections to Sentinels.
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
    // The primary has become a replica. DNS or a Sentinel knows the new one.
    reconnectOnError: error => error.message.startsWith('READONLY'),
  }
}

/** Names the target in messages, without credentials. */
export function describeTarget({ server }: RedisTarget): string {
  const render = ({ host, port }: RedisAddress): string => `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
  if ('host' in server) return `Redis at ${render(server)}`
  return `Redis "${server.masterName}" of the Sentinels at ${server.addresses.map(render).join(', ')}`
}

function toServerOptions({ server, tls }: RedisTarget): RedisOptions {
  if ('host' in server) {
    // Node sends no server name by itself, and hosted services route by it.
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
