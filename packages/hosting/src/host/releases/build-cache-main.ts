/**
 * A process that moves a build's caches into place, or takes them back. The task is the first argument, as JSON. It
 * prints the size of what it has kept. Like the archive worker, it becomes the build's user before it touches a file.
 */
import {
  constants,
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  renameSync,
  type Stats,
  utimesSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { dropRights, type UserIdentity } from '@waiter/drivers/process-parts'

export interface CacheTask {
  readonly kind: 'restore' | 'keep'
  readonly identity: UserIdentity | null
  /** The build's HOME and its working directory. */
  readonly home: string
  readonly folder: string
  /** Where the caches of each are between builds. */
  readonly keptHome: string
  readonly keptFolder: string
}

/** The caches of package managers and compilers. The rest of HOME may hold logins, and builds expect it to be empty. */
const HOME_CACHES = [
  '.bun/install/cache',
  '.cache',
  '.cargo/git',
  '.cargo/registry',
  '.local/share/pnpm',
  '.npm/_cacache',
  '.npm/_npx',
  '.npm/_prebuilds',
  '.yarn/berry',
  'go/pkg/mod',
]
const NEXT_CACHE = '.next/cache'
/** These hold fetched data, which the server reads, and which the next build must fetch again. */
const NEXT_DATA = ['fetch-cache', 'images']
/** How far below the folder a project may be, such as `apps/web` in a workspace. */
const PROJECT_DEPTH_MAX = 2
const BLOCK_BYTES = 512

function run({ kind, identity, home, folder, keptHome, keptFolder }: CacheTask): number {
  dropRights(identity)
  if (kind === 'restore') {
    moveProjectCaches(keptFolder, folder, project => isDirectory(join(folder, project)))
    return 0
  }
  for (const path of HOME_CACHES) if (isDirectory(join(home, path))) move(join(home, path), join(keptHome, path))
  moveProjectCaches(folder, keptFolder, () => true)
  return settle(keptHome) + settle(keptFolder)
}

function moveProjectCaches(from: string, to: string, isWanted: (project: string) => boolean): void {
  for (const project of listProjects(from, '.', PROJECT_DEPTH_MAX).filter(isWanted)) {
    const cache = join(project, NEXT_CACHE)
    for (const name of readdirSync(join(from, cache)))
      if (!NEXT_DATA.includes(name)) move(join(from, cache, name), join(to, cache, name))
  }
}

/** Lists the folders that have a cache. */
function listProjects(root: string, path: string, depth: number): readonly string[] {
  const below = (depth === 0 ? [] : readdirSync(join(root, path), { withFileTypes: true }))
    .filter(entry => entry.isDirectory() && entry.name !== 'node_modules' && !entry.name.startsWith('.'))
    .flatMap(({ name }) => listProjects(root, join(path, name), depth - 1))
  return isDirectory(join(root, path, NEXT_CACHE)) ? [path, ...below] : below
}

/** A file that was uploaded wins over a kept one. */
function move(from: string, to: string): void {
  if (existsSync(to)) return
  mkdirSync(dirname(to), { recursive: true })
  renameSync(from, to)
}

function isDirectory(path: string): boolean {
  return existsSync(path) && lstatSync(path).isDirectory()
}

/** Makes the cache the only holder of its files, and returns their size. */
function settle(path: string): number {
  const stats = lstatSync(path)
  if (stats.isFile() && stats.nlink > 1) replaceByCopy(path, stats)
  const below = stats.isDirectory() ? readdirSync(path) : []
  // Some file systems report no blocks.
  return below.reduce((sum, name) => sum + settle(join(path, name)), stats.blocks * BLOCK_BYTES || stats.size)
}

/** pnpm, Bun and uv install by hard links. Through those, a later build could change the files of a running release. */
function replaceByCopy(path: string, { atime, mtime }: Stats): void {
  const copy = join(dirname(path), '.waiter-copy')
  copyFileSync(path, copy, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
  // pnpm checks the content of a file whose time has changed.
  utimesSync(copy, atime, mtime)
  renameSync(copy, path)
}

process.stdout.write(String(run(JSON.parse(process.argv[2] ?? ''))))
