import { type Dirent, existsSync, lstatSync, readdirSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { DEFAULT_DATA_DIR } from '@waiter/base/node'
import { APP_FILES } from '@waiter/buildpack'
import {
  ARCHIVE_TOP,
  type ArchivePath,
  joinArchivePaths,
  type LostModes,
  listWithParents,
  toArchivePath,
  UPLOAD_LIMITS,
} from '@waiter/releases'
import { DOTLESS_FOLDER, DOTLESS_MARK } from '@waiter/services'
import { askWhatLacks, type Computer, type FileSystemLacks, WITHOUT_SETTINGS } from './ask-git.ts'
import type { DockerIgnore } from './docker-ignore.ts'
import { listTracked, readExcludes } from './git-excludes.ts'
import { IgnoreRules, readRules } from './ignore-rules.ts'
import { findLostModes } from './lost-modes.ts'

export interface IgnoredEntry {
  readonly entry: Dirent
  readonly path: ArchivePath
  /** The rules of the directory that holds the entry. */
  readonly rules: IgnoreRules
}

export interface ChosenFiles {
  /** The files, links and directories to upload, relative to the folder. */
  readonly paths: readonly ArchivePath[]
  /** The paths that are not directories. */
  readonly files: ReadonlySet<string>
  readonly lostModes: LostModes
  /** The files of environment variables that were left out, without templates such as `.env.example`. */
  readonly envFiles: readonly string[]
  /** What only Git's exclude files have left out. The path of a directory ends with a slash. */
  readonly excluded: readonly string[]
  /** What a `.gitignore` has left out, although Git tracks it or files in it. */
  readonly trackedIgnored: readonly string[]
  /** What has been left out, without the content of directories. */
  readonly ignored: readonly IgnoredEntry[]
  /** The folder's path in its repository, which the rules expect before each path. */
  readonly prefix: ArchivePath
  /** How many levels the folder is below the top of its Git repository. 0 without one, and with a Dockerfile. */
  readonly depthInRepository: number
}

/**
 * No rule can include these names, at any depth. `.waiter` is the data directory of a Waiter that was started in the
 * folder, and `.waiter.json` holds the credentials of this command.
 */
export const NEVER_UPLOADED: ReadonlySet<string> = new Set(['.git', '.env', '.waiter', '.waiter.json', ...APP_FILES])
const ENV_FILE = /^(?:\.env(?:\.(?!example$|sample$|template$|dist$).+)?|.+\.env)$/
/** Such a file is tracked only so that its directory exists. */
const PLACEHOLDER = /(?:^|\/)\.(?:gitkeep|keep|gitignore)$/
/** Such a file may be tracked only so that a web server does not list its directory. */
const LISTING_GUARD = /\/(?:\.htaccess|index\.(?:php|html?))$/

/**
 * Lists the content of a folder that belongs in its release. Links are not followed.
 *
 * @param leftOut further patterns that apply unless `.waiterignore` overrides them
 * @param docker the rules that replace those of Git
 */
export function chooseFiles(
  folder: string,
  leftOut: readonly string[],
  docker?: DockerIgnore,
  computer: Computer = WITHOUT_SETTINGS,
): ChosenFiles {
  const walk = new Walk(folder, docker, computer)
  const pending = [{ parent: ARCHIVE_TOP, inherited: walk.rulesAbove.withDefaults(walk.prefix, leftOut) }]
  // One path beyond the limit is enough for `packFiles` to refuse the list.
  while (pending.length > 0 && walk.paths.length <= UPLOAD_LIMITS.entriesMax) {
    const { parent, inherited } = pending.pop()!
    const own = walk.enter(parent, inherited)
    for (const entry of readdirSync(join(folder, parent), { withFileTypes: true })) {
      const path = joinArchivePaths(parent, toArchivePath(entry.name, computer.system))
      if (walk.visit(entry, path, own)) pending.push({ parent: path, inherited: own })
    }
  }
  return walk.finish()
}

/** Sorts the entries of a folder into those that are uploaded and those that are not. */
class Walk {
  /** The folder's path in its repository. */
  readonly prefix: ArchivePath
  readonly rulesAbove: IgnoreRules
  readonly paths: ArchivePath[] = []
  readonly #folder: string
  readonly #docker: DockerIgnore | undefined
  readonly #computer: Computer
  readonly #lacks: FileSystemLacks
  readonly #files = new Set<string>()
  readonly #envFiles: string[] = []
  readonly #ignored: IgnoredEntry[] = []
  readonly #excluded: string[] = []
  readonly #trackedIgnored: string[] = []
  /** The tracked files at or below each path, in its composed form. */
  readonly #tracked = new Map<string, ArchivePath[]>()

  constructor(folder: string, docker: DockerIgnore | undefined, computer: Computer) {
    this.#folder = folder
    this.#docker = docker
    this.#computer = computer
    this.#lacks = askWhatLacks(folder, computer)
    const above =
      docker === undefined ? readRulesAbove(folder, computer) : { prefix: ARCHIVE_TOP, rules: IgnoreRules.none() }
    this.prefix = above.prefix
    this.rulesAbove = above.rules
  }

  /** Returns the rules of a directory. A repository inside the folder has its own exclude files and tracked files. */
  enter(parent: ArchivePath, inherited: IgnoreRules): IgnoreRules {
    const directory = join(this.#folder, parent)
    const waiter = readRules(join(directory, '.waiterignore'))
    const isInner = parent !== '' && existsSync(join(directory, '.git'))
    if (isInner || parent === '')
      for (const path of listTracked(directory, this.#computer)) this.#track(joinArchivePaths(parent, path))
    if (this.#docker !== undefined) return inherited.with(parent, { waiter })
    const exclude = isInner ? readExcludes(directory, this.#computer) : ''
    const git = readRules(join(directory, '.gitignore'))
    return inherited.with(joinArchivePaths(this.prefix, parent), { exclude, git, waiter })
  }

  /** Returns true for a directory whose entries must be visited. */
  visit(entry: Dirent, path: ArchivePath, rules: IgnoreRules): boolean {
    const isDirectory = entry.isDirectory()
    if (entry.name === DOTLESS_FOLDER && existsSync(join(this.#folder, path, DOTLESS_MARK))) return false
    if (entry.name === DEFAULT_DATA_DIR && existsSync(join(this.#folder, path, 'cluster-secret'))) return false
    if (NEVER_UPLOADED.has(entry.name.toLowerCase()) || this.#isIgnored(path, isDirectory, rules)) {
      if (!isDirectory && ENV_FILE.test(entry.name)) this.#envFiles.push(path)
      this.#ignored.push({ entry, path, rules })
      return false
    }
    if (this.#docker?.ignores(path) === true) return isDirectory && this.#docker.mayIncludeBelow(path)
    const isFile = entry.isFile() || entry.isSymbolicLink()
    if (isFile || isDirectory) this.paths.push(path)
    if (isFile) this.#files.add(path)
    return isDirectory
  }

  finish(): ChosenFiles {
    return {
      paths: this.paths.sort(),
      files: this.#files,
      lostModes: findLostModes(this.#folder, this.paths, this.#lacks, this.#computer),
      envFiles: this.#envFiles.sort(),
      excluded: this.#excluded.sort(),
      trackedIgnored: this.#trackedIgnored.sort(),
      ignored: this.#ignored,
      prefix: this.prefix,
      depthInRepository: listWithParents(this.prefix).length,
    }
  }

  #isIgnored(path: ArchivePath, isDirectory: boolean, rules: IgnoreRules): boolean {
    const tracked = this.#tracked.get(path.normalize())
    const whole = joinArchivePaths(this.prefix, path)
    // Where Git ignores the case of letters, it hides `Prod.KEY` for `*.key`. A tracked file is treated as on Linux.
    const ignoresCase = this.#lacks.letterCase && tracked === undefined
    const source = rules.findIgnoring(whole, { isDirectory, ignoresCase })
    const end = isDirectory ? '/' : ''
    // As in Git, an exclude file does not hide what is tracked. Otherwise colleagues would deploy one commit differently.
    if (source === undefined || (source === 'exclude' && tracked !== undefined)) return false
    if (source === 'exclude') this.#excluded.push(path + end)
    if (source === 'git' && tracked?.some(file => !PLACEHOLDER.test(file))) this.#trackedIgnored.push(path + end)
    if (source === 'git' && isDirectory) this.#addHeldDirectories(path, tracked ?? [])
    return true
  }

  /** A clone has the ignored directories that hold a placeholder, and applications rely on them. They are uploaded empty. */
  #addHeldDirectories(top: ArchivePath, tracked: readonly ArchivePath[]): void {
    const isDirectory = (path: string) => lstatSync(join(this.#folder, path), { throwIfNoEntry: false })?.isDirectory()
    const held = tracked
      .filter(file => PLACEHOLDER.test(file) || LISTING_GUARD.test(file))
      .map(file =>
        listWithParents(file)
          .slice(1)
          .filter(path => path.length >= top.length),
      )
      .filter(directories => directories.toReversed().every(isDirectory))
    this.paths.push(...new Set(held.flat()))
  }

  #track(file: ArchivePath): void {
    for (const path of listWithParents(file).map(one => one.normalize())) {
      this.#tracked.getOrInsertComputed(path, () => []).push(file)
    }
  }
}

/**
 * Reads Git's exclude files and the `.gitignore` files above a folder, and returns the folder's path in its repository.
 * The user has asked for this folder, so rules that ignore the folder itself, as they often do with `dist`, do not apply.
 */
function readRulesAbove(
  folder: string,
  computer: Computer,
): { readonly prefix: ArchivePath; readonly rules: IgnoreRules } {
  const none = IgnoreRules.none()
  const above = listDirectoriesAbove(folder)
  const root = above[0] ?? folder
  const prefixOf = (directory: string): ArchivePath => toArchivePath(relative(root, directory), computer.system)
  const prefix = prefixOf(folder)
  const sparesFolder = (rules: IgnoreRules): boolean =>
    prefix === '' || rules.findIgnoring(prefix, { isDirectory: true }) === undefined
  const ignored = above.reduce(
    (before, directory) => before.with(prefixOf(directory), { git: readRules(join(directory, '.gitignore')) }),
    none,
  )
  const exclude = readExcludes(root, computer)
    .split(/\r?\n/)
    .filter(line => sparesFolder(none.with(ARCHIVE_TOP, { exclude: line })))
    .join('\n')
  return { prefix, rules: (sparesFolder(ignored) ? ignored : none).with(ARCHIVE_TOP, { exclude }) }
}

/** Lists the directories from the top of the folder's repository down to its parent. */
function listDirectoriesAbove(folder: string): readonly string[] {
  const above: string[] = []
  for (let directory = folder; !existsSync(join(directory, '.git'));) {
    if (dirname(directory) === directory) return []
    directory = dirname(directory)
    above.unshift(directory)
  }
  return above
}
