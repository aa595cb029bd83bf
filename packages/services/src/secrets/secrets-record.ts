// The secrets of a token are stored outside its versions, in one record. The token has only the record's random id
// (`secrets-id`), and its services carry that id in a reserved variable. The values are not part of the service id, so
// every start gets the current ones.

import { type Millis, quoteWord } from '@waiter/base'
import type { Obstacle } from '../causes/causes.ts'
import type { ServiceDescription } from '../description/description.ts'
import { privateIdentityOf, SECRETS_ID_VARIABLE } from '../description/private-service.ts'
import type { PreviousToken } from '../tokens/token.ts'

/** The field of an instance's `extra` that holds the revision of the secrets with which it started. */
export const SECRETS_REVISION_FIELD = 'secrets-revision'

export interface StoredSecret {
  readonly sealed: string
  readonly 'last-update-time': Millis
  readonly 'last-update-user': string
}

/** The stored secrets of one token. */
export interface SecretsRecord {
  /** The `secrets-id` of the token. A token that is created again under the same name gets another id. */
  readonly id: string
  /** Rises with each change of a name or value. Sealing the values with another key does not change it. */
  readonly revision: number
  /** Sorted by name. */
  readonly secrets: readonly (StoredSecret & { readonly name: string })[]
}

/** Identifies the secrets of a token. */
export interface SecretsRef {
  readonly token: string
  readonly id: string
}

/** Encrypts and decrypts values. `createStoreSealer` of `@waiter/auth` implements it. */
export interface SecretSealer {
  seal(text: string, context: string): string
  open(sealed: string, context: string): string | undefined
  renew(sealed: string, context: string): string
}

/** The decrypted secrets that instances start with. Never log or store them. */
export interface OpenSecrets {
  readonly revision: number
  readonly values: Readonly<Record<string, string>>
}

/** Returns the secrets that a service's instances get, or undefined if they get none. Users cannot forge the result. */
export function secretsRefOf(core: ServiceDescription): SecretsRef | undefined {
  const id = core.env?.[SECRETS_ID_VARIABLE]
  const token = id === undefined ? undefined : privateIdentityOf(core)?.token
  return id === undefined || token === undefined ? undefined : { token, id }
}

/** Returns the id of a token's secrets. Returns undefined if it has none, is deleted, or does not exist. */
export function secretsIdOf(token: PreviousToken | undefined): string | undefined {
  return token?.deleted === true ? undefined : token?.['secrets-id']
}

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
