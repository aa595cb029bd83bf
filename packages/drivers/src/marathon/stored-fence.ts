import type { LeaderStore, StoreEntry, Term } from '@waiter/base'
import type { Fence } from '@waiter/schedulers'
import { fencedError } from '@waiter/schedulers/driver'
import { STORE_PREFIXES } from '@waiter/services'

export interface StoredFenceOptions {
  readonly store: LeaderStore
  readonly platform: string
  /** Identifies the Raft group that elects the leaders. Terms of different groups cannot be compared. */
  readonly group: string
}

/**
 * Marathon has no conditional writes. So the highest term that has acted is kept in Waiter's store, and read before each change.
 * A call that is already on its way cannot be fenced.
 *
 * @throws WaiterError `WTR_FENCED`
 */
export async function admit({ store, platform, group }: StoredFenceOptions, { term }: Fence): Promise<void> {
  const key = `${STORE_PREFIXES.marathon}${platform}/term`
  let entry: StoreEntry | undefined
  for await (const found of store.list(key)) entry = found
  // This loop terminates, because each conflict means that the stored term has increased.
  for (;;) {
    const stored = JSON.parse(entry?.value ?? 'null') as { group: string; term: Term } | null
    const highest = stored?.group === group ? stored.term : -1
    if (highest === term) return
    if (highest > term) throw fencedError(term, highest)
    const outcome = await store.compareAndSet(key, entry?.version ?? 0, JSON.stringify({ group, term }))
    if (outcome.kind === 'written') return
    entry = outcome.current
  }
}
