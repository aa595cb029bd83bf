/**
 * Validates one value. Returns undefined if it is valid, or else a message for the user with one sentence per line.
 * `name` is the value's name in that message.
 */
export type ValueCheck = (value: unknown, name: string) => string | undefined

/** A check that also states what it accepts, for the compiler and as a JSON Schema. */
export interface TypedCheck<Value> extends ValueCheck {
  /** It accepts at least the valid values. The OpenAPI document and the Kubernetes objects are defined with it. */
  readonly schema: ValueSchema
  /** This field is never set. It only carries the type. */
  readonly valueType?: Value
}

type JsonType = 'array' | 'boolean' | 'integer' | 'null' | 'number' | 'object' | 'string'

export interface ValueSchema {
  readonly type: JsonType | readonly JsonType[]
  readonly description?: string
  readonly enum?: readonly (string | null)[]
  readonly minimum?: number
  readonly maximum?: number
  readonly maxLength?: number
  readonly items?: ValueSchema
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, ValueSchema>>
  readonly additionalProperties?: ValueSchema
}

export const TEXT_SCHEMA: ValueSchema = { type: 'string' }
export const TEXT_LIST_SCHEMA: ValueSchema = { type: 'array', items: TEXT_SCHEMA }
export const TEXT_MAP_SCHEMA: ValueSchema = { type: 'object', additionalProperties: TEXT_SCHEMA }

export function withSchema<Value>(schema: ValueSchema, check: ValueCheck): TypedCheck<Value> {
  return Object.assign(check, { schema })
}

/** The length limit for every string in a description. A constraint gives `cmd` a smaller limit. */
export const DESCRIPTION_STRING_CHARS_MAX = 16_384

/** A string that is not blank, has no NUL and is well-formed Unicode. */
export function nonBlankText(charsMax: number = DESCRIPTION_STRING_CHARS_MAX): TypedCheck<string> {
  return withSchema({ type: 'string', maxLength: charsMax }, (value, name) => {
    if (typeof value !== 'string' || value.trim() === '') return `${name} must be a non-empty string.`
    if (value.length > charsMax) return `${name} must be at most ${charsMax} characters.`
    if (value.includes('\0')) return `${name} must not contain a NUL character.`
    return value.isWellFormed() ? undefined : `${name} must be well-formed Unicode.`
  })
}

/** Accepts a short name without control characters, because it is used in headers and environment variables. */
export function nameText(charsMax: number): TypedCheck<string> {
  const checkText = nonBlankText(charsMax)
  return withSchema({ type: 'string', maxLength: charsMax }, (value, name) => {
    const problem = checkText(value, name)
    if (problem !== undefined) return problem
    return /[\u0000-\u001f\u007f]/.test(String(value)) ? `${name} must not contain control characters.` : undefined
  })
}

/** Accepts one of the given strings. */
export function oneOf<const Choice extends string>(choices: readonly Choice[]): TypedCheck<Choice> {
  return withSchema({ type: 'string', enum: choices }, (value, name) =>
    choices.some(choice => choice === value) ? undefined : `${name} must be one of ${choices.join(', ')}.`,
  )
}

/** Like {@link oneOf}, but also accepts null, which means "not set". */
export function oneOfOrNull<const Choice extends string>(choices: readonly Choice[]): TypedCheck<Choice | null> {
  return withSchema({ type: ['string', 'null'], enum: [...choices, null] }, (value, name) =>
    value === null || choices.some(choice => choice === value)
      ? undefined
      : `${name} must be one of ${choices.join(', ')}, or null.`,
  )
}

/** A whole number from `min` to `max`, both included. */
export function integerBetween(min: number, max: number): TypedCheck<number> {
  return withSchema({ type: 'integer', minimum: min, maximum: max }, (value, name) =>
    Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max
      ? undefined
      : `${name} must be an integer between ${min} and ${max} (inclusive).`,
  )
}

/** Accepts a safe integer that is at least `min`. */
export function integerFrom(min: 0 | 1): TypedCheck<number> {
  const kind = min === 0 ? 'non-negative' : 'positive'
  return withSchema({ type: 'integer', minimum: min }, (value, name) =>
    Number.isSafeInteger(value) && Number(value) >= min ? undefined : `${name} must be a ${kind} integer.`,
  )
}

/** A finite number for which `holds` is true; `phrase` ends the sentence "… must be". */
export function numberWhere(holds: (value: number) => boolean, phrase: string): TypedCheck<number> {
  return withSchema({ type: 'number' }, (value, name) =>
    typeof value === 'number' && Number.isFinite(value) && holds(value) ? undefined : `${name} must be ${phrase}.`,
  )
}

/** A number from `min` to `max`, both included. */
export function numberBetween(min: number, max: number): TypedCheck<number> {
  return numberWhere(value => value >= min && value <= max, `a number from ${min} to ${max}`)
}

/** Accepts only true or false. */
export const booleanValue: TypedCheck<boolean> = withSchema({ type: 'boolean' }, (value, name) =>
  typeof value === 'boolean' ? undefined : `${name} must be true or false.`,
)
