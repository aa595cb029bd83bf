// The key `automatic-keys` records the values that Waiter has chosen for a token's files. Any other value is the owner's.
import { isJsonObject, type JsonObject } from '../../values/json.ts'
import { TEXT_LIST_SCHEMA, type ValueSchema, withSchema } from '../../values/value-checks.ts'
import { checkKeep, liesIn } from './kept-paths.ts'

/** The keys that come with kept paths. */
export const KEEP_SWITCHES = ['data-directory', 'fixed-directory', 'single-instance'] as const
export type KeepSwitch = (typeof KEEP_SWITCHES)[number]

export type AutomaticKeys = { readonly keep?: readonly string[] } & { readonly [key in KeepSwitch]?: boolean }

/** The keys of a token that concern kept paths. They need not have been validated. */
export type KeepKeys = { readonly [key in KeepSwitch | 'keep' | 'automatic-keys']?: unknown }

const SINGLE = 'single-instance'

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

/**
 * Returns true if the later version keeps a path at which the earlier one writes to a place of its own. That counts only
 * if Waiter has chosen keys for it, because an owner who chooses all of them gets the order from `single-instance`.
 */
export function movesFiles(earlier: KeepKeys & { readonly image?: unknown }, later: KeepKeys): boolean {
  const isKept = (path: string): boolean => listKeptPaths(earlier).some(one => liesIn(path, one))
  return later['automatic-keys'] !== undefined && earlier.image === undefined && !listKeptPaths(later).every(isKept)
}

/** Names a key with which the owner asks for several instances. */
export function findWishForInstances(body: JsonObject): string | undefined {
  const count = ['min-instances', 'max-instances'].find(key => Number(body[key]) > 1)
  if (count !== undefined) return `${count}: ${body[count]}`
  return Number(Object(body['traffic-split']).percent) < 100 ? 'traffic-split' : undefined
}

/** Returns true for a token with a data directory that does not say whether several instances may share it. */
export function leavesSharingOpen(keys: JsonObject): boolean {
  return keys['data-directory'] === true && keys[SINGLE] === undefined && findWishForInstances(keys) === undefined
}

/** Lets a `single-instance` that Waiter chose give way to the owner's keys. */
export function fitSingleInstance<Body extends JsonObject>(body: Body): Body {
  if (!isAutomatic(body, SINGLE)) return body
  const isSingle = body['fixed-port'] !== undefined || (body[SINGLE] === true && !findWishForInstances(body))
  return { ...body, [SINGLE]: isSingle, 'automatic-keys': { ...Object(body['automatic-keys']), [SINGLE]: isSingle } }
}

export function warnOfSharedFiles(wish: string): string {
  return `Because of ${wish}, several instances may write to the kept files at once, which can damage a database or a store.`
}
