import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { createTestLogger, eventually } from '@waiter/testkit'
import { missingRedis, RedisServer, startSentinelGroup } from '@waiter/testkit/redis'
import t, { type Test } from 'tap'
import { listAll, put, readWatch } from '../../../../testkit/src/store-contract/helpers.ts'
import { createStoreState, VALUE_BYTES_MAX } from '../../../src/index.ts'
import { LocalCopy } from '../../../src/redis/local-copy.ts'
import { RedisData } from '../../../src/redis/redis-data.ts'
import { CHANGES_BYTES_MAX } from '../../../src/redis/scripts.ts'
import { follow, openStore, startLossyRelay } from '../../support/redis.ts'

const needsRedis = { skip: missingRedis() }
const unavailable = (message: RegExp) => ({ code: 'WTR_STORE_UNAVAILABLE', status: 503, message })

async function start(t: Test) {
  const redis = await RedisServer.start()
  t.teardown(() => redis.stop())
  const target = { server: redis.address }
  const log = createTestLogger()
  return { redis, target, log, store: await openStore(t, target, { log }) }
}

t.test('a watch has no gap when another client writes and connections break', needsRedis, async t => {
  const { redis, target, store } = await start(t)
  const watch = readWatch(await openStore(t, target))
  await watch.next()
  const changes = []
  for (let count = 0, version = 0; count < 9; count++) {
    if (count % 3 === 0) await redis.call('CLIENT', 'KILL', 'TYPE', 'normal')
    version = await put(store, 'a', String(count), version)
    changes.push({ kind: 'put', entry: { key: 'a', value: String(count), version } })
  }
  for (const change of changes) t.strictSame(await watch.next(), change)
})

t.test('a write whose reply is lost is acknowledged, and applied once', needsRedis, async t => {
  const { redis, store } = await start(t)
  const before = await put(store, 'before', '')
  const relay = await startLossyRelay(t, redis.address, 'written')
  t.equal(await put(await openStore(t, { server: relay.address }), 'a', 'one'), before + 1)
  t.ok(relay.hasLost())
  t.equal(await put(store, 'after', ''), before + 2)
})

t.test('a late retry through another client gets the first outcome', needsRedis, async t => {
  const { target, store } = await start(t)
  const other = await openStore(t, target)
  const writes = [{ key: 'a', expected: 0, value: 'one' }]
  const first = await store.compareAndSetAll(writes, 'winner')
  t.match(await store.compareAndSetAll(writes, 'loser'), { kind: 'conflict' })
  await put(store, 'a', undefined, (await store.get('a'))?.version)
  t.strictSame(await other.compareAndSetAll(writes, 'winner'), first)
  t.match(await other.compareAndSetAll(writes, 'loser'), { kind: 'conflict' })
  t.equal(await store.get('a'), undefined)
})

t.test('Redis loses its last writes', needsRedis, async t => {
  const { redis, store, log } = await start(t)
  const untilMirrored = follow(t, store)
  const changed = await put(store, 'changed', 'old')
  const deleted = await put(store, 'deleted', 'old')
  await redis.call('SAVE')
  await put(store, 'changed', 'lost', changed)
  await put(store, 'deleted', undefined, deleted)
  await put(store, 'created', 'lost')
  await untilMirrored({ changed: 'lost', created: 'lost' })
  await redis.restart()
  await t.resolves(untilMirrored({ changed: 'old', deleted: 'old' }), 'watchers go back with it')
  const { fields } = await log.records.waitFor(({ level }) => level === 'warn')
  t.strictSame((fields.keys as string[]).sort(), ['changed', 'created', 'deleted'], 'the log names the keys')
})

t.test('a lost version is not used again, even if no client remembers it', needsRedis, async t => {
  const { redis, target, store } = await start(t)
  await redis.call('SAVE')
  const lost = await put(store, 'a', 'lost')
  await store.close()
  await redis.restart()
  const other = await openStore(t, target)
  t.ok((await put(other, 'a', 'new')) > lost)
  t.match(await other.compareAndSet('a', lost, 'based on the lost value'), { kind: 'conflict' })
})

t.test('an older copy of the data is restored while Redis runs', needsRedis, async t => {
  const { redis, store } = await start(t)
  const first = await put(store, 'a', 'old')
  await redis.call('COPY', 'test:{store}:data', 'backup')
  const second = await put(store, 'a', 'new', first)
  await redis.call('RENAME', 'backup', 'test:{store}:data')
  const entry = await store.get('a')
  t.equal(entry?.value, 'old')
  t.ok((entry?.version ?? 0) > second)
})

t.test('a backup is not mistaken for a failover', needsRedis, async t => {
  const { redis, store, log } = await start(t)
  const version = await put(store, 'a', 'one')
  const replicationId = async () => /master_replid:\w+/.exec(await redis.call('INFO', 'replication'))?.[0]
  const before = await replicationId()
  await redis.call('SAVE')
  await redis.call('CONFIG', 'SET', 'repl-diskless-sync-delay', 0)
  await redis.call('--rdb', join(t.testdir(), 'backup.rdb'))
  t.not(await replicationId(), before)
  t.equal((await store.get('a'))?.version, version)
  t.strictSame(log.records.items, [])
  await redis.restart()
  await t.resolves(log.records.waitFor(({ message }) => message.includes('restarted or failed over')))
})

const REFUSALS: Record<string, (redis: RedisServer) => Promise<readonly (string | number)[]>> = {
  NOREPLICAS: async redis => {
    await redis.call('CONFIG', 'SET', 'min-replicas-to-write', 1)
    return ['CONFIG', 'SET', 'min-replicas-to-write', 0]
  },
  READONLY: async redis => {
    await redis.call('REPLICAOF', redis.address.host, redis.address.port)
    return ['REPLICAOF', 'NO', 'ONE']
  },
  OOM: async redis => {
    await redis.call('CONFIG', 'SET', 'maxmemory', 1)
    return ['CONFIG', 'SET', 'maxmemory', 0]
  },
  MISCONF: async redis => {
    const [, directory = ''] = (await redis.call('CONFIG', 'GET', 'dir')).split('\n')
    // A save cannot replace a directory.
    rmSync(join(directory, 'dump.rdb'))
    mkdirSync(join(directory, 'dump.rdb'))
    await redis.call('CONFIG', 'SET', 'save', '3600 1')
    await redis.call('BGSAVE')
    await eventually(async () => (await redis.call('PING')).includes('MISCONF') || undefined, 'the save to fail')
    return ['CONFIG', 'SET', 'save', '']
  },
}

for (const [code, refuse] of Object.entries(REFUSALS))
  t.test(`a restarted Redis that refuses writes with ${code} can be opened and read`, needsRedis, async t => {
    const { redis, target, store } = await start(t)
    const saved = await put(store, 'a', 'saved')
    await redis.call('SAVE')
    const lost = await put(store, 'a', 'lost', saved)
    await store.close()
    await redis.restart()
    const repair = await refuse(redis)
    const reader = await openStore(t, target)
    t.equal((await reader.get('a'))?.value, 'saved')
    t.strictSame(await reader.describeShared(), { isUp: true, isWritable: false, lost: 0 })
    const hasty = await openStore(t, target, { timeoutMs: 300 })
    await t.rejects(put(hasty, 'b', 'two'), { code: 'WTR_STORE_UNAVAILABLE' })
    await redis.call(...repair)
    t.match(await reader.compareAndSet('a', saved, 'stale'), { kind: 'conflict' }, 'the epoch begins before any write')
    t.ok((await put(reader, 'b', 'two')) > lost)
  })

t.test('a copy that is ahead of a read-only Redis stays until Redis is writable', needsRedis, async t => {
  const redis = await RedisServer.start({ config: ['min-replicas-to-write 1'] })
  t.teardown(() => redis.stop())
  const allowWrites = () => redis.call('CONFIG', 'SET', 'min-replicas-to-write', 0)
  const store = await openStore(t, { server: redis.address })
  t.strictSame(await listAll(store), [], 'a new Redis need not be writable either')
  const untilMirrored = follow(t, store)
  await allowWrites()
  const saved = await put(store, 'a', 'saved')
  await redis.call('SAVE')
  await put(store, 'a', 'lost', saved)
  await redis.restart()
  t.equal((await store.get('a'))?.value, 'lost')
  await allowWrites()
  await t.resolves(untilMirrored({ a: 'saved' }))
})

t.test('Redis hangs', needsRedis, async t => {
  const { redis, target, store } = await start(t)
  await put(store, 'a', 'one')
  const hasty = await openStore(t, target, { timeoutMs: 300 })
  redis.pause()
  await t.rejects(hasty.get('a'), unavailable(/Redis is unavailable/))
  await t.rejects(put(hasty, 'b', 'two'), unavailable(/Redis is unavailable/))
  redis.resume()
  t.match(await eventually(() => hasty.get('a').catch(() => undefined), 'a read'), { value: 'one' })
})

t.test('a write that Redis refuses changes nothing', needsRedis, async t => {
  const { redis, target, store } = await start(t)
  await redis.call('CONFIG', 'SET', 'maxmemory', 1)
  await t.rejects(put(store, 'a', 'one'), unavailable(/OOM.*maxmemory/))
  await redis.call('CONFIG', 'SET', 'maxmemory', 0)
  await redis.call('ACL', 'SETUSER', 'default', '-xadd')
  await t.rejects(put(store, 'a', 'one'), unavailable(/may not run XADD/))
  t.strictSame(await listAll(await openStore(t, target)), [])
})

t.test('a copy is loaded during concurrent writes, and reloaded after the stream is trimmed', needsRedis, async t => {
  const { redis, target, store, log } = await start(t)
  await store.compareAndSetAll(Array.from({ length: 1_100 }, (_, at) => ({ key: `${at}`, expected: 0, value: 'old' })))
  const entries = await listAll(store)
  const data = new RedisData(target, 'test')
  t.teardown(() => data.close())
  let pages = 0
  const readEntries: RedisData['readEntries'] = async (seen, cursor) => {
    const page = await data.readEntries(seen, cursor)
    if (++pages === 2)
      await store.compareAndSetAll(
        entries.map(({ key, version }, at) => ({ key, expected: version, value: at % 2 ? 'new' : undefined })),
      )
    return page
  }
  const state = createStoreState()
  const copy = new LocalCopy({ readEntries, readChanges: data.readChanges.bind(data) }, state, log)
  const catchUp = () =>
    eventually(
      () =>
        copy.catchUp().then(
          () => true,
          () => undefined,
        ),
      'a connection',
    )
  const isEqual = async () => isDeepStrictEqual(state.list(''), await listAll(store))
  await catchUp()
  t.strictSame([state.size(), await isEqual()], [550, true])

  const fitting = CHANGES_BYTES_MAX / VALUE_BYTES_MAX - 1
  await put(store, 'missed', 'one')
  for (let count = 0, version = 0; count <= fitting; count++)
    version = await put(store, 'large', 'v'.repeat(VALUE_BYTES_MAX), version)
  t.equal(await redis.call('XLEN', 'test:{store}:changes'), String(fitting), 'the stream is bounded')
  await catchUp()
  t.ok(await isEqual())
})

t.test('Sentinel promotes the replica', needsRedis, async t => {
  const group = await startSentinelGroup({ downAfterMs: 600_000, sentinelPassword: 'watchword' })
  t.teardown(() => group.stop())
  const { masterName, sentinel } = group
  const store = await openStore(t, { server: { masterName, addresses: [sentinel.address], password: 'watchword' } })
  const untilMirrored = follow(t, store)
  await put(store, 'before', 'one')
  const { primary, replica } = await group.settled()
  await primary.kill()
  // Only now: on a busy machine a short time would cause failovers of its own.
  await sentinel.call('SENTINEL', 'set', masterName, 'down-after-milliseconds', 1_000)
  await put(store, 'during', 'two')
  await t.resolves(untilMirrored({ before: 'one', during: 'two' }))
  t.match(await replica.call('HGET', 'test:{store}:data', '/during'), /^\d+ two$/)
})
