// Runs on the machine's own Node (20 or newer): plain JavaScript, no dependencies.
import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { NODE_FLAGS } from './foreground.mjs'
import { cachingEnvironment, pinnedNode, ROOT } from './install.mjs'

/** It takes a few seconds. Waiter also starts without it. */
const FILL_MS_MAX = 60_000

/**
 * Creates the compile cache if there is none. Otherwise all processes of a first start would strip the types of the same
 * files, and keep the TypeScript parser in memory.
 */
export function fillCompileCache() {
  const env = cachingEnvironment()
  try {
    const isNew = mkdirSync(env.NODE_COMPILE_CACHE, { recursive: true }) !== undefined
    if (!isNew) return
  } catch {
    return // A read-only checkout runs without a cache.
  }
  const program = join(ROOT, 'packages/server/src/process/fill-cache-main.ts')
  spawnSync(pinnedNode(), [...NODE_FLAGS, program], { env, stdio: 'ignore', timeout: FILL_MS_MAX })
}
