import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** With a user id behind it, the compile cache of backends. Instances may run as another user than the test. */
export const CACHE_PREFIX: string = join(tmpdir(), 'waiter-backend-cache-')
/** For `node --require`: writes the compile cache soon after the start. */
export const FLUSH_CACHE: string = fileURLToPath(new URL('flush-compile-cache.cjs', import.meta.url))

/** A Bash command line that runs a TypeScript file with a compile cache, so that its types are stripped only once. */
export function backendCommand(file: string): string {
  const environment = `env NODE_COMPILE_CACHE=${quote(CACHE_PREFIX)}$UID`
  return `exec ${environment} ${quote(process.execPath)} -r ${quote(FLUSH_CACHE)} ${quote(file)}`
}

/** One word for the shell. */
export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}
