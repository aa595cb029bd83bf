// The file systems of Windows, and some others, store no run bits, and Git checks a link out there as a small file.

import { lstatSync, readFileSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { openFile } from '@waiter/base/node'
import { type ArchivePath, type LostModes, toArchivePath } from '@waiter/releases'
import { askGit, type Computer, type FileSystemLacks } from './ask-git.ts'

const GIT_PROGRAM = '100755'
const GIT_LINK = '120000'
const RUN_BITS = 0o111
/** How a script and a compiled program for Linux begin. */
const PROGRAM_STARTS = ['#!', '\x7fELF']
const START_BYTES = 4
const TARGET_BYTES_MAX = 4_096

/** Finds the run bits and links that the chosen paths of a folder would have on Linux. */
export function findLostModes(
  folder: string,
  paths: readonly ArchivePath[],
  lacks: FileSystemLacks,
  computer: Computer,
): LostModes {
  const lost = { programs: new Set<ArchivePath>(), links: new Map<ArchivePath, ArchivePath>() }
  const { system } = computer
  if (system.hasFileModes && !lacks.runBits && !lacks.links) return lost
  const files = paths
    .map(path => ({ path, stats: lstatSync(join(folder, path)) }))
    .filter(({ stats }) => stats.isFile())
  const modes = readIndexModes(folder, computer)
  // Many users set `core.fileMode` to false on a file system that has run bits. So only a lost bit proves their lack.
  const hasLostBit =
    files.every(({ stats }) => !(stats.mode & RUN_BITS)) &&
    files.some(({ path }) => modes.get(path.normalize()) === GIT_PROGRAM)
  const lacksRunBits = !system.hasFileModes || (lacks.runBits && hasLostBit)
  for (const { path, stats } of files) {
    const file = join(folder, path)
    const mayBeLink = lacks.links && modes.get(path.normalize()) === GIT_LINK && stats.size <= TARGET_BYTES_MAX
    // The user may have replaced the link with a copy.
    const target = mayBeLink ? /^[^\0\n]+$/.exec(readFileSync(file, 'utf8'))?.[0] : undefined
    if (target !== undefined) lost.links.set(path, toArchivePath(target, system))
    else if (lacksRunBits && (modes.get(path.normalize()) === GIT_PROGRAM || beginsLikeProgram(file)))
      lost.programs.add(path)
  }
  return lost
}

/** An item of the index is `MODE HASH STAGE`, a tab, and the path. */
function readIndexModes(folder: string, computer: Computer): ReadonlyMap<string, string> {
  const items = askGit(folder, computer, ['ls-files', '-z', '--stage', '--recurse-submodules'])
  return new Map(items.map(item => [item.slice(item.indexOf('\t') + 1).normalize(), item.slice(0, item.indexOf(' '))]))
}

function beginsLikeProgram(file: string): boolean {
  using opened = openFile(file)
  const bytes = Buffer.alloc(START_BYTES)
  const start = bytes.toString('latin1', 0, readSync(opened.fd, bytes))
  return PROGRAM_STARTS.some(one => start.startsWith(one))
}
