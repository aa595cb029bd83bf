// Another owner may have taken a token's host names since a snapshot. Restoring that token must not take them back.
import { attempt, WaiterError } from '@waiter/base'
import { HostClaims, hostEntriesOf, hostKey, STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store/port'

/**
 * Checks the names that the token would gain. It may keep those that it has now, as in any other write.
 *
 * @throws WaiterError WTR_NAME_TAKEN
 */
export async function requireFreeNames(
  store: KeyValueStore,
  token: string,
  saved: TokenRecord | undefined,
): Promise<void> {
  const live = parseLiveToken((await store.get(STORE_PREFIXES.tokens + token))?.value)
  const held = live?.owner === saved?.owner ? listNames(token, live) : []
  const gained = listNames(token, saved).filter(name => !held.includes(name))
  if (gained.length === 0) return
  const claims = new HostClaims()
  for await (const { key, value } of store.list(STORE_PREFIXES.tokens)) {
    const [other, record] = [key.slice(STORE_PREFIXES.tokens.length), parseLiveToken(value)]
    if (record === undefined || other === token || record.owner === saved?.owner) continue
    claims.update(other, record)
    const name = gained.find(one => hostKey(one) === hostKey(other) || claims.findOverlaps(one).length > 0)
    if (name === undefined) continue
    throw new WaiterError(
      `The token ${token} has the name ${name} in the snapshot, but the token ${other} of ${record.owner} has it now. ` +
        `Nothing was changed. Take that name from ${other}, and restore again.`,
      { code: 'WTR_NAME_TAKEN', status: 409 },
    )
  }
}

/** A damaged record counts as none, because it must not prevent the restore that repairs it. */
export function parseLiveToken(value: string | undefined): TokenRecord | undefined {
  const record = attempt((): TokenRecord | null => JSON.parse(value ?? '')) ?? undefined
  return record?.deleted === true ? undefined : record
}

function listNames(token: string, record: TokenRecord | undefined): readonly string[] {
  return record === undefined ? [] : [token, ...hostEntriesOf(record).map(({ name }) => name)]
}
