import type { SlotLedger } from '@waiter/slots'

/** Returns the state of each router as plain data. `held` has the slots that it may still consider its own or is using. */
export function routerStates(ledger: SlotLedger) {
  return ledger.leases().map(({ routerId, isLeaving, demand, ackedVersion, sentVersion, held }) => ({
    routerId,
    isLeaving,
    demand,
    ackedVersion,
    sentVersion,
    held: Object.fromEntries(held),
  }))
}
