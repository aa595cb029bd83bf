import { err, type Millis, ok, type Result, utf8Length } from '@waiter/base'
import {
  ENV_VALUE_BYTES_MAX,
  isEnvName,
  isReservedEnvName,
  listed,
  type SecretSealer,
  type SecretsRecord,
  type SecretsRef,
  type TokenError,
  tokenError,
} from '@waiter/services'
import { contextOf } from './sealed-secrets.ts'

export const SECRETS_PER_TOKEN_MAX = 200
/** The limit on the stored, encrypted form of a token's secrets. It is about a third larger than the values. */
export const SECRETS_BYTES_MAX: number = 384 * 1024

/** A user's request to set some secrets and to remove others. It is applied as a whole or not at all. */
export interface SecretsChange {
  readonly set: ReadonlyMap<string, string>
  readonly unset: readonly string[]
}

export interface SecretsChangeInput extends SecretsChange {
  readonly ref: SecretsRef
  /** The stored record. It is ignored if it has another id, because it then belongs to a former token of this name. */
  readonly stored: SecretsRecord | undefined
  readonly sealer: SecretSealer
  readonly user: string
  readonly nowMs: Millis
}

export interface SecretsChanged {
  /** The record to store. Undefined if nothing has changed. */
  readonly record: SecretsRecord | undefined
  /** The names that were added or got another value. */
  readonly set: readonly string[]
  /** The names that were removed. */
  readonly unset: readonly string[]
}

/** Returns true if Waiter gives each instance its own value of this variable, so that a secret must not replace it. */
export function isReservedSecretName(name: string): boolean {
  return isReservedEnvName(name) || name === 'PORT' || name === 'WAITER_CONFIG_TOKEN'
}

/** Validates a change and applies it. No message contains a value. */
export function changeSecrets(input: SecretsChangeInput): Result<SecretsChanged, TokenError> {
  const { ref, stored, sealer, user, nowMs } = input
  const refuse = (message: string) => err(tokenError(400, message, { token: ref.token }))
  const problems = findChangeProblems(input)
  if (problems.length > 0) return refuse(problems.join('\n'))
  const byName = new Map(stored?.id === ref.id ? stored.secrets.map(secret => [secret.name, secret]) : [])
  const unset = input.unset.filter(name => byName.delete(name)).sort()
  const set: string[] = []
  for (const [name, value] of input.set) {
    const [known, context] = [byName.get(name), contextOf(ref, name)]
    if (known !== undefined && sealer.open(known.sealed, context) === value) continue
    byName.set(name, { name, sealed: sealer.seal(value, context), 'last-update-time': nowMs, 'last-update-user': user })
    set.push(name)
  }
  if (set.length + unset.length === 0) return ok({ record: undefined, set, unset })
  if (byName.size > SECRETS_PER_TOKEN_MAX)
    return refuse(`${ref.token} would have ${byName.size} secrets; the limit is ${SECRETS_PER_TOKEN_MAX}.`)
  const secrets = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  // The revision starts from the time, so that a change after the restore of an old snapshot repeats no revision.
  const record = { id: ref.id, revision: Math.max(nowMs, (stored?.revision ?? 0) + 1), secrets }
  const bytes = utf8Length(JSON.stringify(record))
  if (bytes > SECRETS_BYTES_MAX)
    return refuse(`The encrypted secrets of ${ref.token} would have ${bytes} bytes; the limit is ${SECRETS_BYTES_MAX}.`)
  return ok({ record, set: set.sort(), unset })
}

function findChangeProblems({ set, unset }: SecretsChange): readonly string[] {
  const about = (isBad: (name: string, value: string) => boolean, say: (names: string) => string): string[] => {
    const names = [...set].filter(([name, value]) => isBad(name, value)).map(([name]) => name)
    return names.length === 0 ? [] : [say(listed(names))]
  }
  // An invalid name is not repeated, because it may be a value that was given in the wrong place.
  if (![...set.keys()].every(isEnvName))
    return [
      'The name of a secret may have only letters, digits, underscores and dots, and must not start with a digit.',
    ]
  return [
    ...about(isReservedSecretName, names => `Waiter sets these variables itself, so they cannot be secrets: ${names}.`),
    ...about(
      (_, value) => utf8Length(value) > ENV_VALUE_BYTES_MAX,
      names => `These secrets have more than ${ENV_VALUE_BYTES_MAX} bytes: ${names}.`,
    ),
    ...about(
      (_, value) => value.includes('\0') || !value.isWellFormed(),
      names => `These secrets are not text, which a variable must be: ${names}. Encode them, for example with base64.`,
    ),
    ...about(
      name => unset.includes(name),
      names => `These secrets are both set and unset: ${names}.`,
    ),
  ]
}
