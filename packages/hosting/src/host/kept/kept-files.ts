// The file operations behind `keep`. They run as the service's user, and each can be repeated after a crash at any line.
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { tolerate } from '@waiter/base'
import { flushPath } from '@waiter/base/node'
import { withoutSlash } from '@waiter/services/data'
import {
  DRAFT,
  isLinked,
  isLinkReplaced,
  listNoted,
  listParents,
  locateKept,
  locateNote,
  locateRealKept,
  REPLACED_FOLDER,
} from './kept-layout.ts'
import { resolveMovedLinks } from './moved-links.ts'
import { leadsToHolder, listPathsBelow } from './nested-state.ts'
import { endingsOf, hasPlainParents, look, makeEmpty, merge, move, moveAside, remove, share } from './trees.ts'

/** Puts a link to the kept files into a release. What the release has there is moved aside. */
export function link(release: string, dataDirectory: string, path: string, isOptional = false): void {
  if (isLinked(release, dataDirectory, path)) return
  const plain = withoutSlash(path)
  for (const wider of listParents(plain).toReversed()) unlink(release, wider)
  if (isOptional && !hasPlainParents(release, plain)) return
  if (!hasPlainParents(release, plain))
    throw new Error(`${dirname(plain)} is a file or a symbolic link in the release. Name the real path in keep`)
  const [place, note] = [join(release, plain), locateNote(release, path)]
  for (const directory of [dirname(place), dirname(note)]) mkdirSync(directory, { recursive: true })
  for (const inner of listNoted(release).filter(one => one.startsWith(`${plain}/`))) {
    if (isLinked(release, dataDirectory, inner)) rmSync(join(release, inner))
    rmSync(locateNote(release, inner))
  }
  if (look(place)?.isSymbolicLink()) rmSync(place)
  moveAside(place, `${note}%%before`)
  writeFileSync(note, '')
  symlinkSync(locateKept(dataDirectory, path), place)
}

/** Takes back the link of a wider path, so that the release has its own files there again. */
function unlink(release: string, path: string): void {
  if (!hasPlainParents(release, path)) return
  const [place, note] = [join(release, path), locateNote(release, path)]
  if (look(note) !== undefined && look(place)?.isSymbolicLink()) rmSync(place)
  // With the note, the directory would count as a replaced link.
  rmSync(note, { force: true })
  if (look(place) === undefined) moveAside(`${note}%%before`, place)
}

/** Merges what a directory has at a kept path into the kept files. */
export function addToKept(from: string, dataDirectory: string, path: string): void {
  const [plain, draft] = [withoutSlash(path), join(makeEmpty(join(dataDirectory, DRAFT)), basename(path))]
  for (const end of endingsOf(join(from, plain))) share(join(from, plain) + end, draft + end)
  // An archive may have the link of a narrower path, which would replace the files that it leads to.
  for (const inner of listPathsBelow(dataDirectory, path)) {
    const place = relative(dirname(path), inner)
    if (leadsToHolder(dirname(draft), place, inner)) rmSync(join(dirname(draft), place))
  }
  merge(draft, locateRealKept(dataDirectory, path), join(dataDirectory, REPLACED_FOLDER, plain))
}

/** Adds what the application has put in place of a link to the kept files, and makes the link again. */
export function rescue(release: string, dataDirectory: string, path: string): void {
  resolveMovedLinks(release, dataDirectory)
  if (!isLinkReplaced(release, path)) return
  const [plain, kept] = [withoutSlash(path), locateRealKept(dataDirectory, path)]
  const [place, original] = [join(release, plain), `${locateNote(release, path)}%%replaced`]
  if (look(place)?.isSymbolicLink()) return void link(release, dataDirectory, path)
  const rescued = look(place)
  addToKept(release, dataDirectory, path)
  // All processes that have an SQLite database open must share the file with its locks.
  if (look(place)?.isFile() && look(`${place}-shm`)?.isFile()) {
    rmSync(`${kept}-shm`, { force: true })
    share(`${place}-shm`, `${kept}-shm`)
    rmSync(`${place}-shm`)
  }
  flushPath(dirname(kept))
  // An instance may be reading the file, so the link takes its place in one step. A later save waits for the next rescue.
  if (rescued?.isFile() && endingsOf(place).length === 1) {
    remove(original)
    symlinkSync(locateKept(dataDirectory, path), original)
    const present = look(place)
    if (present?.ino === rescued.ino && present.mtimeMs === rescued.mtimeMs) renameSync(original, place)
    return
  }
  // The original stays until the next time, because a process may still write to it.
  for (const end of endingsOf(place).toReversed()) {
    remove(original + end)
    move(place + end, original + end)
  }
  // An instance may have made the directory again, which the next rescue takes.
  tolerate(['EEXIST'], () => symlinkSync(locateKept(dataDirectory, path), place))
  // An instance may have added files meanwhile.
  share(original, kept)
}
