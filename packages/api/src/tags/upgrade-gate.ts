import type { TokenRecord } from '@waiter/services'
import { type ApiParts, leaderOf } from '../api-context.ts'
import { explainAddressesWait } from '../writers/addresses-gate.ts'

/** A router does not ask the others again for this long after all have said yes. */
const CONFIRMED_MS = 60_000
const confirmedAtMs = new WeakMap<ApiParts, number>()

/** Says why no address may be issued yet. Returns undefined if all know addresses, as they do once a token has tags. */
export async function explainUpgrade(parts: ApiParts, record: TokenRecord): Promise<string | undefined> {
  const nowMs = performance.now()
  const isConfirmed = nowMs < (confirmedAtMs.get(parts) ?? Number.NEGATIVE_INFINITY) + CONFIRMED_MS
  if (isConfirmed || record['version-tags'] !== undefined) return undefined
  const members = (await parts.options.cluster?.members())?.members ?? []
  const waiting = await explainAddressesWait(members, () => leaderOf(parts))
  if (waiting === undefined) confirmedAtMs.set(parts, nowMs)
  return waiting
}
