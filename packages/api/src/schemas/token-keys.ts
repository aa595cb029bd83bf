import { PARAMETERS, schemaOfKeys, TOKEN_KEYS, type TokenKey } from '@waiter/services'
import type { z } from 'zod'

type KeySet = 'Overrides' | 'ServiceDescription' | 'Token'

const KEY_SETS: Readonly<Record<KeySet, readonly TokenKey[]>> = {
  ServiceDescription: PARAMETERS,
  Overrides: PARAMETERS.filter(key => key.isOverridable),
  Token: TOKEN_KEYS,
}

/** Makes the OpenAPI document say that a map has these token keys. Their own checks validate them, not this schema. */
export function withKeys<Schema extends z.ZodType>(name: KeySet, schema: Schema): Schema {
  return schema.meta({ allOf: [{ $ref: `#/components/schemas/${name}` }] })
}

/** Returns the components of the OpenAPI document to which `withKeys` refers. */
export function describeKeySchemas(): Readonly<Record<string, object>> {
  return Object.fromEntries(Object.entries(KEY_SETS).map(([name, keys]) => [name, schemaOfKeys(keys)]))
}
