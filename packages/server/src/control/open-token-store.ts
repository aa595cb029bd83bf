import { createSecureContext } from 'node:tls'
import { type Logger, WaiterError } from '@waiter/base'
import { SHARED_PREFIXES, STORE_PREFIXES } from '@waiter/services'
import { createSplitStore, type KeyValueStore, type RaftStore, type WriteSessions } from '@waiter/store'
import type { RedisStore, RedisTarget } from '@waiter/store/redis'
import type { RedisSettings } from '../config/kv-schema.ts'
import type { Settings } from '../config/schema.ts'
import { readPem } from '../tls/read-pem.ts'

/**
 * Loads the tokens from Redis, if `kv-config` selects it. A control process does this before it joins its Raft group,
 * so that every leader has the tokens.
 *
 * @throws WaiterError WTR_STORE_UNAVAILABLE or WTR_CERTIFICATE
 */
export async function openTokenStore(settings: Settings, log: Logger): Promise<RedisStore | undefined> {
  const { redis } = settings['kv-config']
  if (redis === undefined) return undefined
  const { openRedisStore } = await import('@waiter/store/redis')
  const target = await toTarget(redis)
  return await openRedisStore({ target, keyPrefix: redis['key-prefix'], vitalPrefix: STORE_PREFIXES.tokens, log })
}

/** The store that routers and the leader use. With Redis, the Raft store keeps a copy of the tokens. */
export function withTokenStore(
  own: RaftStore,
  shared: RedisStore | undefined,
  clusterId: string,
): KeyValueStore & WriteSessions {
  if (shared === undefined) return own
  shared.keepCopy({ own, prefix: STORE_PREFIXES.redisCopy, leads: () => own.node.role === 'leader' })
  return createSplitStore({ own, shared, sharedPrefixes: SHARED_PREFIXES, clusterId })
}

async function toTarget(settings: RedisSettings): Promise<RedisTarget> {
  const { host = '', port, database, username, password, sentinel, tls } = settings
  const server = sentinel === undefined ? { host, port } : { ...sentinel, masterName: sentinel['master-name'] }
  return { server, database, username, password, tls: tls && (await readTls(tls)) }
}

async function readTls(settings: NonNullable<RedisSettings['tls']>): Promise<RedisTarget['tls']> {
  const servername = settings['server-name']
  try {
    const files = [settings['ca-file'], settings['cert-file'], settings['key-file']]
    const [ca, cert, key] = await Promise.all(files.map(file => (file === undefined ? undefined : readPem(file))))
    // This throws if the key does not match the certificate.
    createSecureContext({ ca, cert, key })
    return { ca, cert, key, ...(servername === undefined ? {} : { servername }) }
  } catch (error) {
    throw new WaiterError(`kv-config.redis.tls: ${(error as Error).message}`, { code: 'WTR_CERTIFICATE' })
  }
}
