import { readFileSync } from 'node:fs'

/** Reads a file of `/proc` or of a cgroup. Returns an empty string on failure, as when the process has exited. */
export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
