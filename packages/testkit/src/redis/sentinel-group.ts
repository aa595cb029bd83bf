import { eventually } from '../wait.ts'
import { RedisServer } from './redis-server.ts'

const MASTER_NAME = 'tokens'
/**
 * Poll slowly, because each poll starts `redis-cli`. The timeout is long, because a Sentinel that was starved of CPU
 * pauses for 30 s (TILT mode).
 */
const POLLING = { everyMs: 200, timeoutMs: 120_000 }

/** A Redis primary, a replica, and a single Sentinel with a quorum of one. */
export interface SentinelGroup {
  readonly masterName: string
  readonly sentinel: RedisServer
  /** Waits until the replica has all writes so far, and the Sentinel could promote it. */
  settled(): Promise<{ readonly primary: RedisServer; readonly replica: RedisServer }>
  /** Waits until the Sentinel names this server as the primary. */
  promoted(server: RedisServer): Promise<void>
  stop(): Promise<void>
}

export interface SentinelGroupOptions {
  /** Lines of `redis.conf` for both servers. */
  readonly config?: readonly string[]
  readonly sentinelPassword?: string
  /** The Sentinel replaces a primary that is silent for this long. */
  readonly downAfterMs: number
}

export async function startSentinelGroup(options: SentinelGroupOptions): Promise<SentinelGroup> {
  const config = ['repl-diskless-sync no', ...(options.config ?? [])]
  const first = await RedisServer.start({ config })
  const firstAddress = `${first.address.host} ${first.address.port}`
  const second = await RedisServer.start({ config: [...config, `replicaof ${firstAddress}`] })
  await replicated(first, second)
  const sentinel = await RedisServer.start({
    isSentinel: true,
    password: options.sentinelPassword,
    config: [
      `sentinel monitor ${MASTER_NAME} ${firstAddress} 1`,
      `sentinel down-after-milliseconds ${MASTER_NAME} ${options.downAfterMs}`,
      `sentinel failover-timeout ${MASTER_NAME} 5000`,
    ],
  })
  const isPrimary = async ({ address }: RedisServer): Promise<boolean> =>
    (await sentinel.call('SENTINEL', 'get-master-addr-by-name', MASTER_NAME)).endsWith(`\n${address.port}`)
  const findRoles = async () => {
    const [primary, replica] = (await isPrimary(first)) ? [first, second] : [second, first]
    const known = await sentinel.call('SENTINEL', 'replicas', MASTER_NAME)
    const isReady = /\nflags\nslave\n.*\nmaster-link-status\nok\n/s.test(known) && (await isLinked(replica))
    return isReady ? { primary, replica } : undefined
  }
  return {
    masterName: MASTER_NAME,
    sentinel,
    settled: async () => {
      const roles = await eventually(findRoles, 'the Sentinel to know a working replica', POLLING)
      await replicated(roles.primary, roles.replica)
      return roles
    },
    promoted: async server => {
      await eventually(async () => (await isPrimary(server)) || undefined, 'a failover', POLLING)
    },
    stop: async () => {
      await Promise.all([sentinel, first, second].map(server => server.stop()))
    },
  }
}

async function isLinked(replica: RedisServer): Promise<boolean> {
  return (await replica.call('INFO', 'replication')).includes('master_link_status:up')
}

async function replicated(primary: RedisServer, replica: RedisServer): Promise<void> {
  const mark = await primary.call('INCR', 'replication-mark')
  const hasMark = async () => (await replica.call('GET', 'replication-mark')) === mark || undefined
  await eventually(hasMark, 'the replica to catch up', POLLING)
}
