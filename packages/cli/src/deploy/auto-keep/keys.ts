// The keys of a token that decide whether a deployment may keep paths by itself.
import { joinKeptPaths, listDroppedPaths } from '@waiter/services/data'
import { APP_FILE } from '../../documents/app-file.ts'
import type { JsonObject } from '../../documents/json-document.ts'
import { type Json, objectOf, textOf } from '../../http/waiter-api.ts'
import { readPlatforms } from '../../lookup/platforms.ts'
import { inherit } from '../auto-tune.ts'
import { keepOf } from '../temporary-files.ts'

export const AUTO_KEEP = 'auto-keep'
export const UNDO = `If nothing needs keeping, write in ${APP_FILE}:\n  keep: []\n  data-directory: false\n  single-instance: false`

export function withKeptPaths(body: JsonObject, keep: readonly string[]): JsonObject {
  return { 'data-directory': true, 'single-instance': true, ...body, keep: [...keep] }
}

/** Adds the paths that the token keeps and the folder does not list. Only `keep: []` drops them. */
export function withStoredPaths(body: JsonObject, stored: JsonObject): JsonObject {
  const listed = keepOf(body)
  // The cluster refuses a value that is no list, and says why.
  if (body[AUTO_KEEP] !== true || (body['keep'] !== undefined && !listed?.length)) return body
  const dropped = listDroppedPaths(stored, body)
  return dropped.length === 0 ? body : withKeptPaths(body, joinKeptPaths(listed ?? [], dropped))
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

/** Names a setting that rules out a single instance with a data directory. */
export function findKeepConflict(body: JsonObject, settings: Json): string | undefined {
  const least = Number(body['min-instances'] ?? inherit(body, settings)['min-instances'])
  if (least > 1 && body['single-instance'] !== true) return `min-instances: ${least}`
  if (Number(body['max-instances']) > 1) return `max-instances: ${body['max-instances']}`
  if (body['run-as-user'] === '*') return 'run-as-user: *'
  const refused = ['single-instance', 'data-directory'].find(key => body[key] === false)
  return refused ? `${refused}: false` : ['allowed-params', 'traffic-split'].find(key => body[key] !== undefined)
}
