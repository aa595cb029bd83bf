import { execFile } from 'node:child_process'
import { lstatSync, opendirSync } from 'node:fs'
import { lstat } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { LOG_COPIES_KEPT } from '../rotate-output.ts'
import { OUTPUT_NAMES } from '../spawn/spawn-shell.ts'
import { measureTrees } from './measure-trees.ts'

const BLOCK_BYTES = 512
/** The output files of an instance, with their rotated copies. */
export const OUTPUT_FILES: readonly string[] = OUTPUT_NAMES.flatMap(name => [
  name,
  ...Array.from({ length: LOG_COPIES_KEPT }, (_, index) => `${name}.${index + 1}`),
])
const FIND = `find . -xdev -mindepth 1 ${OUTPUT_FILES.map(name => `! -path ./${name}`).join(' ')}`
/** Root needs no second attempt. Other users cannot empty a read-only directory, such as Go's module cache. */
const CLEAR = `[ -L "$1" ] && exit
cd -- "$1" || exit
${FIND} -delete || { [ "$(id -u)" != 0 ] && ${FIND} -type d ! -perm -700 -exec chmod u+rwx {} \\; && ${FIND} -delete; }`

/** Whether the directory of an instance has anything but its output. It reads few entries, which is cheapest without threads. */
export function hasOtherFiles(sandbox: string): boolean {
  if (!lstatSync(sandbox).isDirectory()) return false
  using directory = opendirSync(sandbox)
  for (let entry = directory.readSync(); entry !== null; entry = directory.readSync())
    if (!OUTPUT_FILES.includes(entry.name)) return true
  return false
}

/** Measures those files. Returns undefined if that is impossible. */
export async function measureOtherFiles(sandbox: string): Promise<number | undefined> {
  const bytes = (await measureTrees([sandbox])).get(sandbox)
  const output = await Promise.all(OUTPUT_FILES.map(name => lstat(join(sandbox, name)).catch(() => undefined)))
  return bytes && Math.max(0, bytes - output.reduce((sum, stats) => sum + (stats?.blocks ?? 0) * BLOCK_BYTES, 0))
}

/**
 * Removes those files. `find` follows no link, not even one that is swapped in meanwhile, and enters no other file
 * system. An application under Waiter's own account may have replaced the directory itself with a link to its data.
 */
export async function removeOtherFiles(sandbox: string): Promise<void> {
  await promisify(execFile)('/bin/sh', ['-c', CLEAR, 'sh', sandbox], { env: { PATH: process.env['PATH'] } })
}
