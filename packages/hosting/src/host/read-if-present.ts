import { readFileSync } from 'node:fs'

/**
 * Returns undefined only if the file does not exist. Any other error, such as too many open files, is thrown. It must
 * not, for example, make a directory in use look incomplete.
 */
export function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw cause
  }
}
