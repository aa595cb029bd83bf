import { Readable } from 'node:stream'
import { addUnkeptPaths } from '@waiter/applications'
import { dataKeyOf } from '@waiter/services'
import { createMemoryStore } from '@waiter/store'
import t from 'tap'
import { SnapshotRestorer } from '../src/operations/snapshot-restorer.ts'

t.test('paths are still named after restores have replaced the history of their token', async t => {
  const store = createMemoryStore()
  const [key, dataKey] = ['tokens/shop', dataKeyOf({ token: 'shop', owner: 'ann' })]
  const previous = { owner: 'ann', keep: ['HOME'] }
  const present = { owner: 'ann', keep: ['uploads', 'var'], 'last-update-time': Date.now(), previous }
  await store.compareAndSet(key, 0, JSON.stringify(present))
  await store.compareAndSet(dataKey, 0, JSON.stringify({ name: 'shop-0123456789ab', state: 'created' }))
  const adviseAfterRestore = async (keep: string[], laterMs = 0) => {
    const record = { owner: 'ann', keep }
    const entries = Readable.from([{ key, value: JSON.stringify(record) }])
    await new SnapshotRestorer({ store, isKept: () => true, force: true }).restore(new Set([key]), entries)
    const directory = JSON.parse((await store.get(dataKey))!.value)
    const notice = addUnkeptPaths(undefined, { name: 'shop', record, directory }, Date.now() + laterMs)
    return notice?.command?.replace('waiter data keep shop ', '').split(' ').sort()
  }
  t.strictSame(await adviseAfterRestore(['var']), ['HOME', 'uploads'])
  t.strictSame(await adviseAfterRestore(['uploads']), ['HOME', 'var'])
  t.equal(await adviseAfterRestore(['uploads'], 8 * 86_400_000), undefined)
})
