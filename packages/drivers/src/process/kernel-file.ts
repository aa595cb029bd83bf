import { readFileSync } from 'node:fs'
import { attempt } from '@waiter/base'

/** Reads a file of `/proc` or of a cgroup. Returns an empty string on failure, as when the process has exited. */
export function readKernelFile(path: string): string {
  return attempt(() => readFileSync(path, 'latin1')) ?? ''
}
