/**
 * Copies the files of a host's applications while they run. Root may call this: it follows no link of an application, and
 * leaves SQLite to a process of the file's owner. A backup is a plain tree, in which an unchanged file is a hard link into the one before.
 */
import { execFile } from 'node:child_process'
import type { Stats } from 'node:fs'
import {
  lchown,
  link,
  lstat,
  lutimes,
  mkdir,
  readlink,
  realpath,
  rename,
  rm,
  statfs,
  symlink,
  utimes,
} from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { formatBytes, hasErrorCode, WaiterError } from '@waiter/base'
import { walkTree } from '@waiter/drivers/process-parts'
import { chooseEntry } from './choose-entries.ts'
import { copyAttributes, copyWhole, findGroup, JOURNALS, look } from './copy-whole.ts'

/** A backup leaves this much of its disk free, but at most a tenth, because Waiter often shares that disk. */
const SPARE_BYTES = 1024 ** 3
const SECTOR_BYTES = 512
const BLOCK_BYTES = 4_096
/** A time is set as a fraction of seconds, which rounds it. */
const TIME_ERROR_MS = 0.01
/** The holes of a sparse file take no room, but reading more than these would hold up all other files. */
const HOLE_BYTES_MAX = 64 * 1024 ** 3
const DEPTH_MAX = 100
const PROBLEMS_MAX = 20

export interface BackupOrder {
  /** Waiter's `--data-dir`. */
  readonly source: string
  /** It must not exist, and appears only when the copy has ended. */
  readonly target: string
  /** An earlier backup on the same file system. */
  readonly earlier?: string | undefined
  /** Tests replace it. */
  readonly measureRoom?: (directory: string) => Promise<number>
}

export interface BackupResult {
  readonly files: number
  /** The size of the files that the earlier backup lacks. */
  readonly newBytes: number
  /** A sentence for each of the first things that the backup lacks, or may have in a damaged state. */
  readonly problems: readonly string[]
}

interface Entry {
  /** The path below the source. */
  readonly path: string
  /** The path through which to open it. */
  readonly at: string
  readonly stats: Stats
}

/** @throws WaiterError if the backup does not fit. Nothing is written then. */
export async function backUpFiles(order: BackupOrder): Promise<BackupResult> {
  const { target, earlier, measureRoom = measureFreeBytes } = order
  const source = await realpath(order.source).catch(() => order.source)
  if ((await look(target)) !== undefined) throw refuse(`${target} exists already. Name a new directory.`)
  if ((await look(join(source, 'scheduler'))) === undefined) throw refuse(`${source} is not Waiter's data directory.`)
  const [draft, begun] = [`${target}.partial`, new Date()]
  await rm(draft, { recursive: true, force: true })
  const findSame = await openEarlier(earlier, dirname(target))
  let needed = 0
  await walk(source, [], async entry => {
    const isNew = !entry.stats.isFile() || !(await findSame(entry))
    if (isNew) needed += Math.min(entry.stats.size, entry.stats.blocks * SECTOR_BYTES) + BLOCK_BYTES
  })
  const room = await measureRoom(dirname(target))
  if (needed > room)
    throw refuse(
      `The files of applications need ${formatBytes(needed)} in ${dirname(target)}, which has room for ${formatBytes(Math.max(0, room))}. ` +
        'They were not saved. Free some space there, or keep fewer backups.',
      'WTR_NO_SPACE',
    )
  const result = { files: 0, newBytes: 0, problems: [] as string[] }
  const save = async (entry: Entry): Promise<void> => {
    const { path, at, stats } = entry
    const to = join(draft, path)
    if (stats.isDirectory()) return await mkdir(to, { mode: 0o700 })
    const gap = describeGap(entry)
    if (gap !== undefined) return void (result.problems.length < PROBLEMS_MAX && result.problems.push(gap))
    if (stats.isSymbolicLink()) return await copyLink(at, to, stats)
    const group = await findGroup(at)
    // A journal is copied with its database.
    if (group.isJournal) return
    result.files++
    const same = await findSame(entry)
    if (same !== undefined) return await link(same, to)
    const copied = await copyWhole(at, to, group.isDatabase ? join(source, path) : undefined)
    result.newBytes += copied.bytes
    if (!copied.isWhole) result.problems.push(`The database ${path} kept changing, so its copy may be damaged.`)
  }
  try {
    await mkdir(draft, { mode: 0o700 })
    await walk(source, result.problems, save, ({ path, stats }) => copyAttributes(join(draft, path), stats))
    await copyAttributes(draft, await lstat(source))
    // The next backup reads from this time which files cannot have changed since.
    await utimes(draft, begun, begun)
    await promisify(execFile)('sync', ['-f', draft])
    await rename(draft, target)
  } finally {
    await rm(draft, { recursive: true, force: true })
  }
  return { ...result, problems: result.problems.slice(0, PROBLEMS_MAX) }
}

/** Says why an entry cannot be saved, if that is so. */
function describeGap({ path, stats }: Entry): string | undefined {
  if (stats.isSymbolicLink() && !path.includes('/'))
    return `The backup lacks ${path}, because that is a link. Mount its disk there instead.`
  return stats.size - stats.blocks * SECTOR_BYTES > HOLE_BYTES_MAX
    ? `The backup lacks ${path}, a sparse file of ${formatBytes(stats.size)}.`
    : undefined
}

/** @param leave is called for a directory after its content */
async function walk(
  source: string,
  problems: string[],
  visit: (entry: Entry) => Promise<void>,
  leave?: (entry: Entry) => Promise<void>,
): Promise<void> {
  const note = (path: string): void => {
    if (problems.length < PROBLEMS_MAX) problems.push(`The backup lacks ${path}, which it cannot read or name.`)
  }
  const enter = async (directory: string, above: readonly string[]): Promise<void> => {
    const isRead = await walkTree(
      directory,
      async ({ names, at }) => {
        const [path, stats] = [names.join('/'), await look(at)]
        // A name that is not UTF-8 cannot be opened by its text.
        if (stats === undefined) return void (path.includes('\uFFFD') && note(path))
        const isCopied = stats.isFile() || stats.isDirectory() || stats.isSymbolicLink()
        if (!isCopied || !(await chooseEntry(names, at, stats))) return undefined
        try {
          await visit({ path, at, stats })
        } catch (error) {
          // One application's files must not cost the others their backup.
          if (hasErrorCode(error, 'ENOSPC', 'EDQUOT')) throw error
          return void note(path)
        }
        if (!stats.isDirectory()) return undefined
        if (names.length < DEPTH_MAX) await enter(at, names)
        else note(path)
        await leave?.({ path, at, stats })
        return undefined
      },
      above,
    )
    if (!isRead) note(above.join('/'))
  }
  await enter(source, [])
}

/** Returns a function that finds a file's copy in the earlier backup, if the file has not changed since. */
async function openEarlier(
  earlier: string | undefined,
  folder: string,
): Promise<(entry: Entry) => Promise<string | undefined>> {
  const top = earlier === undefined ? undefined : await look(earlier)
  if (top === undefined || top.dev !== (await lstat(`${folder}/`)).dev) return async () => undefined
  const root = await realpath(earlier!)
  return async ({ path, at, stats }) => {
    if (stats.ctimeMs >= top.mtimeMs) return undefined
    const place = join(root, path)
    const copy = await look(place)
    const isSame =
      copy?.isFile() &&
      (['size', 'mode', 'uid', 'gid'] as const).every(key => copy[key] === stats[key]) &&
      Math.abs(copy.mtimeMs - stats.mtimeMs) < TIME_ERROR_MS
    // The earlier backup has the application's links too, which must not lead this one elsewhere.
    if (!isSame || (await realpath(place)) !== place) return undefined
    const journals = await Promise.all([at, place].flatMap(file => JOURNALS.map(end => look(file + end))))
    return journals.some(journal => journal !== undefined) ? undefined : place
  }
}

async function copyLink(at: string, to: string, stats: Stats): Promise<void> {
  const text = await readlink(at, 'buffer').catch(() => undefined)
  if (text === undefined) return
  await symlink(text, to)
  if (process.getuid?.() === 0) await lchown(to, stats.uid, stats.gid)
  await lutimes(to, stats.atimeMs / 1_000, stats.mtimeMs / 1_000)
}

async function measureFreeBytes(directory: string): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(directory)
  return bavail * bsize - Math.min(SPARE_BYTES, (blocks * bsize) / 10)
}

function refuse(message: string, code: 'WTR_USAGE' | 'WTR_NO_SPACE' = 'WTR_USAGE'): WaiterError {
  return new WaiterError(message, { code })
}
