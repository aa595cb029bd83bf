// The file operations behind `keep`. They run as the service's user, and each can be repeated after a crash at any line.
import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { beginsAsDirectory, KEPT_FOLDER, KEPT_HOME, nameKept, withoutSlash } from '@waiter/services/data'
import { OUTPUT_NAMES } from '../../../process/spawn/spawn-shell.ts'

/** The folder in a release that notes which paths were linked, and has the files that the links have replaced. */
const NOTES_FOLDER = '.waiter-kept'
/** No kept path has this name, because none has two slashes in a row. */
const DRAFT = '%%draft'
/** SQLite needs these files together with the database. */
const COMPANIONS = ['-wal', '-journal']

export type KeepOrder = { readonly dataDirectory: string; readonly path: string } & (
  | { readonly kind: 'fill'; readonly from: string | undefined }
  | { readonly kind: 'link' | 'rescue'; readonly release: string }
)

/** Returns where a kept path's files are. */
export function locateKept(dataDirectory: string, path: string): string {
  const holder = locateHolder(dataDirectory, path)
  return path === KEPT_HOME ? holder : join(holder, basename(path))
}

export function isFilled(dataDirectory: string, path: string): boolean {
  return look(locateHolder(dataDirectory, path)) !== undefined
}

export function isLinked(release: string, dataDirectory: string, path: string): boolean {
  const link = join(release, withoutSlash(path))
  return look(link)?.isSymbolicLink() === true && readlinkSync(link) === locateKept(dataDirectory, path)
}

/** Returns true if the application has put a file or directory of its own in place of the link, as a rename does. */
export function isLinkReplaced(release: string, path: string): boolean {
  const found = look(join(release, withoutSlash(path)))
  return found !== undefined && !found.isSymbolicLink() && look(locateNote(release, path)) !== undefined
}

export function carryOut(order: KeepOrder): void {
  if (order.kind === 'fill') fill(order.dataDirectory, order.path, order.from)
  else if (order.kind === 'link') link(order.release, order.dataDirectory, order.path)
  else rescue(order.release, order.dataDirectory, order.path)
}

/** Makes the first copy, unless there is one. @param from an instance's home directory, or a release */
function fill(dataDirectory: string, path: string, from: string | undefined): void {
  if (isFilled(dataDirectory, path)) return
  const draft = beginDraft(dataDirectory)
  if (path !== KEPT_HOME) copyFromRelease(from, path, draft)
  else if (from !== undefined)
    for (const name of readdirSync(from))
      if (!OUTPUT_NAMES.some(output => name === output || name.startsWith(`${output}.`)))
        copy(join(from, name), join(draft, name))
  flush(draft)
  renameSync(draft, locateHolder(dataDirectory, path))
  for (const directory of [dirname(draft), dataDirectory]) flush(directory)
}

function copyFromRelease(release: string | undefined, path: string, draft: string): void {
  const [plain, name] = [withoutSlash(path), basename(path)]
  const source = release !== undefined && hasPlainParents(release, plain) ? join(release, plain) : undefined
  const found = source === undefined ? undefined : look(source)
  if (source !== undefined && found !== undefined && !found.isSymbolicLink())
    for (const suffix of ['', ...(found.isFile() ? COMPANIONS : [])]) copy(source + suffix, join(draft, name + suffix))
  // The link to a file leads nowhere until the application creates it.
  else if (beginsAsDirectory(path)) mkdirSync(join(draft, name))
}

/** Puts a link to the kept files into a release. What the release has there is moved aside. */
function link(release: string, dataDirectory: string, path: string, aside = 'before'): void {
  if (isLinked(release, dataDirectory, path)) return
  const plain = withoutSlash(path)
  if (!hasPlainParents(release, plain))
    throw new Error(`${dirname(plain)} is a file or a symbolic link in the release. Name the real path in keep`)
  const [place, note] = [join(release, plain), locateNote(release, path)]
  for (const directory of [dirname(place), dirname(note)]) mkdirSync(directory, { recursive: true })
  if (look(place) !== undefined) replace(place, `${note}%%${aside}`)
  writeFileSync(note, '')
  symlinkSync(locateKept(dataDirectory, path), place)
}

/** Keeps what the application has put in place of a link, and links it again. The kept files before it stay beside it. */
function rescue(release: string, dataDirectory: string, path: string): void {
  if (!isLinkReplaced(release, path) || !hasPlainParents(release, withoutSlash(path))) return
  const [draft, kept] = [beginDraft(dataDirectory), locateKept(dataDirectory, path)]
  copyFromRelease(release, path, draft)
  for (const suffix of ['', ...COMPANIONS]) {
    const copied = join(draft, basename(path) + suffix)
    if (look(kept + suffix) !== undefined) replace(kept + suffix, `${kept}.previous${suffix}`)
    if (look(copied) !== undefined) renameSync(copied, kept + suffix)
  }
  flush(dirname(kept))
  link(release, dataDirectory, path, 'replaced')
}

function beginDraft(dataDirectory: string): string {
  const draft = join(dataDirectory, KEPT_FOLDER, DRAFT)
  rmSync(draft, { recursive: true, force: true })
  mkdirSync(draft, { recursive: true, mode: 0o700 })
  return draft
}

/** Copies durably. A link is copied as a link, and sockets, pipes and devices are left out. */
function copy(from: string, to: string): void {
  const stats = look(from)
  if (stats?.isSymbolicLink()) symlinkSync(readlinkSync(from), to)
  if (stats === undefined || !(stats.isFile() || stats.isDirectory())) return
  if (stats.isFile()) copyFileSync(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
  else {
    mkdirSync(to)
    for (const name of readdirSync(from)) copy(join(from, name), join(to, name))
    // An interrupted draft must be removable.
    chmodSync(to, stats.mode | 0o700)
  }
  utimesSync(to, stats.atime, stats.mtime)
  flush(to)
}

function replace(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true })
  renameSync(from, to)
}

/** Returns true if each parent of the path is a real directory, or is missing. */
function hasPlainParents(root: string, path: string): boolean {
  const parent = dirname(path)
  return parent === '.' || (hasPlainParents(root, parent) && look(join(root, parent))?.isDirectory() !== false)
}

function flush(path: string): void {
  const file = openSync(path, 'r')
  try {
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

function look(path: string): Stats | undefined {
  try {
    return lstatSync(path)
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

function locateHolder(dataDirectory: string, path: string): string {
  return join(dataDirectory, KEPT_FOLDER, nameKept(path))
}

function locateNote(release: string, path: string): string {
  return join(release, NOTES_FOLDER, nameKept(path))
}
