/** The format of a list of applications. */
import { Ajv } from 'ajv'
import { parse } from 'yaml'

export type Fields = Readonly<Record<string, string>>

/** One request, and what must come back. `{name}` in a text stands for the marker, or for a value of an earlier step. */
export interface Step {
  readonly path: string
  readonly method?: string
  readonly headers?: Fields
  /** Each of these three makes the request a POST by default. */
  readonly body?: string
  readonly form?: Fields
  readonly json?: Fields
  /** Files that are sent with `form`, as `FIELD: FILE NAME`. Each has the marker, after a picture if it is a `.png`. */
  readonly files?: Fields
  /** The media type of `body`; `text/plain` by default. */
  readonly type?: string
  /** The status after all redirects; 200 by default. */
  readonly status?: number
  /** A regular expression for the body. Its named groups become values. */
  readonly expect?: string
}

/** The keys of a `waiter-app.yaml`. */
export type Settings = Readonly<Record<string, unknown>>

export interface Application<S = Step> {
  readonly name: string
  readonly kind: string
  /** `OWNER/NAME`. The checkout is the folder `OWNER/NAME`, or else `NAME`. */
  readonly repository: string
  readonly commit: string
  readonly licence: string
  /** The folder to deploy, if that is not the whole checkout. */
  readonly folder?: string
  /** What the application's own manual requires on any platform. */
  readonly settings?: Settings
  /** What Waiter's message said to write, when the first try failed. */
  readonly advice?: Settings
  readonly checks: readonly S[]
  readonly data?: { readonly write: readonly S[]; readonly read: readonly S[] }
}

export const TEXT = { type: 'string' }
export const FIELDS = { type: 'object', additionalProperties: TEXT }
export const matching = (pattern: string) => ({ ...TEXT, pattern })
export const only = (required: readonly string[], properties: object) => ({
  type: 'object',
  additionalProperties: false,
  required,
  properties,
})
export const several = (items: object, minItems = 1) => ({ type: 'array', minItems, items })
export const REQUEST = only(['path'], {
  path: TEXT,
  method: matching('^[A-Z]+$'),
  headers: FIELDS,
  body: TEXT,
  type: TEXT,
  form: FIELDS,
  json: FIELDS,
  files: FIELDS,
  status: { type: 'integer' },
  expect: TEXT,
})
const describeEntry = (step: object, furtherKeys: object) =>
  only(['name', 'kind', 'repository', 'commit', 'licence', 'checks'], {
    name: matching('^[a-z][a-z0-9-]*$'),
    kind: TEXT,
    repository: matching('^[\\w-]+/\\w[\\w.-]*$'),
    commit: matching('^[0-9a-f]{40}$'),
    licence: TEXT,
    folder: matching('^\\w[\\w.-]*(/\\w[\\w.-]*)*$'),
    settings: { type: 'object' },
    advice: { type: 'object' },
    // The first page alone says little.
    checks: several(step, 2),
    data: only(['write', 'read'], { write: several(step), read: several(step) }),
    ...furtherKeys,
  })

/**
 * @param step the schema of a step
 * @param furtherKeys the schemas of the keys that an entry may have beyond the common ones
 * @throws {Error} with the place of the first mistake
 */
export function parseList<T extends Application<unknown> = Application>(
  text: string,
  step: object = REQUEST,
  furtherKeys: object = {},
): readonly T[] {
  const ajv = new Ajv()
  const list: unknown = parse(text)
  if (!ajv.validate<T[]>(several(describeEntry(step, furtherKeys)), list))
    throw new Error(ajv.errorsText(ajv.errors, { dataVar: 'list' }))
  for (const [index, { name, data }] of list.entries()) {
    if (list.findIndex(other => other.name === name) < index) throw new Error(`${name} is in the list twice`)
    if (data !== undefined && !JSON.stringify(data.read).includes('{marker}'))
      throw new Error(`${name} does not use {marker} when it reads its data`)
  }
  return list
}
