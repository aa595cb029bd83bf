import { type Dirent, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { decodeText } from '@waiter/base'
import { UPLOAD_LIMITS } from '@waiter/releases'
import { FILE_BYTES_MAX } from '../documents/read-text.ts'
import { APP_FILES } from './app-file.ts'
import type { DockerIgnore } from './docker-ignore.ts'
import { type IgnoreFiles, IgnoreRules } from './ignore-rules.ts'

export interface ChosenFiles {
  /** The files, links and directories to upload, relative to the folder. */
  readonly paths: readonly string[]
  /** The paths that are not directories. */
  readonly files: ReadonlySet<string>
  /** The files of environment variables that were left out, without templates such as `.env.example`. */
  readonly envFiles: readonly string[]
}

/**
 * No rule can include these names, at any depth. `.waiter` is the data directory of a Waiter that was started in the
 * folder, and `.waiter.json` holds the credentials of this command.
 */
const NEVER_UPLOADED: ReadonlySet<string> = new Set(['.git', '.env', '.waiter', '.waiter.json', ...APP_FILES])
const ENV_FILE = /^(?:\.env(?:\.(?!example$|sample$|template$|dist$).+)?|.+\.env)$/

/**
 * Lists the content of a folder that belongs in its release. Links are not followed.
 *
 * @param leftOut further patterns that apply unless `.waiterignore` overrides them
 * @param docker the rules that replace those of Git
 */
export function chooseFiles(folder: string, leftOut: readonly string[], docker?: DockerIgnore): ChosenFiles {
  const obeysGit = docker === undefined
  const { prefix, rules } = readRepositoryRules(folder, obeysGit)
  const paths: string[] = []
  const files = new Set<string>()
  const envFiles: string[] = []
  const take = (entry: Dirent, path: string): void => {
    const isFile = entry.isFile() || entry.isSymbolicLink()
    if (isFile || entry.isDirectory()) paths.push(path)
    if (isFile) files.add(path)
  }
  const pending = [{ parent: '', inherited: rules.withDefaults(prefix, leftOut) }]
  // One path beyond the limit is enough for `packFiles` to refuse the list.
  while (pending.length > 0 && paths.length <= UPLOAD_LIMITS.entriesMax) {
    const { parent, inherited } = pending.pop()!
    const own = inherited.with(prefix + parent, readIgnoreFiles(join(folder, parent), obeysGit))
    for (const entry of readdirSync(join(folder, parent), { withFileTypes: true })) {
      const path = parent + entry.name
      const isDirectory = entry.isDirectory()
      if (NEVER_UPLOADED.has(entry.name.toLowerCase()) || own.ignores(prefix + path + (isDirectory ? '/' : ''))) {
        if (!isDirectory && ENV_FILE.test(entry.name)) envFiles.push(path)
        continue
      }
      const isIncluded = docker?.ignores(path) !== true
      if (isDirectory && (isIncluded || docker?.mayIncludeBelow(path)))
        pending.push({ parent: `${path}/`, inherited: own })
      if (isIncluded) take(entry, path)
    }
  }
  return { paths: paths.sort(), files, envFiles: envFiles.sort() }
}

/**
 * Reads the `.gitignore` files above a folder in a Git repository, and returns the folder's path in the repository.
 * They do not apply if they ignore the folder itself, as they often do with `dist`.
 */
function readRepositoryRules(
  folder: string,
  obeysGit: boolean,
): { readonly prefix: string; readonly rules: IgnoreRules } {
  const alone = { prefix: '', rules: IgnoreRules.none() }
  if (!obeysGit) return alone
  const above: string[] = []
  let root = folder
  while (!existsSync(join(root, '.git'))) {
    if (dirname(root) === root) return alone
    root = dirname(root)
    above.unshift(root)
  }
  const prefixOf = (directory: string): string => (directory === root ? '' : `${relative(root, directory)}/`)
  const rules = above.reduce(
    (before, directory) => before.with(prefixOf(directory), { git: readRules(directory, '.gitignore'), waiter: '' }),
    alone.rules,
  )
  return root === folder || rules.ignores(prefixOf(folder)) ? alone : { prefix: prefixOf(folder), rules }
}

function readIgnoreFiles(directory: string, obeysGit: boolean): IgnoreFiles {
  return { git: obeysGit ? readRules(directory, '.gitignore') : '', waiter: readRules(directory, '.waiterignore') }
}

function readRules(directory: string, name: string): string {
  const path = join(directory, name)
  const stats = statSync(path, { throwIfNoEntry: false })
  if (!stats?.isFile()) return ''
  if (stats.size > FILE_BYTES_MAX) throw new Error(`${path} is larger than ${FILE_BYTES_MAX} bytes`)
  const bytes = readFileSync(path)
  try {
    return decodeText(bytes)
  } catch {
    // Git accepts any encoding, so a comment in Latin-1 must not disable the rules.
    return bytes.toString('utf8')
  }
}
