import { planAutoKeep } from '@waiter/applications'
import { overlaps, type TemporaryFilesNotice } from '@waiter/services/data'
import type { JsonObject } from '../../documents/json-document.ts'
import { cliError } from '../../errors.ts'
import { ask } from '../../status/status-api.ts'
import type { Target } from '../target.ts'
import { keepOf, warnOfFiles } from '../temporary-files.ts'
import type { Compose } from '../write-version.ts'
import { explainAdded, explainBlocked } from './explain.ts'
import { AUTO_KEEP, findKeepConflict, isOwnProcess, withKeptPaths } from './keys.ts'

export interface KeptFiles {
  readonly compose: Compose
  readonly paths: readonly string[]
  /** The files that the new version still leaves behind. */
  readonly notice: TemporaryFilesNotice | undefined
}

/** @param description the token that is about to be written */
export function keepsWrittenFiles(
  { stored, settings }: Target & { readonly stored: JsonObject },
  description: JsonObject,
): boolean {
  if (description[AUTO_KEEP] !== true || keepOf(description)?.length === 0) return false
  // Another owner or user does not get the files.
  const isSameUser = ['owner', 'run-as-user'].every(key => (description[key] ?? stored[key]) === stored[key])
  return isSameUser && 'release' in stored && [stored, description].every(body => isOwnProcess(body, settings))
}

/**
 * Adds the paths at which the application has written to the new version. It runs after the build, because the
 * application goes on writing meanwhile.
 *
 * @throws WaiterError if the user must decide about some data
 */
export async function keepWrittenFiles(
  target: Target,
  compose: Compose,
  uploaded: readonly string[],
): Promise<KeptFiles> {
  const { api, token, settings, tell } = target
  const look = await ask(api, 'POST /temporary-files', { token })
  const [read, { entries, problems }, { services }] = await Promise.all([
    api.readToken(token),
    // A path that the token has kept before can lie anywhere, also in `node_modules`.
    ask(api, 'GET /set-aside', { token, 'skip-tools': String(look.unkept === undefined) }),
    ask(api, 'GET /overview', { name: token }),
  ])
  const stored = (read?.body ?? {}) as JsonObject
  const body = compose(stored)
  const circumstances = { token, uploaded, keep: keepOf(body) ?? [], conflict: findKeepConflict(body, settings) }
  const { added, blocked } = planAutoKeep({
    ...circumstances,
    places: look.notice?.places ?? [],
    entries: entries.filter(({ owner }) => owner === stored['owner']),
    isComplete: problems.length === 0,
    taken: (look.taken ?? []).map(({ path }) => path),
    dropped: look.unkept ?? [],
    busyInstances: Math.min(services[0]?.instances ?? 0, services[0]?.['running-requests'] ?? 0),
  })
  // The same release runs in the same directory, so it leaves nothing behind.
  if (blocked.length > 0 && body['release'] !== stored['release'])
    throw cliError('refused', explainBlocked(blocked, circumstances))
  const paths = added.map(({ path }) => path)
  const from = [...new Set(added.flatMap(({ copies }) => copies.map(({ id }) => id)))].join(',')
  if (from !== '') await ask(api, 'POST /temporary-files', { token, from })
  if (added.length > 0) tell(explainAdded(added, circumstances))
  return {
    compose: latest => addPaths(compose(latest), paths),
    paths,
    notice: await warnOfFiles({ ...target, stored }, look, keepOf(addPaths(body, paths))),
  }
}

function addPaths(body: JsonObject, paths: readonly string[]): JsonObject {
  const keep = keepOf(body) ?? []
  const missing = paths.filter(path => !keep.some(one => overlaps(one, path)))
  return missing.length === 0 ? body : withKeptPaths(body, [...keep, ...missing])
}
