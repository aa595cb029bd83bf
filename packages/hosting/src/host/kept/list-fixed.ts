import { join } from 'node:path'
import { type ListedFile, type ListOptions, searchFiles } from '@waiter/drivers/process-parts'
import { KEPT_FOLDER } from '@waiter/services/data'
import { locateCodeFiles } from './code-files.ts'
import { CODE_FILE, listKeptInFixed, needsRepair } from './fixed-state.ts'
import { FIXED_FOLDER } from './kept-layout.ts'
import { lookBelow, readJsonBelow } from './look-below.ts'

/** This holds the names of about 150,000 files of code. With a longer list, only the times of files count. */
const LIST_BYTES_MAX = 16 * 1024 * 1024

interface FileBesideCode extends ListedFile {
  readonly isNewerThanCode: boolean
}

export function compareWithCode(files: readonly ListedFile[], codeArrivedAtMs: number): readonly FileBesideCode[] {
  return files.map(file => ({
    ...file,
    isNewerThanCode: Math.min(file.changedAtMs, file.modifiedAtMs) > codeArrivedAtMs,
  }))
}

/**
 * Lists the files of a fixed directory that are not kept. It lists none if other code has come since an instance started.
 *
 * @param inRelease the files that the release directory has too. They spare most looks the long list of the code.
 */
export async function listFixed(
  dataDirectory: string,
  startedAtMs: number,
  options: ListOptions,
  inRelease: ReadonlySet<string> = new Set(),
): Promise<readonly FileBesideCode[]> {
  const files = await searchFiles(join(dataDirectory, FIXED_FOLDER), {
    ...options,
    leftOut: listKeptInFixed(dataDirectory),
  })
  const brought = lookBelow(dataDirectory, join(KEPT_FOLDER, CODE_FILE))
  if ((brought?.ctimeMs ?? 0) > startedAtMs || needsRepair(dataDirectory)) return []
  const compared = compareWithCode(files, brought?.mtimeMs ?? Number.POSITIVE_INFINITY)
  // A file from an archive has an old time, like the code. But the code's list lacks it.
  const isInDoubt = (file: FileBesideCode): boolean => !file.isNewerThanCode && !inRelease.has(file.path)
  const code = compared.some(isInDoubt) && readJsonBelow(dataDirectory, locateCodeFiles(KEPT_FOLDER), LIST_BYTES_MAX)
  if (!(code instanceof Object)) return compared
  return compared.map(file =>
    isInDoubt(file) && !Object.hasOwn(code, file.path) ? { ...file, isNewerThanCode: true } : file,
  )
}
