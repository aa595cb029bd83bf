import { listLastingVolumes } from '@waiter/applications'
import { quoteWord } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import { isNewToken, type JsonObject } from '@waiter/documents'
import { isKeepable, KEPT_PATHS_MAX, liesIn } from '@waiter/services/data'
import { cliError } from '../../errors.ts'
import { keepOf } from './kept-paths.ts'
import type { CommonFacts, Facts, Ruling } from './rule.ts'

const UNSEEN = "Files that a pod writes, also in its image's VOLUMEs, are lost whenever it stops. To keep a directory:"
const FROZEN = 'Later images cannot change the files there. If they are code, set keep: [].'

/**
 * Keeps the `VOLUME`s of an image for a new token, and names those that the owner's keys leave out.
 *
 * @throws WaiterError with the owner's choice, if an existing token would lose their files
 */
export function keepVolumes(
  { kind, token, stored, built }: CommonFacts & Pick<Facts, 'kind'>,
  body: JsonObject,
): Ruling {
  if (built?.runsAsPods && Object.keys(stored).length === 0 && (body['keep'] ?? body['data-directory']) === undefined)
    return { notes: [`${UNSEEN} waiter data keep ${quoteWord(token)} DIRECTORY`] }
  const lasting = listLastingVolumes(built?.volumes ?? [])
  // The engine would put an empty volume over a part of the kept files.
  const inner = lasting.filter(path => !lasting.some(other => other !== path && liesIn(other, path)))
  const keepable = inner.filter(path => path.startsWith('/') && isKeepable(path)).slice(0, KEPT_PATHS_MAX)
  const warnOfLost = (keep: readonly string[] | undefined): readonly string[] => {
    const lost = keep?.length === 0 ? [] : lasting.filter(path => !keep?.some(kept => liesIn(path, kept)))
    const named = lost.filter(path => keepable.includes(path)).map(quoteWord)
    const remedy = named.length === 0 ? '' : ` To keep them: waiter data keep ${quoteWord(token)} ${named.join(' ')}`
    return lost.length === 0
      ? []
      : [`The files in the VOLUME ${lost.join(', ')} are lost whenever an instance stops.${remedy}`]
  }
  if (keepable.length === 0 || !admitsKeep(body)) return { notes: warnOfLost(keepOf(body)) }
  if (!isNewToken(stored)) throw cliError('refused', describeChoice(token, keepable, kind === 'folder'))
  return {
    defaults: { keep: keepable, 'data-directory': true, 'single-instance': true },
    notes: [
      `The image has the VOLUME ${keepable.join(', ')}, which is kept in a data directory. ${FROZEN}`,
      ...warnOfLost(keepable),
    ],
  }
}

/** Keeping would take instances from a token that has been running, and might freeze its code. */
function describeChoice(token: string, volumes: readonly string[], isFolder: boolean): string {
  const name = quoteWord(token)
  return [
    `The files in the VOLUME ${volumes.join(', ')} are lost whenever an instance stops. Choose, and deploy again. Nothing has changed.`,
    `To keep them, with one instance, run:\n  waiter data keep ${name} ${volumes.map(quoteWord).join(' ')}`,
    isFolder
      ? `If nothing needs keeping, write in ${APP_FILE}:\n  keep: []`
      : `If nothing needs keeping, run:\n  echo 'keep: []' | waiter update ${name} --yaml -`,
  ].join('\n')
}

/** Returns false if the user has decided about the data, or has asked for something that one instance cannot give. */
function admitsKeep(body: JsonObject): boolean {
  const isSeveral = ['min-instances', 'max-instances'].some(key => Number(body[key] ?? 1) > 1)
  const hasConflict = ['keep', 'allowed-params', 'traffic-split'].some(key => body[key] !== undefined)
  return !isSeveral && !hasConflict && body['data-directory'] !== false && body['run-as-user'] !== '*'
}
