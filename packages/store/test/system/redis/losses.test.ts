import { createTestLogger, eventually } from '@waiter/testkit'
import { missingRedis, RedisServer } from '@waiter/testkit/redis'
import t, { type Test } from 'tap'
import { listAll, put } from '../../../../testkit/src/store-contract/helpers.ts'
import { createMemoryStore, type KeyValueStore, VALUE_BYTES_MAX } from '../../../src/index.ts'
import type { RedisStoreOptions } from '../../../src/redis/index.ts'
import { follow, openStore } from '../../support/redis.ts'

const needsRedis = { skip: missingRedis() }
const DATA = 'test:{store}:data'
const BOTH = { a: 'one', b: 'two' }

const contentOf = async (store: KeyValueStore, prefix = '') =>
  Object.fromEntries((await listAll(store, prefix)).map(({ key, value }) => [key.slice(prefix.length), value]))
const lostIn = async (store: KeyValueStore) => (await store.describeShared?.())?.lost

/** A Redis and the Raft store of one cluster. `open` starts a control process of that cluster. */
async function start(t: Test) {
  const redis = await RedisServer.start()
  t.teardown(() => redis.stop())
  const target = { server: redis.address }
  const own = createMemoryStore()
  const log = createTestLogger()
  const open = async (more: Partial<RedisStoreOptions> = {}, leads = true) => {
    const store = await openStore(t, target, { log, ...more })
    store.keepCopy({ own, prefix: 'redis-copy/', leads: () => leads })
    return store
  }
  const untilSaved = (content: Record<string, string>) =>
    eventually(
      async () => JSON.stringify(await contentOf(own, 'redis-copy/entries/')) === JSON.stringify(content) || undefined,
      'the copy to be saved',
    )
  const openFilled = async () => {
    const store = await open()
    for (const [key, value] of Object.entries(BOTH)) await put(store, key, value)
    await untilSaved(BOTH)
    return store
  }
  return { redis, log, open, openFilled, untilSaved, openOther: () => openStore(t, target) }
}

const LOSSES: Record<string, (redis: RedisServer) => Promise<unknown>> = {
  FLUSHALL: redis => redis.call('FLUSHALL'),
  'an eviction of the data alone': redis => redis.call('DEL', DATA),
  'a restart without persistence': redis => redis.restart(),
}

for (const [name, lose] of Object.entries(LOSSES))
  for (const isRunning of [true, false])
    t.test(`${name} while Waiter ${isRunning ? 'runs' : 'is down'} is reported and repaired`, needsRedis, async t => {
      const { redis, log, open, openFilled, openOther } = await start(t)
      const first = await openFilled()
      if (!isRunning) await first.close()
      await lose(redis)
      const store = isRunning ? first : await open()
      await t.rejects(put(store, 'c', 'three'), { status: 503, message: /lost tokens.*waiter cluster recover/ })
      t.strictSame([await contentOf(store), await lostIn(store)], [BOTH, 2])
      t.strictSame(log.records.items.find(({ level }) => level === 'error')?.fields, { count: 2, keys: ['a', 'b'] })
      const untilMirrored = follow(t, store)
      await untilMirrored(BOTH)
      t.equal(await store.recoverShared('write-back'), 2)
      t.strictSame([await contentOf(await openOther()), await lostIn(store)], [BOTH, 0])
      await put(store, 'a', 'changed', (await store.get('a'))?.version)
      await t.resolves(untilMirrored({ ...BOTH, a: 'changed' }))
    })

t.test('an evicted stream and a deleted last entry do not count as data loss', needsRedis, async t => {
  const { redis, open, openFilled, untilSaved } = await start(t)
  const first = await openFilled()
  await redis.call('DEL', 'test:{store}:changes')
  for (const { key, version } of await listAll(first)) await put(first, key, undefined, version)
  await untilSaved({})
  await first.close()
  await redis.call('FLUSHALL')
  const store = await open()
  await put(store, 'c', 'three')
  await t.resolves(untilSaved({ c: 'three' }))
})

t.test('deletions by another cluster while this one is down do not count as data loss', needsRedis, async t => {
  const { open, openFilled, openOther, untilSaved } = await start(t)
  await (await openFilled()).close()
  const other = await openOther()
  for (const { key, version } of await listAll(other)) await put(other, key, undefined, version)
  const store = await open()
  t.strictSame([await contentOf(store), await lostIn(store)], [{}, 0])
  await t.resolves(untilSaved({}))
})

t.test('a write by a new cluster does not hide the loss, and survives the repair', needsRedis, async t => {
  const { redis, open, openFilled, openOther } = await start(t)
  const running = await openFilled()
  await redis.call('FLUSHALL')
  await put(await openOther(), 'b', 'newer')
  const restarted = await open()
  for (const store of [running, restarted]) t.strictSame([await contentOf(store), await lostIn(store)], [BOTH, 1])
  await restarted.recoverShared('confirm')
  t.equal(await lostIn(running), 1, 'a cluster that misses tokens confirms nothing')
  await restarted.recoverShared('write-back')
  t.strictSame([await contentOf(running), await lostIn(running)], [{ a: 'one', b: 'newer' }, 0])
})

t.test(
  'an accepted loss applies to all clusters and survives a restart, but does not cover the next loss',
  needsRedis,
  async t => {
    const { redis, open, openFilled, openOther, untilSaved } = await start(t)
    await (await openFilled()).close()
    const other = await openOther()
    await redis.call('FLUSHALL')
    t.equal(await other.recoverShared('accept-loss'), 2)
    const store = await open()
    t.strictSame([await contentOf(store), await lostIn(store), await lostIn(other)], [{}, 0, 0])
    await put(store, 'c', 'three')
    await untilSaved({ c: 'three' })
    await redis.call('FLUSHALL')
    t.equal(await lostIn(await open()), 1)
  },
)

for (const isRunning of [true, false])
  t.test(`a cluster that ${isRunning ? 'runs' : 'is down'} logs the tokens that it drops`, needsRedis, async t => {
    const { redis, log, open, openFilled, openOther } = await start(t)
    const first = await openFilled()
    if (!isRunning) await first.close()
    await redis.call('FLUSHALL')
    const other = await openOther()
    await put(other, 'a', 'one')
    await other.recoverShared('confirm')
    t.strictSame(await contentOf(isRunning ? first : await open()), { a: 'one' })
    const dropped = log.records.items.filter(({ message }) => message.includes('drops the tokens'))
    t.strictSame(
      dropped.map(({ fields }) => fields),
      [{ count: 1, keys: ['b'] }],
    )
  })

t.test('restoring a Redis backup resolves the loss, even if the backup is older', needsRedis, async t => {
  const { redis, open, openFilled, untilSaved } = await start(t)
  const first = await openFilled()
  await redis.call('SAVE')
  await put(first, 'c', 'three')
  await untilSaved({ ...BOTH, c: 'three' })
  await first.close()
  await redis.call('FLUSHDB')
  const store = await open()
  t.equal(await lostIn(store), 3)
  await redis.restart()
  t.strictSame([await contentOf(store), await lostIn(store)], [BOTH, 0])
})

t.test('a follower saves the data of 0.2.0, and reports its loss to a read-only Redis', needsRedis, async t => {
  const { redis, open, untilSaved } = await start(t)
  const fields = ['format', 1, 'replication-id', 'f00', 'epoch', 5, 'version', 7, 'has-writes', 1]
  await redis.call('HSET', DATA, ...fields, '/a', '6 one', '/b', '7 two')
  const follower = await open({}, false)
  await untilSaved(BOTH)
  await follower.close()
  await redis.call('FLUSHALL')
  await redis.call('CONFIG', 'SET', 'min-replicas-to-write', 1)
  const store = await open()
  t.strictSame([await contentOf(store), await lostIn(store)], [BOTH, 2])
  await t.rejects(store.recoverShared('write-back'), { message: /NOREPLICAS/ })
})

t.test('another key prefix is a new store, and a large one is saved in pieces', needsRedis, async t => {
  const { redis, open, openFilled, untilSaved } = await start(t)
  await (await openFilled()).close()
  const first = await open({ keyPrefix: 'moved' })
  t.strictSame([await contentOf(first), await lostIn(first)], [{}, 0])
  const large = Object.fromEntries(['x', 'y', 'z'].map(key => [key, key.repeat(VALUE_BYTES_MAX)]))
  await first.compareAndSetAll(Object.entries(large).map(([key, value]) => ({ key, value, expected: 0 })))
  await untilSaved(large)
  await redis.call('FLUSHALL')
  t.equal(await lostIn(await open({ keyPrefix: 'moved' })), 3)
})

t.test('only vital keys count as lost', needsRedis, async t => {
  const { redis, open } = await start(t)
  const store = await open({ vitalPrefix: 'tokens/' })
  await put(store, 'gates/a', 'a')
  await redis.call('FLUSHALL')
  await put(store, 'tokens/b', 'two')
  t.strictSame([await contentOf(store), await lostIn(store)], [{ 'tokens/b': 'two' }, 0])
})
