// The key `automatic-keys` records the values that Waiter has chosen for a token's files. Any other value is the owner's.
import { isJsonObject } from '../../values/json.ts'
import { TEXT_LIST_SCHEMA, type ValueSchema, withSchema } from '../../values/value-checks.ts'
import { checkKeep } from './kept-paths.ts'

/** The keys that come with kept paths. */
export const KEEP_SWITCHES = ['data-directory', 'fixed-directory', 'single-instance'] as const
export type KeepSwitch = (typeof KEEP_SWITCHES)[number]

export type AutomaticKeys = { readonly keep?: readonly string[] } & { readonly [key in KeepSwitch]?: boolean }

/** The keys of a token that concern kept paths. They need not have been validated. */
export type KeepKeys = { readonly [key in KeepSwitch | 'keep' | 'automatic-keys']?: unknown }

const SCHEMA: ValueSchema = {
  type: 'object',
  properties: { keep: TEXT_LIST_SCHEMA, ...Object.fromEntries(KEEP_SWITCHES.map(key => [key, { type: 'boolean' }])) },
}

export const checkAutomaticKeys = withSchema<AutomaticKeys>(SCHEMA, (value, name) => {
  const isKnown = ([key, one]: [string, unknown]): boolean =>
    key === 'keep' || (KEEP_SWITCHES.some(known => known === key) && typeof one === 'boolean')
  if (!isJsonObject(value) || !Object.entries(value).every(isKnown))
    return `${name} must be a map with values of keep, ${KEEP_SWITCHES.join(', ')}. waiter deploy writes it.`
  return value['keep'] === undefined ? undefined : checkKeep(value['keep'], `${name}.keep`)
})

/** Returns true while the token has the value that Waiter chose. So an owner takes a key over by changing it. */
export function isAutomatic(keys: KeepKeys, key: KeepSwitch): boolean {
  return keys[key] !== undefined && keys[key] === Object(keys['automatic-keys'])[key]
}

export function listKeptPaths({ keep }: Pick<KeepKeys, 'keep'>): readonly string[] {
  return Array.isArray(keep) ? keep.map(String) : []
}

/** Lists the entries of `keep` that Waiter chose. */
export function listAutomaticPaths(keys: KeepKeys): readonly string[] {
  const chosen = listKeptPaths(Object(keys['automatic-keys']))
  return listKeptPaths(keys).filter(path => chosen.includes(path))
}

/** Returns true if the owner has asked neither for the data directory nor for any path in it. */
export function hasOnlyAutomaticData(keys: KeepKeys): boolean {
  return isAutomatic(keys, 'data-directory') && listAutomaticPaths(keys).length === listKeptPaths(keys).length
}
