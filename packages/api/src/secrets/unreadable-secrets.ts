import { openSecrets } from '@waiter/applications'
import { type SecretSealer, type SecretsRecord, STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store/port'

/** Returns, by token, the names of the stored secrets that this Waiter cannot decrypt. */
export async function findUnreadableSecrets(
  store: Pick<KeyValueStore, 'list'>,
  sealer: SecretSealer,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = new Map<string, readonly string[]>()
  for await (const { key, value } of store.list(STORE_PREFIXES.secrets)) {
    const token = key.slice(STORE_PREFIXES.secrets.length)
    const { unreadable } = openSecrets(token, JSON.parse(value) as SecretsRecord, sealer)
    if (unreadable.length > 0) found.set(token, unreadable)
  }
  return found
}
