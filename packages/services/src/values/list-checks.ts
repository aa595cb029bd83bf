import { isJsonObject, type JsonObject } from './json.ts'
import { TEXT_SCHEMA, type TypedCheck, type ValueSchema, withSchema } from './value-checks.ts'

export interface ListShape {
  readonly entriesMax: number
  /** A valid entry, which error messages show. */
  readonly example: string
  /** The check of each key that an entry may have. */
  readonly keys: Readonly<Record<string, TypedCheck<unknown>>>
  /** The keys that the schema requires. `checkEntry` must refuse an entry without them. */
  readonly required?: readonly string[]
  /** Checks the combination of an entry's keys, after each has passed its own check. */
  readonly checkEntry: (entry: JsonObject, where: string) => string | undefined
}

/** Accepts a list of maps. The message has the first problem of each entry. */
export function listOfMaps<Entry>({
  entriesMax,
  example,
  keys,
  required,
  checkEntry,
}: ListShape): TypedCheck<readonly Entry[]> {
  const findProblem = (entry: unknown, where: string): string | undefined => {
    if (!isJsonObject(entry)) return `${where} must be a map, such as ${example}.`
    for (const [key, value] of Object.entries(entry)) {
      if (!Object.hasOwn(keys, key))
        return `${where} has the unknown key ${JSON.stringify(key.slice(0, 64))}. Use: ${Object.keys(keys).join(', ')}.`
      const problem = keys[key]!(value, `${where}.${key}`)
      if (problem !== undefined) return problem
    }
    return checkEntry(entry, where)
  }
  // The schema has only the types of the keys, so that Kubernetes leaves all else to Waiter's own messages.
  const typeOf = ({ type, items }: ValueSchema): ValueSchema => ({ type, ...(items && { items }) })
  const properties = Object.fromEntries(Object.entries(keys).map(([key, { schema }]) => [key, typeOf(schema)]))
  const items: ValueSchema = { type: 'object', ...(required && { required }), properties }
  return withSchema({ type: 'array', items }, (value, name) => {
    if (!Array.isArray(value)) return `${name} must be a list, such as [${example}].`
    if (value.length > entriesMax) return `${name} must have at most ${entriesMax} entries.`
    return value.flatMap((entry, index) => findProblem(entry, `${name}[${index}]`) ?? []).join('\n') || undefined
  })
}

/** Accepts a string that matches the pattern. `phrase` ends the sentence "… must be". */
export function textLike(pattern: RegExp, charsMax: number, phrase: string): TypedCheck<string> {
  return withSchema(TEXT_SCHEMA, (value, name) => {
    if (typeof value === 'string' && value.length > charsMax) return `${name} must be at most ${charsMax} characters.`
    return typeof value === 'string' && pattern.test(value) ? undefined : `${name} must be ${phrase}.`
  })
}
