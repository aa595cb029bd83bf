import { constants } from 'node:fs'
import { type FileHandle, lstat, open, opendir } from 'node:fs/promises'
import { isCacheDirectory, isScratchFile } from '@waiter/services/data'
import { OUTPUT_NAMES } from '../spawn/spawn-shell.ts'

/** The limits on one listing. Files beyond them are not noticed. */
const ENTRIES_MAX = 20_000
const DEPTH_MAX = 12
const DIRECTORY = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW
/** The application may remove or replace an entry at any time. */
const VANISHED: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES']

export interface ListedFile {
  /** The path below the root. */
  readonly path: string
  readonly bytes: number
  readonly changedAtMs: number
}

interface Listing {
  readonly files: ListedFile[]
  /** The only path that is wanted, if there is one. It may have the name of a cache, and has nothing left out. */
  readonly only: string | undefined
  left: number
  /** True if a directory was too deep or unreadable. */
  hasGaps: boolean
}

/**
 * Lists the regular files in a directory of an application, without caches. Each step goes through the descriptor of the
 * parent and refuses links, so the application cannot lead it elsewhere, not even by swapping a directory meanwhile.
 */
export async function listFiles(root: string, only?: string): Promise<readonly ListedFile[]> {
  return (await list(root, only)).files
}

/** Returns false only if the listing is complete and has no such file. Ask this before a directory is deleted. */
export async function mayHaveFile(root: string, isMeant: (file: ListedFile) => boolean): Promise<boolean> {
  const { files, left, hasGaps } = await list(root, undefined)
  return left < 0 || hasGaps || files.some(isMeant)
}

/** Returns false for the output of an instance. */
export function isOwnFile({ path }: ListedFile): boolean {
  return !OUTPUT_NAMES.some(name => path.split('.')[0] === name)
}

async function list(root: string, only: string | undefined): Promise<Listing> {
  const listing: Listing = { files: [], only, left: ENTRIES_MAX, hasGaps: false }
  await visit(root, [], listing)
  return listing
}

async function visit(place: string, names: readonly string[], listing: Listing): Promise<void> {
  try {
    await using handle = await open(place, DIRECTORY)
    for await (const entry of await opendir(pathOf(handle))) {
      const path = [...names, entry.name]
      if (!isWanted(path, entry.isDirectory(), listing)) continue
      if (listing.left-- <= 0) return
      const inner = `${pathOf(handle)}/${entry.name}`
      if (entry.isDirectory() && path.length < DEPTH_MAX) await visit(inner, path, listing)
      else if (entry.isDirectory()) listing.hasGaps = true
      const stats = entry.isFile() ? await lstat(inner).catch(() => undefined) : undefined
      if (stats?.isFile()) listing.files.push({ path: path.join('/'), bytes: stats.size, changedAtMs: stats.ctimeMs })
    }
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (!VANISHED.includes(code)) throw error
    if (code === 'EACCES') listing.hasGaps = true
  }
}

function isWanted(names: readonly string[], isDirectory: boolean, { only }: Listing): boolean {
  if (only === undefined) return !(isDirectory ? isCacheDirectory : isScratchFile)(names.at(-1) ?? '')
  const path = names.join('/')
  return `${only}/`.startsWith(`${path}/`) || path.startsWith(`${only}/`) || path === `${only}-wal`
}

function pathOf({ fd }: FileHandle): string {
  return `/proc/self/fd/${fd}`
}
