// The secrets of a token are stored outside its versions, in one record. The token has only the record's random id
// (`secrets-id`), and its services carry that id in a reserved variable. The values are not part of the service id, so
// every start gets the current ones.

import type { Millis } from '@waiter/base'
import { privateIdentityOf, SECRETS_ID_VARIABLE } from '../description/private-service.ts'
import type { ServiceDescription } from '../model/description.ts'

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
  /** @param context says where the text belongs; `open` needs the same context, so a sealed text cannot be moved */
  seal(text: string, context: string): string
  /** Returns undefined if no known secret has sealed the text for this purpose and context. */
  open(sealed: string, context: string): string | undefined
  /** Seals a text again with the newest secret. Returns it unchanged if it needs no change or cannot be opened. */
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
