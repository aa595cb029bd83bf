import { quoteWord } from '@waiter/base'
import type { Obstacle, OpenSecrets, SecretSealer, SecretsRecord, SecretsRef } from '@waiter/services'

/** Binds a sealed value to its token and name, so that it cannot be opened in another place. */
export function contextOf({ token, id }: SecretsRef, name: string): string {
  return JSON.stringify([token, id, name])
}

/** Decrypts all values. `unreadable` names those for which the sealer lacks the key. */
export function openSecrets(
  token: string,
  { id, revision, secrets }: SecretsRecord,
  sealer: SecretSealer,
): OpenSecrets & { readonly unreadable: readonly string[] } {
  const values: [string, string][] = []
  const unreadable: string[] = []
  for (const { name, sealed } of secrets) {
    const value = sealer.open(sealed, contextOf({ token, id }, name))
    if (value === undefined) unreadable.push(name)
    else values.push([name, value])
  }
  return { revision, values: Object.fromEntries(values), unreadable }
}

/** Seals the values again with the newest key. Returns undefined if that changes nothing. */
export function renewSecrets(token: string, record: SecretsRecord, sealer: SecretSealer): SecretsRecord | undefined {
  const secrets = record.secrets.map(secret => ({
    ...secret,
    sealed: sealer.renew(secret.sealed, contextOf({ token, id: record.id }, secret.name)),
  }))
  return secrets.some(({ sealed }, index) => sealed !== record.secrets[index]?.sealed)
    ? { ...record, secrets }
    : undefined
}

/** Tells the user which secrets cannot be decrypted, and what to do. */
export function describeUnreadable(token: string, names: readonly string[]): Obstacle {
  return {
    cause: 'secrets-unavailable',
    message: `These secrets of ${token} were encrypted with a cluster secret that this Waiter does not have: ${names.join(', ')}.`,
    advice: `Add that cluster secret to password-store-config.configured.passwords, or set them again: waiter secrets set ${quoteWord(token)} NAME`,
  }
}
