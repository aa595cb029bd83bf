// The keys with which Waiter keeps paths by itself. The command and the leader both write them.
import { isAutomatic, listAutomaticPaths, listKeptPaths } from '../keys/checks/automatic-keys.ts'
import { withFixedDirectory } from '../keys/checks/fixed-directory.ts'
import type { JsonObject } from '../values/json.ts'
import { joinKeptPaths } from './carry-kept-paths.ts'

const SINGLE = 'single-instance'
const AUTOMATIC = 'automatic-keys'

/** Adds paths that Waiter has chosen, and the keys that they need. The owner's keys stay as they are. */
export function withChosenPaths(
  body: JsonObject,
  paths: readonly string[],
  needsSingle: boolean,
  startPaths?: readonly string[],
): JsonObject {
  const keep = joinKeptPaths(listKeptPaths(body), paths)
  const chosen = {
    ...(body['data-directory'] === undefined && { 'data-directory': true }),
    ...((body[SINGLE] === undefined || isAutomatic(body, SINGLE)) && {
      [SINGLE]: body[SINGLE] === true || needsSingle,
    }),
  }
  const record = { ...Object(body[AUTOMATIC]), ...chosen, keep: [...listAutomaticPaths(body), ...paths] }
  const kept = { ...body, ...chosen, keep, [AUTOMATIC]: record }
  return paths.length > 0 ? withFixedDirectory(kept, startPaths) : kept
}

/** Names a setting that rules out further kept paths. A traffic split needs the old version, which would have to stop. */
export function findKeepConflict(keys: object): string | undefined {
  const body = keys as JsonObject
  if (body['run-as-user'] === '*') return 'run-as-user: *'
  if (body['data-directory'] === false) return 'data-directory: false'
  if (body['allowed-params'] !== undefined) return 'allowed-params'
  return Number(Object(body['traffic-split']).percent) < 100 ? 'traffic-split' : undefined
}
