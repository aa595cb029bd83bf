import { readFileSync } from 'node:fs'
import { createTestLogger } from '@waiter/testkit'
import { missingRedis, RedisServer } from '@waiter/testkit/redis'
import { type ContractSubject, keyValueStoreContract } from '@waiter/testkit/store-contract'
import t from 'tap'
import { openRedisStore } from '../../../src/redis/index.ts'
import { TEST_TIMEOUT_MS } from '../../support/redis.ts'

const watchQueueChangesMax = 16

t.test('the store in Redis, with the permissions of docs/operations/redis.md', { skip: missingRedis() }, async t => {
  const manual = readFileSync(new URL('../../../../../docs/operations/redis.md', import.meta.url), 'utf8')
  const redis = await RedisServer.start({ config: manual.match(/^user waiter .*/gm) ?? [] })
  t.teardown(() => redis.stop())
  let stores = 0
  const open = () =>
    openRedisStore({
      target: { server: redis.address, username: 'waiter', password: 'PASSWORD', database: 1 },
      keyPrefix: `waiter:${stores}`,
      watchLimits: { queueChangesMax: watchQueueChangesMax },
      timeoutMs: TEST_TIMEOUT_MS,
      log: createTestLogger(),
    })
  const subject: ContractSubject = {
    watchQueueChangesMax,
    create: () => {
      stores += 1
      return open()
    },
    reopen: store => store.close().then(open),
  }
  for (const { name, run } of keyValueStoreContract(subject)) await t.resolves(run(), name)
  t.equal(await redis.call('ACL', 'LOG'), '', 'Redis has denied nothing')
})
