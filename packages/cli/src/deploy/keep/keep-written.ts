import { listStartPaths, needsSingleInstance, planAutoKeep } from '@waiter/applications'
import type { JsonObject } from '@waiter/documents'
import {
  findKeepConflict,
  KEPT_HOME,
  liesIn,
  listAutomaticPaths,
  type TemporaryFilesNotice,
  warnOfSharedFiles,
} from '@waiter/services/data'
import { cliError } from '../../errors.ts'
import { ask } from '../../status/status-api.ts'
import { compose, type Deployment, type FolderSource } from '../deployment.ts'
import { AUTO_KEEP, addWrittenPaths, findWish, isOwnProcess, keepOf } from '../keys/kept-paths.ts'
import type { KeptPaths } from '../keys/rule.ts'
import { withRetries } from '../retry.ts'
import { bodyOf, type Target } from '../target.ts'
import { explainAdded, explainBlocked, explainSetAside, SINGLE_CHOSEN } from './explain.ts'
import { nameTemporaryFiles, warnOfFiles } from './temporary-files.ts'

interface FoundFiles {
  readonly kept: KeptPaths
  /** The ids of the directories that have the files, separated by commas. */
  readonly from: string
  /** The files that the new version still leaves behind. */
  readonly notice: TemporaryFilesNotice | undefined
}

/** Before the build, names the files that the new version leaves behind, unless the deployment keeps them itself. */
export async function warnOfLostFiles(deployment: Deployment): Promise<void> {
  const { draft, report } = deployment
  const notice = keepsWrittenFiles(deployment, draft) ? undefined : await nameTemporaryFiles(deployment, draft)
  if (notice !== undefined) report['temporary-files'] = notice
}

/** Finds the paths that the new version must keep. It runs after the build, because the application goes on writing meanwhile. */
export async function keepWrittenFiles(deployment: Deployment): Promise<Deployment> {
  const { api, token, user, tell, report } = deployment
  const folder = deployment.kind === 'folder' ? deployment : undefined
  const found = await withRetries(tell, async () => {
    // Another deployment may have created or changed the token since this one began.
    const target = { ...deployment, stored: bodyOf(await api.readToken(token), user) ?? {} }
    const { body } = compose(deployment, target.stored)
    const files = keepsWrittenFiles(target, body) ? await findWrittenFiles(target, body, folder) : undefined
    if (files?.from) await ask(api, 'POST /temporary-files', { token, from: files.from })
    return files
  })
  if (found === undefined) return deployment
  const { kept, notice } = found
  if (notice !== undefined) report['temporary-files'] = notice
  if (kept.paths.length > 0) report['kept-paths'] = kept.paths
  return { ...deployment, kept }
}

/** @param description the token that is about to be written */
export function keepsWrittenFiles({ stored, settings }: Target, description: JsonObject): boolean {
  if (description[AUTO_KEEP] !== true || keepOf(description)?.length === 0) return false
  // Another owner or user does not get the files.
  const isSameUser = ['owner', 'run-as-user'].every(key => (description[key] ?? stored[key]) === stored[key])
  return isSameUser && 'release' in stored && [stored, description].every(body => isOwnProcess(body, settings))
}

/**
 * Finds the paths at which the application has written, and tells the user what keeping them changes.
 *
 * @param body the token that is about to be written, without these paths
 * @param folder the new code, if it comes from a folder
 * @throws WaiterError if the user must decide about some data
 */
export async function findWrittenFiles(target: Target, body: JsonObject, folder?: FolderSource): Promise<FoundFiles> {
  const { api, token, stored, settings, tell } = target
  const [uploaded, databases] = [[...(folder?.project.chosen.files ?? [])], folder?.plan.databases ?? []]
  const look = await ask(api, 'POST /temporary-files', { token })
  // A path that the token has kept before can lie anywhere, also in `node_modules`.
  const { entries, problems } = await ask(api, 'GET /set-aside', {
    token,
    'skip-tools': String(look.unkept === undefined),
  })
  const circumstances = { token, uploaded, keep: keepOf(body) ?? [], conflict: findKeepConflict(body) }
  const { added, blocked } = planAutoKeep({
    ...circumstances,
    places: look.notice?.places ?? [],
    entries: entries.filter(
      entry => entry.owner === stored['owner'] && !entry['of-earlier-token'] && !entry['of-pinned-service'],
    ),
    isComplete: problems.length === 0,
    taken: (look.taken ?? []).map(({ path }) => path),
    dropped: look.unkept ?? [],
  })
  // The same release runs in the same directory, so it leaves nothing behind.
  if (blocked.length > 0 && body['release'] !== stored['release'])
    throw cliError('refused', explainBlocked(blocked, circumstances))
  const paths = added.map(({ path }) => path)
  const chosen = [...listAutomaticPaths(body), ...paths]
  const needsSingle =
    added.some(needsSingleInstance) ||
    (look.stores ?? []).length > 0 ||
    databases.some(one => chosen.some(path => liesIn(one, path)))
  const kept = addWrittenPaths({ settings, kept: { paths, needsSingle } }, body).body
  if (added.length > 0) tell(explainAdded(added, circumstances))
  if (kept['single-instance'] === true && body['single-instance'] !== true) tell(SINGLE_CHOSEN)
  const wish = findWish(kept, target)
  const isNewRisk = (added.length > 0 && needsSingle) || stored['single-instance'] === true
  if (wish !== undefined && chosen.length > 0 && isNewRisk) tell(warnOfSharedFiles(wish))
  const left = entries.filter(
    one => one.state === 'in-place' && one.place === 'code' && one.release === stored['release'],
  )
  const setAside = body['release'] === stored['release'] ? undefined : explainSetAside(left, token, keepOf(kept) ?? [])
  if (setAside !== undefined) target.hints.tell(setAside)
  // The leader keeps a HOME with data before the new version starts.
  const hasHome =
    circumstances.conflict === undefined &&
    look.notice?.places.some(one => one.path === KEPT_HOME && one.when === 'serving')
  const covered = hasHome && wish === undefined ? [...(keepOf(kept) ?? []), KEPT_HOME] : keepOf(kept)
  const from = [...new Set(added.flatMap(({ copies }) => copies.map(({ id }) => id)))].join(',')
  const startPaths = [...(look['start-paths'] ?? []), ...listStartPaths(added, paths)]
  return { kept: { paths, needsSingle, startPaths }, from, notice: await warnOfFiles(target, look, covered) }
}
