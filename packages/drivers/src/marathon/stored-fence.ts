import { type LeaderStore, type Term, updateRecord } from '@waiter/base'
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
  await updateRecord({
    store,
    key: `${STORE_PREFIXES.marathon}${platform}/term`,
    update: text => {
      const stored = JSON.parse(text ?? 'null') as { group: string; term: Term } | null
      const highest = stored?.group === group ? stored.term : -1
      if (highest > term) throw fencedError(term, highest)
      return highest === term ? text : JSON.stringify({ group, term })
    },
    // The attempts end without a limit, because each conflict means that the stored term has increased.
    attemptsMax: Number.POSITIVE_INFINITY,
    busy: 'give-up',
  })
}
