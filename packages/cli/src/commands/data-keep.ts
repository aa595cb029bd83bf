import { setTimeout as delay } from 'node:timers/promises'
import { explainMissedChoice, isAnsweredBy, isSurelyMissed } from '@waiter/applications'
import { printable } from '@waiter/base'
import { type JsonObject, withoutSystemKeys } from '@waiter/documents'
import { readVolumePlace } from '@waiter/services'
import { findWishForInstances, liesIn, warnOfSharedFiles } from '@waiter/services/data'
import type { CommandContext } from '../context.ts'
import { AUTO_KEEP, AUTOMATIC, keepOf, withOwnersKeys } from '../deploy/keys/kept-paths.ts'
import { cliError, EXIT } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import { chooseTarget } from '../lookup/find.ts'
import { computeChanges, renderChange } from '../output/changes.ts'
import { ask } from '../status/status-api.ts'
import { progressOf, startVersion, waitIfWanted } from '../status/wait.ts'
import { takeReleaseFiles } from './take-release-files.ts'

const RECHECK = { everyMs: 200, timesMax: 100, whileCopyingMax: 4_500 }

export interface KeepOptions {
  readonly from?: readonly string[]
}

/** `waiter data keep TOKEN PATH...`: adds paths to `keep`, and starts the token, which makes the first copy. */
export async function keepPaths(
  context: CommandContext,
  token: string,
  given: readonly string[],
  options: KeepOptions,
): Promise<number> {
  const named = given.map(path => path.replace(/^\.\//, ''))
  if (options.from?.join() === 'release') return await takeReleaseFiles(context, token, named)
  const { api, paths, code } = await addKeptPaths(context, token, given, options)
  if (options.from !== undefined && code === EXIT.ok)
    await requireTaken(api, token, paths, options.from, progressOf(context.io, token))
  return code
}

/** Returns the exit code of the start, and the paths that a choice among copies is meant for. */
export async function addKeptPaths(
  context: CommandContext,
  token: string,
  given: readonly string[],
  { from }: KeepOptions,
): Promise<{ readonly api: WaiterApi; readonly paths: readonly string[]; readonly code: number }> {
  const { io } = context
  const { api, stored } = await chooseTarget(context, token)
  if (stored === undefined) throw cliError('notFound', printable(`there is no token ${token}`))
  const before = withoutSystemKeys(stored.body as JsonObject)
  const kept = keepOf(before) ?? []
  const named = given.map(path => path.replace(/^\.\//, ''))
  const added = named.filter(path => !kept.some(one => liesIn(path, one)))
  if (kept.length + added.length === 0)
    throw cliError('usage', 'name the paths to keep, such as HOME or uploads. waiter status suggests some')
  const tell = progressOf(io, token)
  // The look also tells the leader which host has the files.
  await ask(api, 'POST /temporary-files', { token, from: from?.join(',') })
  let { etag } = stored
  if (added.length > 0) {
    const needed = { 'run-as-user': await api.whoAmI(), 'single-instance': true }
    const keep = await joinPaths(api, token, kept, added)
    const wanted = { ...needed, ...before, keep, 'data-directory': true }
    const wish = before[AUTO_KEEP] === true ? findWishForInstances(before) : undefined
    const shared = { 'single-instance': false, [AUTOMATIC]: { ...Object(before[AUTOMATIC]), 'single-instance': false } }
    const body = withOwnersKeys({ ...wanted, ...(wish !== undefined && shared) }, [{ keep: added }])
    const written = await api.writeToken(token, body, stored.etag)
    etag = written.etag
    tell(`Updated the token in ${api.cluster.name}.`)
    for (const warning of written.warnings) tell(printable(warning))
    for (const change of computeChanges(before, body)) io.err(`  ${renderChange(change)}`)
    if (wish !== undefined) tell(warnOfSharedFiles(wish))
    tell('The data directory is on one host and is not replicated. Back it up yourself.')
    if ([before['deploy-keys']].flat().includes('keep') && (before['auto-keep'] !== true || kept.length === 0))
      tell('Add the paths to keep in waiter-app.yaml too, or the next deployment removes them.')
  }
  if (from !== undefined) {
    const chosen = from.flatMap(words => words.split(','))
    etag = (await retryStep(api, token, chosen)) ?? etag
    await awaitNextTry(api, token, chosen, tell)
  }
  const code = await waitIfWanted(io, { api, token, etag }, { wait: true })
  return { api, paths: named.length > 0 ? named : kept, code }
}

/**
 * A new path replaces the kept paths that lie in it, if their files can move into it. They cannot in an image or in a
 * pod, so there both paths stay in the list, and the server refuses it.
 */
async function joinPaths(
  api: WaiterApi,
  token: string,
  kept: readonly string[],
  added: readonly string[],
): Promise<readonly string[]> {
  const staying = kept.filter(path => path.startsWith('/') || !added.some(one => liesIn(path, one)))
  if (staying.length === kept.length) return [...kept, ...added]
  const directories = await ask(api, 'GET /data-directories', { token })
  const isInPod = directories.some(({ host }) => readVolumePlace(host) !== undefined)
  return [...(isInPod ? kept : staying), ...added]
}

/** Only the host knows whether a path still needs its first copy, so this is checked after the start. */
async function requireTaken(
  api: WaiterApi,
  token: string,
  paths: readonly string[],
  from: readonly string[],
  tell: (text: string) => void,
): Promise<void> {
  const { choice } = await ask(api, 'POST /temporary-files', { token, 'end-choice': 'true' })
  if (choice === undefined) return
  const taken = choice.taken.filter(one => choice.used || paths.some(path => liesIn(path, one.path)))
  const chosen = from.flatMap(words => words.split(','))
  const missed = explainMissedChoice(token, chosen, { ...choice, taken })
  if (missed === undefined) return
  if (isSurelyMissed(chosen, taken)) throw cliError('notDone', printable(missed))
  tell(printable(missed))
}

/** A release step that could not start without the choice does not run again by itself. Returns the etag of its retry. */
async function retryStep(api: WaiterApi, token: string, chosen: readonly string[]): Promise<string | undefined> {
  const { state, reason, 'release-step': step } = await startVersion(api, token)
  const hasEnded = state === 'withdrawn' || step?.state === 'failed'
  return hasEnded && isAnsweredBy(reason, chosen) ? (await ask(api, 'POST /token-retry', { token })).etag : undefined
}

/** A token that has waited for the choice counts as failed until its host has tried again, and has made the copy. */
async function awaitNextTry(
  api: WaiterApi,
  token: string,
  chosen: readonly string[],
  tell: (text: string) => void,
): Promise<void> {
  for (let times = 0; times < RECHECK.whileCopyingMax; times++) {
    const { state, reason } = await startVersion(api, token)
    if (state !== 'failed' || (times >= RECHECK.timesMax && !isAnsweredBy(reason, chosen))) return
    if (times === RECHECK.timesMax) tell('Waiting for the host to copy the chosen files.')
    await delay(RECHECK.everyMs)
  }
}
