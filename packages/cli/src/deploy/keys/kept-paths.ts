// The keys with which a deployment keeps paths by itself, and the record that tells them from the owner's.

import { APP_FILE } from '@waiter/buildpack'
import type { JsonObject } from '@waiter/documents'
import {
  findWishForInstances,
  fitSingleInstance,
  isAutomatic,
  joinKeptPaths,
  KEEP_SWITCHES,
  liesIn,
  listAutomaticPaths,
  listDroppedPaths,
  overlaps,
  withChosenPaths,
} from '@waiter/services/data'
import { type Json, objectOf, textOf } from '../../http/waiter-api.ts'
import { readPlatforms } from '../../lookup/platforms.ts'
import { inherit } from '../cluster-settings.ts'
import type { ClusterFacts, CommonFacts, Ruling } from './rule.ts'

export const AUTO_KEEP = 'auto-keep'
export const AUTOMATIC = 'automatic-keys'
export const UNDO = `If nothing needs keeping, write in ${APP_FILE}:\n  keep: []\n  data-directory: false\n  single-instance: false`
const SINGLE = 'single-instance'

type Cluster = Pick<ClusterFacts, 'settings'>

/** The rule by which the token goes on keeping its paths, and the keys of the file become the owner's. */
export function carryKeptPaths({ stored, fileKeys, flagKeys }: CommonFacts, body: JsonObject): Ruling {
  return { body: withOwnersKeys(withStoredPaths(body, stored), [fileKeys, flagKeys]) }
}

/** The rule that adds the paths at which the running version has written. */
export function addWrittenPaths(facts: Cluster & Pick<CommonFacts, 'kept'>, body: JsonObject): { body: JsonObject } {
  const { paths = [], needsSingle = false } = facts.kept ?? {}
  const missing = paths.filter(path => !keepOf(body)?.some(one => overlaps(one, path)))
  return { body: missing.length > 0 || needsSingle ? withFoundPaths(body, missing, needsSingle, facts) : body }
}

/** Adds paths that Waiter has chosen. A profile that asks for several instances counts like a key of the token. */
export function withFoundPaths(
  body: JsonObject,
  paths: readonly string[],
  needsSingle: boolean,
  facts: Cluster & Pick<CommonFacts, 'kept'>,
): JsonObject {
  return withChosenPaths(body, paths, needsSingle && !findWish(body, facts), facts.kept?.startPaths) as JsonObject
}

/** Adds the paths that the token keeps and the folder does not list. Only `keep: []` drops them. */
function withStoredPaths(body: JsonObject, stored: JsonObject): JsonObject {
  const listed = keepOf(body)
  // The cluster refuses a value that is no list, and says why.
  if (body[AUTO_KEEP] !== true || (body['keep'] !== undefined && !listed?.length)) return body
  const dropped = listDroppedPaths(stored, body)
  if (dropped.length === 0) return body
  return { 'data-directory': true, [SINGLE]: true, ...body, keep: joinKeptPaths(listed ?? [], dropped) }
}

/** Takes out of the record what the owner has set since. @param given the keys of the file and of the flags */
export function withOwnersKeys({ [AUTOMATIC]: stored, ...rest }: JsonObject, given: readonly JsonObject[]): JsonObject {
  if (stored === undefined) return rest
  const body: JsonObject = { ...rest, [AUTOMATIC]: stored }
  const asked: JsonObject = Object.assign({}, ...given)
  const listed = keepOf(asked) ?? []
  // An owner who asks for data gets the keys that have always come with it.
  const wantsData = listed.length > 0 || asked['data-directory'] === true
  const isSettled = wantsData && isAutomatic(body, SINGLE) && !(SINGLE in asked) && !findWishForInstances(body)
  const isOwners = (key: string): boolean =>
    key in asked || (key === SINGLE ? isSettled : key === 'data-directory' && wantsData)
  const switches = KEEP_SWITCHES.filter(key => isAutomatic(body, key) && !isOwners(key))
  const keep = listAutomaticPaths(body).filter(path => !listed.some(one => liesIn(path, one)))
  const record = { ...Object.fromEntries(switches.map(key => [key, body[key]!])), ...(keep.length > 0 && { keep }) }
  return fitSingleInstance({
    ...rest,
    ...(isSettled && { [SINGLE]: true }),
    ...(Object.keys(record).length > 0 && { [AUTOMATIC]: record }),
  })
}

/** Returns true for a process on Waiter's own hosts. @param settings the cluster's `/settings` */
export function isOwnProcess(body: JsonObject, settings: Json): boolean {
  const wanted = inherit(body, settings)
  const scheduler = objectOf(settings, 'scheduler-config')
  const platforms = readPlatforms(scheduler)
  const usual = textOf(scheduler, 'default-platform')
  const kind = platforms.get(textOf(wanted, 'scheduler')) ?? platforms.get(usual) ?? [...platforms.values()][0]
  return kind === 'process' && wanted['image'] === undefined
}

/** Names a setting with which the owner, or the owner's profile, asks for several instances. */
export function findWish(body: JsonObject, { settings }: Cluster): string | undefined {
  if (body[SINGLE] === true) return undefined
  const least = body['min-instances'] ?? Number(inherit(body, settings)['min-instances'])
  const isLifted = body[SINGLE] === false && !isAutomatic(body, SINGLE)
  return findWishForInstances({ ...body, 'min-instances': least }) ?? (isLifted ? `${SINGLE}: false` : undefined)
}

export function keepOf({ keep }: JsonObject): readonly string[] | undefined {
  return Array.isArray(keep) ? keep.map(String) : undefined
}
