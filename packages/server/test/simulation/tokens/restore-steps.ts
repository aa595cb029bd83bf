import { findUnfinishedRun, type StepRecord } from '@waiter/applications'
import { STORE_PREFIXES } from '@waiter/services'
import { SnapshotRestorer } from '../../../../api/src/operations/snapshot-restorer.ts'
import type { TokenWorld } from './token-world.ts'

/** Restores a token's record of release steps from a snapshot that was taken just before its unfinished run. */
export async function restoreSteps(world: TokenWorld, token: string): Promise<void> {
  const { store } = world
  const key = STORE_PREFIXES.releaseSteps + token
  const entry = await store.get(key)
  const record = entry && (JSON.parse(entry.value) as StepRecord)
  if (record === undefined || findUnfinishedRun(record) === undefined) return
  const saved = record.runs.length === 1 ? [] : [{ key, value: JSON.stringify({ runs: record.runs.slice(1) }) }]
  const entries = {
    async *[Symbol.asyncIterator]() {
      yield* saved
    },
  }
  world.note(`restore the release steps of ${token}`)
  const restorer = new SnapshotRestorer({ store, isKept: one => one === key, force: true, isPartial: true })
  await restorer.restore(new Set(saved.map(one => one.key)), entries).catch(error => {
    if (error.code !== 'WTR_CONTENDED') throw error
  })
}
