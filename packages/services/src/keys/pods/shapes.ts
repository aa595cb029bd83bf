import { isJsonObject } from '../../values/json.ts'
import { DESCRIPTION_STRING_CHARS_MAX, type ValueCheck } from '../../values/value-checks.ts'
import { ENTRIES_MAX, listed } from '../checks/map-checks.ts'

/** The kinds of resources that a pod may use only with an administrator's grant. The names are configuration keys. */
export type GrantKind =
  | 'service-accounts'
  | 'secrets'
  | 'config-maps'
  | 'volume-claims'
  | 'csi-drivers'
  | 'tolerations'
  | 'priority-classes'
  | 'runtime-classes'
  | 'labels'
  | 'annotations'

export interface NeededGrant {
  readonly kind: GrantKind
  readonly name: string
}

export interface Inspection {
  readonly problems: string[]
  readonly grants: NeededGrant[]
  /** The service account as which the pod runs. */
  readonly serviceAccount: string
  /** Checks a field that Waiter does not allow by itself. `refusal` is the problem unless an administrator allows it. */
  inspectExtra(value: unknown, path: string, refusal: string): void
}

/**
 * A function that checks a JSON value against a list of allowed fields. It records both the invalid parts and those
 * that need an administrator's grant, so that the two checks cannot disagree about which fields exist.
 */
export type Shape = (value: unknown, path: string, found: Inspection) => void

export function checked(check: ValueCheck): Shape {
  return (value, path, { problems }) => {
    const problem = check(value, path)
    if (problem !== undefined) problems.push(problem)
  }
}

/** A string that matches `pattern`. `phrase` ends the sentence "… must be". */
export function matching(pattern: RegExp, phrase: string): Shape {
  return checked((value, path) =>
    typeof value === 'string' &&
    value.length <= DESCRIPTION_STRING_CHARS_MAX &&
    value.isWellFormed() &&
    pattern.test(value)
      ? undefined
      : `${path} must be ${phrase}.`,
  )
}

export const text: Shape = matching(/^[^\0]*$/, `a string of at most ${DESCRIPTION_STRING_CHARS_MAX} characters`)
export const absolutePath: Shape = matching(/^\/[^\0:]+$/, 'an absolute path')
export const objectName: Shape = matching(
  /^[a-z0-9][a-z0-9.-]{0,252}$/,
  'a name of lower-case letters, digits, dots and dashes',
)
export const labelKey: Shape = matching(/^[A-Za-z0-9][\w./-]{0,316}$/, 'a key such as example.com/team')

/** Accepts a name, and records that it needs an administrator's grant. */
export function granted(kind: GrantKind, shape: Shape = objectName): Shape {
  return (value, path, found) => {
    shape(value, path, found)
    if (typeof value === 'string') found.grants.push({ kind, name: value })
  }
}

/** Accepts the given values. Others are accepted only if an administrator has allowed the field. */
export function onlyBy(safe: (value: unknown) => boolean, phrase: string): Shape {
  return (value, path, found) => {
    if (!safe(value)) found.inspectExtra(value, path, `${path} is not allowed. Allowed here: ${phrase}.`)
  }
}

export function listOf(item: Shape, itemsMax: number = ENTRIES_MAX): Shape {
  return (value, path, found) => {
    if (!Array.isArray(value)) found.problems.push(`${path} must be a list.`)
    else if (value.length > itemsMax) found.problems.push(`${path} must have at most ${itemsMax} entries.`)
    else for (const [index, one] of value.entries()) item(one, `${path}[${index}]`, found)
  }
}

/** Accepts a map from user-chosen keys to strings. */
export function textsBy(key: Shape): Shape {
  return (value, path, found) => {
    if (!isJsonObject(value)) found.problems.push(`${path} must be a map.`)
    else if (Object.keys(value).length > ENTRIES_MAX)
      found.problems.push(`${path} must have at most ${ENTRIES_MAX} entries.`)
    else
      for (const [name, one] of Object.entries(value)) {
        key(name, `${path} key ${listed([name])}`, found)
        text(one, `${path}.${listed([name])}`, found)
      }
  }
}

/** Accepts an object that has only the given fields. */
export function fields(allowed: Readonly<Record<string, Shape>>, required: readonly string[] = []): Shape {
  return (value, path, found) => {
    if (!isJsonObject(value)) {
      found.problems.push(`${path} must be a map.`)
      return
    }
    for (const name of required) if (!Object.hasOwn(value, name)) found.problems.push(`${path}.${name} is required.`)
    for (const [name, one] of Object.entries(value)) {
      if (Object.hasOwn(allowed, name)) allowed[name]?.(one, `${path}.${name}`, found)
      else {
        const field = `${path}.${listed([name])}`
        found.inspectExtra(one, field, `${field} is not allowed. Allowed here: ${Object.keys(allowed).join(', ')}.`)
      }
    }
  }
}
