import { describeTemporaryFiles } from '@waiter/applications'
import { quoteWord, WaiterError } from '@waiter/base'
import type { JsonObject } from '@waiter/documents'
import { overlaps, type TemporaryFilesNotice } from '@waiter/services/data'
import { ignoreWaiterError } from '../../errors.ts'
import { ask } from '../../status/status-api.ts'
import { keepOf } from '../keys/kept-paths.ts'
import type { Target } from '../target.ts'

/**
 * Names the files that a new version would leave behind. A cluster that cannot tell does not hold the deployment up.
 *
 * @param description the token that is about to be written
 */
export async function nameTemporaryFiles(
  { api, token, tell, stored }: Target,
  description: JsonObject,
): Promise<TemporaryFilesNotice | undefined> {
  if (Object.keys(stored).length === 0) return undefined
  const keep = keepOf(description)
  const answer = await ask(api, 'POST /temporary-files', { token }).catch(error => {
    if (!(error instanceof WaiterError)) throw error
    if (keep?.length !== 0) tell(`Waiter could not check for files that this deployment would lose: ${error.message}`)
    return undefined
  })
  return await warnOfFiles({ api, token, tell, stored }, answer, keep)
}

/** Names those of the files that the hosts have found which `keep` does not cover. */
export async function warnOfFiles(
  { api, token, tell, stored }: Pick<Target, 'api' | 'token' | 'tell' | 'stored'>,
  answer: { readonly notice: TemporaryFilesNotice | null; readonly unchecked: number } | undefined,
  keep: readonly string[] | undefined,
): Promise<TemporaryFilesNotice | undefined> {
  const notice = describeTemporaryFiles(token, answer?.notice?.places ?? [], keep)
  if (notice === undefined) {
    if ((answer?.unchecked ?? 0) > 0 && keep?.length !== 0)
      tell(
        `Waiter could not check in time for files that this deployment would lose. See later: waiter status ${token}`,
      )
    return undefined
  }
  tell(notice.message)
  // A host can still copy the files of a process that has stopped, but not those of a container.
  const when = stored['image'] === undefined ? 'run this right after the deployment' : 'press Ctrl-C now and run'
  if (notice.command === null) return notice
  const command =
    stored['image'] === undefined ? await nameCopies({ api, token }, notice.command, notice) : notice.command
  tell(`To keep them, ${when}: ${command}`)
  return { ...notice, command }
}

/**
 * Names the directories that have the files now, because the new version may write to the same paths at its start. If
 * there are several copies already, the choice stays with the user.
 */
async function nameCopies(
  { api, token }: Pick<Target, 'api' | 'token'>,
  command: string,
  { places }: TemporaryFilesNotice,
): Promise<string> {
  const list = await ask(api, 'GET /set-aside', { token }).catch(ignoreWaiterError)
  if (list === undefined || list.problems.length > 0) return command
  const isMeant = (kept: string): boolean => places.some(({ path }) => path !== null && overlaps(path, kept))
  const copies = list.entries.filter(
    one => one.state === 'in-place' && !one['of-pinned-service'] && one.keep.some(isMeant),
  )
  const named = copies.filter(copy => !copies.some(other => other !== copy && other.place === copy.place))
  // The data directory may be on another host than the files. `data keep` would then start no instance.
  if (named.length > 0 && new Set(list.entries.map(({ host }) => host)).size > 1) {
    const recover = `waiter data recover ${quoteWord(token)}`
    return named.length < copies.length ? recover : named.map(({ id }) => `${recover} ${quoteWord(id)}`).join(' && ')
  }
  return [command, ...named.map(({ id }) => `--from ${quoteWord(id)}`)].join(' ')
}
