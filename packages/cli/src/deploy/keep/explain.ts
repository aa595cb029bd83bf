import { type BlockedPath, type FoundPath, isDerived, type KeepObstacle, renderKeepCommand } from '@waiter/applications'
import { formatBytes, nameSome, printable, quoteWord } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import { type AsideRow, judgeByName, KEPT_PATHS_MAX, liesIn } from '@waiter/services/data'
import { AUTO_KEEP, UNDO } from '../keys/kept-paths.ts'

const SHOWN_MAX = 5

export const SINGLE_CHOSEN = 'The token runs a single instance, because two processes could damage its files.'

export interface Circumstances {
  readonly token: string
  /** The paths that the token keeps already. `keep: []` would drop them, so it is advised only if there are none. */
  readonly keep: readonly string[]
  readonly conflict: string | undefined
}

export function explainAdded(added: readonly FoundPath[], { keep }: Circumstances): string {
  const paths = added.map(({ path }) => path)
  return [
    `The application has written files beside its code, such as ${nameSome(added.flatMap(({ files }) => files))}.`,
    `From this version on, the token keeps ${nameSome(paths)}.`,
    keep.length === 0
      ? UNDO
      : `To undo that, write in ${APP_FILE}:\n  ${AUTO_KEEP}: false\n  keep: ${JSON.stringify(keep)}`,
  ].join(' ')
}

/** Names the throw-away files that the old release has, because a name can mislead. Those of tools are no news. */
export function explainSetAside(left: readonly AsideRow[], token: string, keep: readonly string[]): string | undefined {
  const isThrownAway = (file: string): boolean =>
    judgeByName(file) === 'scratch' || (judgeByName(file) === 'data' && isDerived(file))
  const files = left
    .flatMap(({ examples }) => examples)
    .filter(file => isThrownAway(file) && !keep.some(one => liesIn(file, one)))
  if (files.length === 0) return undefined
  return printable(
    `The new release begins without logs, caches and generated files, such as ${nameSome([...new Set(files)])}. To get them within a week: waiter data recover ${quoteWord(token)}`,
  )
}

export function explainBlocked(blocked: readonly BlockedPath[], circumstances: Circumstances): string {
  const leave = circumstances.keep.length === 0 ? 'keep: []' : `${AUTO_KEEP}: false`
  const lines = [
    `The new release would start without data that the application has written, such as ${nameSome(blocked.flatMap(({ files }) => files))}.`,
    ...new Set(blocked.slice(0, SHOWN_MAX).map(one => explainObstacle(one, circumstances))),
    `Then deploy again. If these files need no keeping, write in ${APP_FILE} instead:\n  ${leave}`,
  ]
  return printable(lines.join('\n'))
}

function explainObstacle({ path, copies, obstacle }: BlockedPath, { token, conflict }: Circumstances): string {
  const command = renderKeepCommand(token, [path])
  const choices = copies
    .toSorted((a, b) => b['written-at'].localeCompare(a['written-at']))
    .slice(0, SHOWN_MAX)
    .map(
      copy =>
        `\n  ${command} --from ${quoteWord(copy.id)}  # ${formatBytes(copy.bytes)}, written ${copy['written-at']} on ${copy.node}${copy.version ? ` by version ${copy.version}` : ''}`,
    )
  const texts: Record<KeepObstacle, string> = {
    setting: `Waiter cannot keep them while the token has ${conflict}. Remove that setting.`,
    limits: `keep takes at most ${KEPT_PATHS_MAX} paths, with short and plain names, and these do not fit. List the directories that contain them under keep in ${APP_FILE}.`,
    copies: `The data is in several directories. Choose the copy of ${path} to keep (the newest may be empty):${choices.join('')}`,
    'kept-before': `The data directory has an earlier copy of ${path}. To go on with that copy:\n  ${command}\nTo list the other copies and bring one back:\n  waiter data recover ${quoteWord(token)}`,
    'silent-host': 'A host that may have the files has not answered. Wait until it is back.',
  }
  return texts[obstacle]
}
