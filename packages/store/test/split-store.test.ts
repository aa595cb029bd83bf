import t from 'tap'
import { listAll, put, readWatch } from '../../testkit/src/store-contract/helpers.ts'
import { createMemoryStore, createSplitStore, type SharedStore } from '../src/index.ts'
import { RaftGroup } from './support/raft-group.ts'

t.test('a store that is split by prefix', async t => {
  const group = await RaftGroup.start({ ids: [1] })
  t.teardown(() => group.closeAll())
  const own = await group.leader()
  const memory = createMemoryStore() as SharedStore
  const names: unknown[] = []
  const shared: SharedStore = {
    ...memory,
    compareAndSetAll: (writes, name) => {
      names.push(name)
      return memory.compareAndSetAll(writes)
    },
  }
  const store = createSplitStore({ own, shared, sharedPrefixes: ['m/'], clusterId: 'east' })
  const keysOf = async (...where: Parameters<typeof listAll>) => (await listAll(...where)).map(({ key }) => key)
  const create = (key: string) => ({ key, expected: 0, value: '' })

  await put(own, 'm/hidden', '')
  for (const key of ['z', 'm/1']) await put(store, key, '')
  const session = await store.openSession()
  await store.compareAndSetOnce(create('a'), { session, sequence: 1, firstPending: 1 })
  await store.compareAndSetOnce(create('m/2'), { session, sequence: 2, firstPending: 2 })
  t.strictSame(names, [`east/${session}/2`], 'every control node gives a repeated write the same name')
  await t.rejects(async () => store.compareAndSetAll?.([create('b'), create('m/3')]), { code: 'WTR_STORE_SPLIT' })
  await t.rejects(readWatch(store, 'm').next(), { code: 'WTR_STORE_SPLIT' })

  t.strictSame(await keysOf(own), ['a', 'm/hidden', 'z'])
  t.strictSame(await keysOf(shared), ['m/1', 'm/2'])
  t.strictSame(await keysOf(store), ['a', 'm/1', 'm/2', 'z'], 'a list of both is in order')
  t.equal(await store.get('m/hidden'), undefined)
})
