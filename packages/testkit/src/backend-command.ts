import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/**
 * The path prefix of the backends' compile cache. A user id is appended, as instances may run as another user than the
 * test.
 */
export const CACHE_PREFIX: string = join(tmpdir(), 'waiter-backend-cache-')
/** A module for `node --require` that writes the compile cache soon after startup. */
export const FLUSH_CACHE: string = fileURLToPath(new URL('flush-compile-cache.cjs', import.meta.url))

/** A Bash command line that runs a TypeScript file with a compile cache, so that its types are stripped only once. */
export function backendCommand(file: string): string {
  const environment = `env NODE_COMPILE_CACHE=${quote(CACHE_PREFIX)}$UID`
  return `exec ${environment} ${quote(process.execPath)} -r ${quote(FLUSH_CACHE)} ${quote(file)}`
}

/** Quotes a string as a single shell word. */
export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}
