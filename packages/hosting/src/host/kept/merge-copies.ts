// Completes the draft of a first copy from further copies of its path. It runs as the service's user.
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { flushPath } from '@waiter/base/node'
import { KEPT_FOLDER, liesIn } from '@waiter/services/data'
import { isSameMount } from '../releases/release-folders.ts'
import { hasWritten, readCodeFiles } from './code-files.ts'
import { FIXED_FOLDER, listParents } from './kept-layout.ts'
import { listInnerPaths } from './nested-state.ts'
import { listOwn } from './shipped-files.ts'
import type { Shipment } from './shipped-state.ts'
import { endingsOf, hasPlainParents, look, requireRoom, share } from './trees.ts'

const JOURNAL = /-(?:wal|journal|shm)$/
const DATABASE_ENDINGS: readonly string[] = ['', '-wal', '-journal', '-shm']

export interface CopySource {
  /** A release directory, the fixed directory, or a directory with nothing but written files. */
  readonly from: string
  /** Describes `from` if it is a release directory. */
  readonly release?: Shipment | undefined
  /** A tag or a trial may have made any write after this time, so none counts as later. */
  readonly servedAt?: string | undefined
}

type IsWritten = (name: string) => boolean

/**
 * Gives each file the content that the application has written last. An unchanged file of a release replaces nothing,
 * and a database comes with its own journal. The copies stay as they are, so a repetition has the same result.
 *
 * @param first the copy that the draft has already
 */
export function mergeCopies(
  dataDirectory: string,
  path: string,
  draft: string,
  first: CopySource | undefined,
  others: readonly CopySource[],
): void {
  const inner = listInnerPaths(dataDirectory, path)
  const placeOf = (name: string): string => join(draft, relative(dirname(path), name))
  const isWrittenInFirst = first && findWritten(dataDirectory, path, first)
  const taken = new Map<string, { readonly from: string; readonly atMs: number }>()
  const directories = new Set<string>()
  for (const other of others) {
    const isWritten = findWritten(dataDirectory, path, other)
    // Where a file meets a directory, the loser stays in its copy, which the host sets aside.
    const fits = (name: string, isDirectory: boolean): boolean => {
      const present = directories.has(name) || (taken.has(name) ? false : look(placeOf(name))?.isDirectory())
      return !inner.includes(name) && (present ?? isDirectory) === isDirectory
    }
    const offer = (name: string): void => {
      const atMs = findWriteMs(other, name, isWritten)
      const rivalMs = taken.get(name)?.atMs ?? (first && findWriteMs(first, name, isWrittenInFirst!))
      if (atMs === undefined || atMs < (rivalMs ?? atMs)) return
      taken.set(name, { from: other.from, atMs })
      for (const parent of listParents(name)) if (liesIn(parent, path)) directories.add(parent)
    }
    const visit = (name: string): void => {
      const [place, stats] = [join(other.from, name), look(join(other.from, name))]
      if (stats === undefined || !fits(name, stats.isDirectory())) return
      if (stats.isDirectory()) {
        if (isWritten(name)) directories.add(name)
        for (const child of readdirSync(place)) visit(join(name, child))
      } else if (!isJournal(place)) offer(name)
    }
    if (hasPlainParents(other.from, path) && look(join(other.from, path))?.isSymbolicLink() === false) visit(path)
  }
  const far = others.filter(({ from }) => !isSameMount(from, draft)).map(({ from }) => from)
  const copied = [...taken].flatMap(([name, { from }]) => (far.includes(from) ? join(from, name) : []))
  requireRoom(draft, copied, [])
  for (const name of directories) mkdirSync(placeOf(name), { recursive: true })
  for (const [name, { from }] of taken) {
    for (const end of DATABASE_ENDINGS)
      if (!look(placeOf(name) + end)?.isDirectory()) rmSync(placeOf(name) + end, { force: true })
    for (const end of endingsOf(join(from, name))) share(join(from, name) + end, placeOf(name) + end)
  }
  for (const name of directories) flushPath(placeOf(name))
}

function isJournal(place: string): boolean {
  return JOURNAL.test(place) && look(place.replace(JOURNAL, ''))?.isFile() === true
}

/** Returns when the application has last written a file or its journal, and undefined if it never has. */
function findWriteMs({ from, servedAt }: CopySource, name: string, isWritten: IsWritten): number | undefined {
  const files = endingsOf(join(from, name)).map(end => name + end)
  if (!files.some(isWritten)) return undefined
  const writtenAtMs = Math.max(...files.map(file => look(join(from, file))!.mtimeMs))
  return servedAt === undefined ? writtenAtMs : Math.min(writtenAtMs, Date.parse(servedAt))
}

function findWritten(dataDirectory: string, path: string, { from, release }: CopySource): IsWritten {
  if (from === join(dataDirectory, FIXED_FOLDER)) {
    const code = readCodeFiles(join(dataDirectory, KEPT_FOLDER))
    return name => !code.has(name) || hasWritten(from, code, name, [])
  }
  const own = release && listOwn(release, path)
  return name => {
    const file = own?.get(name) ?? own?.get(`${name}/`)
    if (file?.content === undefined) return true
    // After an interrupted move the original has a second name, and the application may have replaced the first since.
    return look(file.source)?.ino !== look(join(from, name))?.ino
  }
}
