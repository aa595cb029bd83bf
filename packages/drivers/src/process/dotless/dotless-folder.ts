import { chmodSync, lstatSync, mkdirSync, readdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type Logger, tolerate } from '@waiter/base'
import { HIDDEN_DATA_DIR, withReserve } from '@waiter/base/node'
import { DATA_FOLDER, DOTLESS_FOLDER, DOTLESS_MARK } from '@waiter/services'
import { KEPT_FOLDER, KEPT_HOME } from '@waiter/services/data'

/** The links in the folder, and their targets. They are relative, so that both directories can move together. */
const LINKS = {
  [`data/${DATA_FOLDER}`]: `../../${HIDDEN_DATA_DIR}/${DATA_FOLDER}`,
  'data/scheduler': `../../${HIDDEN_DATA_DIR}/scheduler`,
  work: 'data/scheduler/work',
  tasks: 'data/scheduler/task-homes',
  caches: 'data/scheduler/releases/caches',
}
/** The name in the folder for each part of the data directory. No temporary HOME gets longer, because of its sockets. */
const NAMES = {
  [DATA_FOLDER]: `data/${DATA_FOLDER}`,
  'scheduler/work': 'work',
  'scheduler/task-homes': 'tasks',
  'scheduler/releases/caches': 'caches',
}
/** The directories in the folder. */
const DIRECTORIES = ['data', 'kept', 'releases']
const KEPT_HOME_END = `/${KEPT_FOLDER}/${KEPT_HOME}`

/**
 * The folder beside a data directory named `.waiter`, through which applications get paths without a part that begins with
 * a dot. Express and others refuse to send a file from such a path. Any other data directory has no such folder.
 *
 * ```
 * waiter-run/releases/NAME/          real directories, because Node resolves links in the path of its code
 * waiter-run/data/                   links into .waiter; for some processes, .waiter is mounted here
 * waiter-run/kept/NAME               a link to the .kept of a token's data directory, for a kept HOME
 * waiter-run/work, tasks, caches     links to the folders of homes, which lead through data/
 * ```
 */
export class DotlessFolder {
  /** Waiter's data directory. */
  readonly source: string
  /** Undefined if the data directory has no such folder. */
  readonly path: string | undefined
  readonly #log: Logger
  #hasWarned = false

  /** @param dataDir the directory of the host's scheduler, which must exist */
  constructor(dataDir: string, log: Logger) {
    this.source = dirname(realpathSync(dataDir))
    const path = join(dirname(this.source), DOTLESS_FOLDER)
    this.path = basename(this.source) === HIDDEN_DATA_DIR && !hasDot(path) ? path : undefined
    this.#log = log
  }

  /** Returns the path that an application gets for a place in the data directory. Other paths are unchanged. */
  show(path: string): string {
    const data = `${this.source}/${DATA_FOLDER}/`
    if (path.startsWith(data) && path.endsWith(KEPT_HOME_END)) {
      const name = encodeURIComponent(path.slice(data.length, -KEPT_HOME_END.length))
      const isLinked = this.provide() && this.#attempt(folder => linkKept(folder, name))
      return isLinked ? join(this.path!, 'kept', name, KEPT_HOME) : path
    }
    for (const [part, name] of Object.entries(NAMES)) {
      const prefix = `${this.source}/${part}/`
      if (path.startsWith(prefix) && this.provide()) return join(this.path!, name, path.slice(prefix.length))
    }
    return path
  }

  /** Returns the variables that replace those of a process. Bash keeps a `PWD` that leads to its working directory. */
  showVariables(environment: Readonly<Record<string, string>>, workingDirectory: string): Record<string, string> {
    const { HOME = '', WAITER_BUILD_CACHE = '' } = environment
    const changed: Record<string, string> = {}
    for (const [name, path] of Object.entries({ HOME, WAITER_BUILD_CACHE, PWD: workingDirectory })) {
      const shown = this.show(path)
      if (shown !== path) changed[name] = shown
    }
    return changed
  }

  /** Creates what is missing, as after a crash or `git clean`. Returns false if the folder cannot be used. */
  provide(): boolean {
    return this.#attempt(complete)
  }

  #attempt(change: (folder: string) => void): boolean {
    const { path } = this
    if (path === undefined) return false
    try {
      withReserve('half', () => change(path))
      return true
    } catch (cause) {
      if (!this.#hasWarned) this.#log.warn({ path, cause: String(cause) }, `cannot use this folder, so ${DOT_ADVICE}`)
      this.#hasWarned = true
      return false
    }
  }
}

export const DOT_ADVICE: string =
  'a part of the path of applications begins with a dot. Express and others send no files from such a path. ' +
  'Start Waiter with a --data-dir whose path has no such part'

export function hasDot(path: string): boolean {
  return path.includes('/.')
}

/** All control processes of a host may do this at once. */
function complete(folder: string): void {
  const uid = process.getuid?.()
  // Under root, instances run as other users, and the Git of any user must be able to list the folder.
  provideDirectory(folder, uid === 0 ? 0o755 : 0o700)
  const stats = lstatSync(folder)
  if (!stats.isDirectory() || stats.uid !== uid) throw new Error("it is not a directory of Waiter's user")
  const names = readdirSync(folder)
  if (names.length > 0 && !names.includes(DOTLESS_MARK)) throw new Error('it has files that Waiter did not create')
  create(join(folder, DOTLESS_MARK), path => writeFileSync(path, ''))
  for (const name of ['.gitignore', '.waiterignore'])
    if (!lstatSync(join(folder, name), { throwIfNoEntry: false })?.size) writeFileSync(join(folder, name), '*\n')
  for (const name of DIRECTORIES) provideDirectory(join(folder, name), 0o711)
  for (const [name, target] of Object.entries(LINKS)) create(join(folder, name), path => symlinkSync(target, path))
  // The umask may have closed them.
  if (uid === 0 && (stats.mode & 0o777) !== 0o755) chmodSync(folder, 0o755)
  for (const path of DIRECTORIES.map(name => join(folder, name)))
    if ((lstatSync(path).mode & 0o001) === 0) chmodSync(path, 0o711)
}

/** A new link also clears away those of data directories that are gone. */
function linkKept(folder: string, name: string): void {
  const links = join(folder, 'kept')
  const locate = (link: string): string => join('../data', DATA_FOLDER, decodeURIComponent(link))
  create(join(links, name), path => {
    for (const other of readdirSync(links))
      if (lstatSync(join(links, locate(other)), { throwIfNoEntry: false }) === undefined)
        rmSync(join(links, other), { force: true })
    symlinkSync(join(locate(name), KEPT_FOLDER), path)
  })
}

function provideDirectory(path: string, mode: number): void {
  create(path, () => mkdirSync(path, { mode }))
}

function create(path: string, make: (path: string) => void): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) tolerate(['EEXIST'], () => make(path))
}
