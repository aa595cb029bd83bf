import { join } from 'node:path'
import { KEPT_FOLDER } from '@waiter/services/data'
import { type ListedFile, listFilesExcept } from '../../../process/ended/list-files.ts'
import { CODE_FILE, listKeptInFixed, needsRepair } from './fixed-state.ts'
import { FIXED_FOLDER } from './kept-layout.ts'
import { lookBelow } from './look-below.ts'

/** Lists the files of a fixed directory that are not kept. It lists none if other code has come since an instance started. */
export async function listFixed(dataDirectory: string, startedAtMs: number): Promise<readonly ListedFile[]> {
  const files = await listFilesExcept(join(dataDirectory, FIXED_FOLDER), listKeptInFixed(dataDirectory))
  const broughtAtMs = lookBelow(dataDirectory, join(KEPT_FOLDER, CODE_FILE))?.ctimeMs ?? 0
  return broughtAtMs > startedAtMs || needsRepair(dataDirectory) ? [] : files
}
