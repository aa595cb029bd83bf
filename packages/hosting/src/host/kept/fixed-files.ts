/**
 * Changes the code in a fixed directory, as the service's user. The directory and its kept paths stay where they are.
 *
 * All that needs space happens in a draft, whose rename to `NEXT` decides the change. From then on, whichever version
 * starts next finishes it. The files that are still in `NEXT` say how far it has come.
 */
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { flushPath } from '@waiter/base/node'
import { KEPT_FOLDER, liesIn, overlaps } from '@waiter/services/data'
import { copyCode, locateCodeFiles, readCodeFiles, removeCode } from './code-files.ts'
import { CODE_FILE, type FixedCode, NEXT, readFixedCode } from './fixed-state.ts'
import {
  DRAFT,
  FIXED_FOLDER,
  isInFixed,
  isMovable,
  LEFT_FOLDER,
  locateInFixed,
  locateKept,
  NOTES_FOLDER,
  REPLACED_FOLDER,
} from './kept-layout.ts'
import {
  endingsOf,
  hasPlainParents,
  look,
  makeEmpty,
  makeWritable,
  merge,
  move,
  moveAside,
  requireRoom,
} from './trees.ts'

const NEW_CODE = 'code'

/** Copies a release into the draft. The caller must flush the file system before it calls `changeCode`. */
export function draftCode(release: string, dataDirectory: string, code: FixedCode): void {
  for (const path of code.paths) requireMovable(dataDirectory, path)
  const draft = makeEmpty(join(dataDirectory, DRAFT))
  const leftOut = [NOTES_FOLDER, ...withJournals(release, code.paths)]
  requireRoom(
    draft,
    [release],
    leftOut.map(path => join(release, path)),
  )
  draftState(dataDirectory, code, copyCode(release, join(draft, NEW_CODE), leftOut, draft))
}

/** Drafts a change of the kept paths that leaves the code in place. */
export function draftPaths(dataDirectory: string, code: FixedCode): void {
  makeEmpty(join(dataDirectory, DRAFT))
  const dropsPath = readFixedCode(dataDirectory)?.paths.some(path => !code.paths.includes(path))
  draftState(dataDirectory, dropsPath ? { ...code, isPartial: true } : code, 0)
}

/**
 * The time of the state's file tells when the code has arrived, and a look takes all later files for written ones. Those stay
 * as long as the release does, so the time must stay too.
 *
 * @param newestMs the latest time of a file of the code. It is later if the host has unpacked the release again.
 */
function draftState(dataDirectory: string, code: FixedCode, newestMs: number): void {
  const file = join(dataDirectory, DRAFT, CODE_FILE)
  writeFileSync(file, JSON.stringify(code))
  if (readFixedCode(dataDirectory)?.release !== code.release) return
  const { atime, mtimeMs } = statSync(join(dataDirectory, KEPT_FOLDER, CODE_FILE))
  utimesSync(file, atime, new Date(Math.max(mtimeMs, Math.min(newestMs, Date.now()))))
}

function requireMovable(dataDirectory: string, path: string): void {
  if (isMovable(dataDirectory, path)) return
  const kept = locateKept(dataDirectory, path)
  throw new Error(`${kept} lies behind a link or a mount, so it cannot move. Set fixed-directory: false`)
}

export function changeCode(dataDirectory: string): void {
  renameSync(join(dataDirectory, DRAFT), join(dataDirectory, NEXT))
  flushPath(join(dataDirectory, KEPT_FOLDER))
  repair(dataDirectory)
}

/** Finishes a change that has begun, and moves into the directory what belongs there. */
export function repair(dataDirectory: string): void {
  const [kept, next] = [join(dataDirectory, KEPT_FOLDER), join(dataDirectory, NEXT)]
  const fixed = join(dataDirectory, FIXED_FOLDER)
  const coming = readFixedCode(dataDirectory, NEXT)
  if (look(fixed)?.isDirectory() === false) moveAside(fixed, join(dataDirectory, LEFT_FOLDER, FIXED_FOLDER))
  mkdirSync(fixed, { recursive: true, mode: 0o700 })
  if (coming !== undefined) {
    const replacesCode = look(locateCodeFiles(next)) !== undefined
    clear(dataDirectory, coming, replacesCode)
    flushPath(fixed)
    if (replacesCode) renameSync(locateCodeFiles(next), locateCodeFiles(kept))
    renameSync(join(next, CODE_FILE), join(kept, CODE_FILE))
    flushPath(kept)
  }
  if (look(join(next, NEW_CODE)) !== undefined) bring(join(next, NEW_CODE), fixed)
  for (const path of readFixedCode(dataDirectory)?.paths ?? []) moveIn(dataDirectory, path)
  for (const directory of [fixed, dataDirectory]) flushPath(directory)
  rmSync(next, { recursive: true, force: true })
}

/** Leaves only the paths that both versions keep. If the release stays, so do the other files that it has written. */
function clear(dataDirectory: string, coming: FixedCode, replacesCode: boolean): void {
  const [fixed, left] = [join(dataDirectory, FIXED_FOLDER), join(dataDirectory, LEFT_FOLDER)]
  const { release, paths = [] } = readFixedCode(dataDirectory) ?? {}
  for (const path of paths) if (!coming.paths.includes(path)) moveOut(dataDirectory, path)
  const staying = withJournals(
    fixed,
    coming.paths.filter(path => isInFixed(dataDirectory, path)),
  )
  const needed = withJournals(fixed, coming.paths)
  // The list of the code's files may be older than a kept path, and then names files that are data now.
  const isObsolete = (path: string): boolean =>
    !staying.some(one => liesIn(path, one)) && (replacesCode || needed.some(one => overlaps(path, one)))
  removeCode(fixed, new Map([...readCodeFiles(join(dataDirectory, KEPT_FOLDER))].filter(([path]) => isObsolete(path))))
  const visit = (parent: string): void => {
    makeWritable(join(fixed, parent))
    for (const name of readdirSync(join(fixed, parent))) {
      const [path, place] = [join(parent, name), join(fixed, parent, name)]
      if (staying.includes(path)) continue
      const isInTheWay = needed.some(one => liesIn(one, path))
      if (isInTheWay && !needed.includes(path) && look(place)?.isDirectory()) visit(path)
      else if (isInTheWay || release !== coming.release) moveAside(place, join(left, path))
    }
  }
  visit('')
}

/** Moves the code in, without replacing anything. */
function bring(from: string, to: string): void {
  const present = look(to)
  if (present === undefined) move(from, to)
  else if (present.isDirectory() && look(from)?.isDirectory())
    for (const name of readdirSync(from)) bring(join(from, name), join(to, name))
}

function moveIn(dataDirectory: string, path: string): void {
  if (isInFixed(dataDirectory, path)) return
  const [kept, place] = [locateKept(dataDirectory, path), locateInFixed(dataDirectory, path)]
  mkdirSync(dirname(place), { recursive: true })
  merge(kept, place, join(dataDirectory, REPLACED_FOLDER, path))
  // A tag may be using this link, so it comes at once.
  symlinkSync(locateInFixed('../..', path), kept)
  for (const path of [place, kept]) flushPath(dirname(path))
}

function moveOut(dataDirectory: string, path: string): void {
  const kept = locateKept(dataDirectory, path)
  if (isInFixed(dataDirectory, path)) rmSync(kept)
  if (hasPlainParents(join(dataDirectory, FIXED_FOLDER), path))
    merge(locateInFixed(dataDirectory, path), kept, join(dataDirectory, REPLACED_FOLDER, path))
  flushPath(dirname(kept))
}

/** Adds the files that SQLite has beside a database. A task may have them open while the code changes. */
function withJournals(root: string, paths: readonly string[]): readonly string[] {
  return paths.flatMap(path => ['', '-shm', ...endingsOf(join(root, path))].map(end => path + end))
}
