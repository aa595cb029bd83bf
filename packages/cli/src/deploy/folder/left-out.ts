import { quoteWord } from '@waiter/base'
import { joinArchivePaths } from '@waiter/releases'
import type { ChosenFiles } from './choose-files.ts'

const PATHS_SHOWN_MAX = 10
const RELEASE_DIRECTORY = /\/[\w./-]*?\/(?:releases\/[\w-]+|waiter-app)\//g
/** The build makes these paths, or secrets replace them. */
const SUPPLIED = /(?:^|\/)(?:node_modules|\.?venv|vendor|dist|build|\.next|\.env[\w.]*|[\w.-]+\.env)$/
/** Manuals say to write such a file, and Git ignores it for its passwords. */
const SETTINGS = /(?:config|settings)[\w.-]*\.(?:php|py)$/i

/**
 * Names what stays at home although the folder's own files do not show it.
 *
 * @param isComplete whether long lists are given in full
 */
export function describeLeftOut(chosen: ChosenFiles, isComplete: boolean): readonly string[] {
  const { excluded, trackedIgnored } = chosen
  const settings = listGitIgnored(chosen, path => SETTINGS.test(path) && !trackedIgnored.includes(path))
  const describe = (paths: readonly string[], reason: string): readonly string[] => {
    if (paths.length === 0) return []
    const shown = isComplete ? paths : paths.slice(0, PATHS_SHOWN_MAX)
    const rest = shown.length < paths.length ? ` and ${paths.length - shown.length} more (--dry-run names all)` : ''
    const advice = `To upload one, write !/${paths[0]} in .waiterignore.`
    return [`Not uploaded, ${reason}: ${shown.map(quoteWord).join(', ')}${rest}. ${advice}`]
  }
  return [
    ...describe(excluded, "because of .git/info/exclude or Git's global ignore file"),
    ...describe(trackedIgnored, 'because of .gitignore, although Git tracks them'),
    ...describe(settings, 'because of .gitignore, although the application may need these settings'),
  ]
}

/** Returns advice if the output of a failed start names a path that `.gitignore` has left out. */
export function explainMissingPath(chosen: ChosenFiles, output: readonly string[]): string | undefined {
  const text = output.join('\n').replaceAll(RELEASE_DIRECTORY, ' ')
  // A name such as `version` is a path only in quotes, or before a slash.
  const isNamed = (path: string): boolean =>
    !SUPPLIED.test(path) &&
    text
      .split(path)
      .some(
        (after, index, parts) =>
          index > 0 &&
          /(?:^|[\s'"]|\.\/)$/.test(parts[index - 1]!) &&
          (path.includes('.') ? /^(?!\w)/ : /^['"/]/).test(after),
      )
  const [path] = listGitIgnored(chosen, isNamed)
  return (
    path &&
    `The output names ${quoteWord(path)}, which .gitignore leaves out. To upload it, write !/${path} in .waiterignore.`
  )
}

function listGitIgnored({ ignored, prefix }: ChosenFiles, isWanted: (path: string) => boolean): readonly string[] {
  return ignored
    .filter(({ path }) => isWanted(path))
    .filter(
      ({ entry, path, rules }) =>
        rules.findIgnoring(joinArchivePaths(prefix, path), { isDirectory: entry.isDirectory() }) === 'git',
    )
    .map(({ path }) => path)
    .sort()
}
