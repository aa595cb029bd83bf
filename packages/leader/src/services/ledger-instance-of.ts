import type { LedgerInstance } from '@waiter/slots'
import type { TrackedInstance } from './tracked-instance.ts'

/** Converts an instance for the slot ledger. Reuses the ledger's object if it is unchanged. */
export function ledgerInstanceOf(
  // Use the host's own start time, so that routers get the same value from every leader.
  { reported: { instanceId, host, port, startedAtMs } }: TrackedInstance,
  facts: {
    readonly slots: number
    readonly level: number
    readonly expired: boolean
    readonly isFresh: boolean
    readonly isSessionsOnly?: boolean
    readonly isTested?: boolean
    readonly known: LedgerInstance | undefined
  },
): LedgerInstance {
  const { slots, level, expired, isFresh, isSessionsOnly = false, isTested = false, known } = facts
  const isKnown =
    known?.host === host &&
    known.port === port &&
    known.slots === slots &&
    known.level === level &&
    known.startedAtMs === startedAtMs &&
    known.expired === expired &&
    known.isFresh === isFresh &&
    known.isSessionsOnly === isSessionsOnly &&
    (known.isTested === true) === isTested
  if (isKnown) return known
  const instance = { instanceId, host, port, slots, level, startedAtMs, expired, isFresh, isSessionsOnly }
  return isTested ? { ...instance, isTested } : instance
}
