import { utf8Length } from '@waiter/base'
import { isJsonObject } from '../../values/json.ts'
import { TEXT_LIST_SCHEMA, TEXT_MAP_SCHEMA, type TypedCheck, withSchema } from '../../values/value-checks.ts'

/** A POSIX name, in which dots may follow the first character, as in `spring.profiles.active`. */
const ENV_NAME = /^[A-Za-z_][\w.]*$/
/** The names that `allowed-params` takes. */
const PLAIN_ENV_NAME = /^[A-Za-z]\w*$/
const METADATA_NAME = /^[a-z][a-z0-9-]*$/
/** The limit on key length in `env`, `metadata` and `allowed-params`. */
export const KEY_CHARS_MAX = 512
export const ENV_VALUE_BYTES_MAX: number = 32 * 1024
export const METADATA_VALUE_CHARS_MAX = 999
export const ENTRIES_MAX = 99
const RESERVED_ENV_NAME = /^(?:LOGNAME|USER|MARATHON_.*|MESOS_.*|PORT\d+|WAITER_(?!CONFIG_).*)$/

/** Returns true if Waiter or a scheduler sets this variable, so users may not. */
export function isReservedEnvName(name: string): boolean {
  return RESERVED_ENV_NAME.test(name)
}

/** Returns true if a variable may have this name. `__proto__` may not, because JavaScript objects lose that key. */
export function isEnvName(name: string): boolean {
  return ENV_NAME.test(name) && name.length <= KEY_CHARS_MAX && name !== '__proto__'
}

/**
 * Validates the names, values and number of entries of `env`, rejects reserved names, and reports all problems at once.
 */
export const checkEnv = checkMap({
  isKey: isEnvName,
  keyRule: `A key starts with a letter or underscore, has only letters, digits, underscores and dots, and at most ${KEY_CHARS_MAX} characters. It cannot be __proto__.`,
  isValue: text => utf8Length(text) <= ENV_VALUE_BYTES_MAX,
  valueRule: `must be strings of at most ${ENV_VALUE_BYTES_MAX} bytes, without NUL`,
  isReserved: isReservedEnvName,
})

/** Validates the names, values and number of entries of `metadata`. */
export const checkMetadata = checkMap({
  isKey: key => METADATA_NAME.test(key) && key.length <= KEY_CHARS_MAX,
  keyRule: `A key starts with a lower-case letter, has only lower-case letters, digits and hyphens, and at most ${KEY_CHARS_MAX} characters.`,
  isValue: text => text.length <= METADATA_VALUE_CHARS_MAX,
  valueRule: `must be strings of at most ${METADATA_VALUE_CHARS_MAX} characters`,
  isReserved: () => false,
})

/** Validates `allowed-params`, the list of environment variable names that requests may set. */
export const checkAllowedParams = withSchema<readonly string[]>(TEXT_LIST_SCHEMA, (value, name) => {
  if (!Array.isArray(value)) return `${name} is invalid. It must be a list of environment variable names.`
  if (value.length > ENTRIES_MAX) return `${name} is invalid. It must have at most ${ENTRIES_MAX} entries.`
  const bad = value.filter(
    item => typeof item !== 'string' || !PLAIN_ENV_NAME.test(item) || item.length > KEY_CHARS_MAX,
  )
  if (bad.length > 0) {
    const shown = listed(bad.map(item => (typeof item === 'string' ? item : typeof item)))
    return `${name} is invalid. These are not names of environment variables: ${shown}.`
  }
  const reserved = value.filter(isReservedEnvName)
  return reserved.length > 0 ? `${name} is invalid. ${reservedSentence(reserved)}` : undefined
})

const LISTED_MAX = 10
const LISTED_CHARS_MAX = 64

/** Formats names for a message. Their number and length are limited, because they come from users. */
export function listed(names: readonly string[]): string {
  const shown = [...names]
    .sort()
    .slice(0, LISTED_MAX)
    .map(name => (name.length > LISTED_CHARS_MAX ? `${name.slice(0, LISTED_CHARS_MAX)}…` : name))
  const hidden = names.length - shown.length
  return hidden > 0 ? `${shown.join(', ')} and ${hidden} more` : shown.join(', ')
}

interface MapRules {
  readonly isKey: (key: string) => boolean
  readonly keyRule: string
  readonly isValue: (text: string) => boolean
  readonly valueRule: string
  readonly isReserved: (key: string) => boolean
}

function checkMap(rules: MapRules): TypedCheck<Readonly<Record<string, string>>> {
  return withSchema(TEXT_MAP_SCHEMA, (value, name) => {
    if (!isJsonObject(value)) return `${name} must be a map from string to string.`
    const keys = Object.keys(value)
    if (keys.length > ENTRIES_MAX) return `${name} must have at most ${ENTRIES_MAX} entries, it has ${keys.length}.`
    const badKeys = keys.filter(key => !rules.isKey(key))
    const reserved = keys.filter(rules.isReserved)
    const badValues = keys.filter(key => !isPlainText(value[key]) || !rules.isValue(value[key]))
    const lines: string[] = []
    if (badKeys.length > 0) lines.push(`${name} has invalid keys: ${listed(badKeys)}. ${rules.keyRule}`)
    if (badValues.length > 0) lines.push(`${name} values ${rules.valueRule}. Not so: ${listed(badValues)}.`)
    if (reserved.length > 0) lines.push(reservedSentence(reserved))
    return lines.length > 0 ? lines.join('\n') : undefined
  })
}

function reservedSentence(names: readonly string[]): string {
  return `The following environment variable keys are reserved: ${listed(names)}. Waiter sets them itself; choose other names.`
}

function isPlainText(value: unknown): value is string {
  return typeof value === 'string' && !value.includes('\0') && value.isWellFormed()
}
