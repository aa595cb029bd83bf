import { WaiterError } from '@waiter/base'
import { z } from 'zod'

/** Parses all values of a query parameter into one validated value. A missing one gives its default, or undefined. */
export type QueryParameter = z.ZodType<unknown, readonly string[] | undefined>
export type QueryShape = Readonly<Record<string, QueryParameter>>
export type QueryOf<Shape extends QueryShape> = { readonly [Key in keyof Shape]: z.output<Shape[Key]> }

/** The maximum length of a query parameter's value. */
const VALUE_CHARS_MAX = 2048
/** The maximum number of values in a query, over all parameters. */
export const VALUES_MAX = 100

const values = z.array(z.string()).readonly()
const last = values.transform(given => given.at(-1) ?? '')

/** Declares a string parameter. The last value wins. */
export const text = (description: string): z.ZodType<string | undefined, readonly string[] | undefined> =>
  last.pipe(z.string().meta({ description })).optional()

/** Declares a boolean parameter. As in the original Waiter, any value but `true` is false, and so is a missing one. */
export const flag = (description: string): z.ZodType<boolean, readonly string[] | undefined> =>
  values
    .optional()
    .transform(given => given?.at(-1) === 'true')
    .pipe(z.boolean().meta({ description }))

/** Declares a parameter that is a whole number in decimal digits. */
export function integer(
  name: string,
  description: string,
  max = 2_147_483_647,
): z.ZodType<number | undefined, readonly string[] | undefined> {
  const message = `${name} must be an integer`
  return last
    .transform(given => (/^\d{1,15}$/.test(given) ? Number(given) : Number.NaN))
    .pipe(z.int({ error: message }).min(0).max(max, `${name} must be at most ${max}`).meta({ description }))
    .optional()
}

/**
 * Declares a list parameter, written `include=a&include=b` or `include=a,b`. Unknown values are ignored, as in the
 * original Waiter.
 */
export const include = (
  name: string,
  supported: readonly string[],
): z.ZodType<ReadonlySet<string>, readonly string[] | undefined> =>
  values
    .optional()
    .transform((given): ReadonlySet<string> => new Set((given ?? []).flatMap(value => value.split(','))))
    .pipe(
      z
        .custom<ReadonlySet<string>>(value => value instanceof Set)
        .meta({ type: 'array', items: { type: 'string', enum: [...supported] }, description: `${name}: what to add.` }),
    )

/**
 * Parses the query. Parameters that are not in `shape` are left to the handler.
 *
 * @throws WaiterError WTR_BAD_REQUEST if a value is invalid
 */
export function parseQuery<Shape extends QueryShape>(
  given: ReadonlyMap<string, readonly string[]>,
  shape: Shape,
): QueryOf<Shape> {
  let count = 0
  for (const [name, all] of given) {
    count += all.length
    if (count > VALUES_MAX) throw badRequest(`The query has more than ${VALUES_MAX} parameters`)
    if (name.length > VALUE_CHARS_MAX || all.some(value => value.length > VALUE_CHARS_MAX))
      throw badRequest(`A query parameter is longer than ${VALUE_CHARS_MAX} characters`)
  }
  const parsed: Record<string, unknown> = {}
  for (const [name, schema] of Object.entries(shape)) {
    const result = schema.safeParse(given.get(name))
    if (!result.success) throw badRequest(result.error.issues[0]?.message ?? `${name} is not what it must be`)
    parsed[name] = result.data
  }
  return parsed as QueryOf<Shape>
}

export function need<Name extends string>(
  query: Readonly<Record<NoInfer<Name>, string | undefined>>,
  name: Name,
): string {
  const value = query[name]
  if (!value) throw badRequest(`The query parameter ${name} is missing`)
  return value
}

/** Every token name and service id matches this pattern. */
const NAME = /^[!-~]{1,512}$/

export function requireName(parameter: string, value: string | undefined): string {
  if (value !== undefined && NAME.test(value)) return value
  throw badRequest(`The query parameter ${parameter} must name a token`)
}

/** Builds the error for invalid client input. */
export function badRequest(message: string, details: Readonly<Record<string, unknown>> = {}): WaiterError {
  return new WaiterError(message, { code: 'WTR_BAD_REQUEST', status: 400, details })
}
