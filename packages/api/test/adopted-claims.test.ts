import { Readable } from 'node:stream'
import { dataKeyOf } from '@waiter/services'
import { createMemoryStore } from '@waiter/store'
import t from 'tap'
import { SnapshotRestorer } from '../src/operations/snapshot-restorer.ts'

const key = dataKeyOf({ token: 'shop', owner: 'ann' })

/** Restores a snapshot over the record of an adopted claim, and returns the host that the record has then. */
async function restore(state: string, force: boolean): Promise<string> {
  const store = createMemoryStore()
  await store.compareAndSet(key, 0, JSON.stringify({ state, isAdopted: true, host: 'found' }))
  const entries = Readable.from([{ key, value: JSON.stringify({ state: 'created', host: 'saved' }) }])
  await new SnapshotRestorer({ store, isKept: () => true, force }).restore(new Set([key]), entries)
  return JSON.parse((await store.get(key))!.value).host
}

t.test('a snapshot replaces the record of an adopted claim without force, unless a token has used it', async t => {
  t.strictSame([await restore('planned', false), await restore('created', true)], ['saved', 'found'])
})
