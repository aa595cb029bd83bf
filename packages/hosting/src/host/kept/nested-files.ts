/**
 * Moves files between kept paths of which one lies in the other. It runs as the service's user, while no instance runs.
 * Each move is written down first, so that whichever version starts after a crash finishes it.
 */
import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { flushPath } from '@waiter/base/node'
import { beginsAsDirectory, KEPT_FOLDER, overlaps } from '@waiter/services/data'
import { changeCode, draftPaths } from './fixed-files.ts'
import { CODE_FILE, readFixedCode } from './fixed-state.ts'
import { DRAFT, isForwarded, locateKept, REPLACED_FOLDER } from './kept-layout.ts'
import { findNestedMove, hasUnfinishedMove, leadsToHolder, MOVE_FILE, type NestedMove } from './nested-state.ts'
import { hasPlainParents, look, makeWritable, merge, saveJson } from './trees.ts'

const MOVES_MAX = 1_000
const REFUSALS: readonly unknown[] = ['EACCES', 'EPERM', 'EXDEV', 'EBUSY']

/** Gives each path the files that were kept under a wider or a narrower one. */
export function regroup(dataDirectory: string, paths: readonly string[]): void {
  for (let count = 0; count < MOVES_MAX; count++) {
    if (hasUnfinishedMove(dataDirectory)) finishMove(dataDirectory)
    const move = findNestedMove(dataDirectory, paths)
    if (move === undefined) return
    beginMove(dataDirectory, move)
  }
  throw new Error(`${join(dataDirectory, KEPT_FOLDER)} keeps changing. End the process that writes there`)
}

function beginMove(dataDirectory: string, move: NestedMove): void {
  const { inner, outer } = move
  leaveFixedDirectory(dataDirectory, outer)
  const place = locateInOuter(move)
  const isOwnersLink = look(join(dataDirectory, place))?.isSymbolicLink() && !leadsToHolder(dataDirectory, place, inner)
  if (isOwnersLink || !hasPlainParents(dataDirectory, place))
    throw new Error(`${inner} lies behind a file or a symbolic link in ${outer}. Write the earlier path in keep again`)
  saveJson(join(dataDirectory, MOVE_FILE), move)
}

/** Takes the files back to `.kept`. The same start then brings the paths that it keeps into the fixed directory. */
function leaveFixedDirectory(dataDirectory: string, outer: string): void {
  const code = readFixedCode(dataDirectory)
  if (!code?.paths.some(path => overlaps(path, outer))) return
  const paths = code.paths.filter(path => !overlaps(path, outer))
  draftPaths(dataDirectory, { ...code, earlierVersion: code.version, paths })
  for (const path of [join(DRAFT, CODE_FILE), DRAFT]) flushPath(join(dataDirectory, path))
  changeCode(dataDirectory)
}

/** A move that the system refuses is undone, so that the earlier version can start again. */
function finishMove(dataDirectory: string): void {
  const move: NestedMove = JSON.parse(readFileSync(join(dataDirectory, MOVE_FILE), 'utf8'))
  try {
    moveFiles(dataDirectory, move)
  } catch (error) {
    if (!REFUSALS.includes((error as NodeJS.ErrnoException).code)) throw error
    const back: NestedMove = { ...move, direction: move.direction === 'in' ? 'out' : 'in' }
    saveJson(join(dataDirectory, MOVE_FILE), back)
    moveFiles(dataDirectory, back)
    throw error
  }
}

function moveFiles(dataDirectory: string, move: NestedMove): void {
  const file = join(dataDirectory, MOVE_FILE)
  const { inner, direction } = move
  const [own, inOuter] = [locateKept(dataDirectory, inner), join(dataDirectory, locateInOuter(move))]
  const [from, to] = direction === 'in' ? [own, inOuter] : [inOuter, own]
  const isLink = (place: string): boolean =>
    place === own ? isForwarded(dataDirectory, inner) : leadsToHolder(dataDirectory, locateInOuter(move), inner)
  if (!isLink(from)) {
    for (const place of [from, to]) {
      mkdirSync(dirname(place), { recursive: true })
      makeWritable(dirname(place))
    }
    if (isLink(to)) rmSync(to)
    merge(from, to, join(dataDirectory, REPLACED_FOLDER, inner))
    if (to === own && look(own) === undefined && beginsAsDirectory(inner)) mkdirSync(own)
    flushPath(dirname(to))
    // Links in releases, and paths that the application has stored, still lead to the old place.
    symlinkSync(relative(dirname(from), to), from)
  }
  flushPath(dirname(from))
  rmSync(file)
  flushPath(dirname(file))
}

function locateInOuter({ inner, outer }: NestedMove): string {
  return join(locateKept('', outer), relative(outer, inner))
}
