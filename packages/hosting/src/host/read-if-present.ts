import { readFileSync } from 'node:fs'
import { tolerate } from '@waiter/base'

/**
 * Returns undefined only if the file does not exist. Any other error, such as too many open files, is thrown. It must
 * not, for example, make a directory in use look incomplete.
 */
export function readIfPresent(path: string): string | undefined {
  return tolerate(['ENOENT'], () => readFileSync(path, 'utf8'))
}
