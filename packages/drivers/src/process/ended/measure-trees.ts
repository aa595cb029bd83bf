import { execFile } from 'node:child_process'
import { KIB } from '@waiter/base'

const PATHS_PER_CALL = 200
const MEASURE_MS_MAX = 600_000
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024

/**
 * Measures the space that directories take. `du` follows no link, stays on one file system, and keeps a million files
 * away from this process. A path that has vanished, or that takes too long, is missing in the result.
 */
export async function measureTrees(paths: readonly string[], signal?: AbortSignal): Promise<Map<string, number>> {
  const sizes = new Map<string, number>()
  for (let at = 0; at < paths.length && !signal?.aborted; at += PATHS_PER_CALL) {
    const output = await runDu(paths.slice(at, at + PATHS_PER_CALL), signal)
    for (const [, kib, path] of output.matchAll(/^(\d+)\t(.+)$/gm)) sizes.set(path!, Number(kib) * KIB)
  }
  return sizes
}

/** The exit code says nothing, because it is 1 as soon as an application removes a file meanwhile. */
function runDu(paths: readonly string[], signal: AbortSignal | undefined): Promise<string> {
  const options = { env: { PATH: process.env['PATH'] }, timeout: MEASURE_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX, signal }
  return new Promise(resolve => execFile('du', ['-skx', '--', ...paths], options, (_, stdout) => resolve(stdout)))
}
