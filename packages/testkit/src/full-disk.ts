import { type SpawnSyncReturns, spawnSync } from 'node:child_process'

/** The file size at which writes are cut short under {@link runOnFullDisk}. */
export const FREE_BYTES = 4096

/**
 * Runs a JavaScript module in a process whose files cannot grow beyond {@link FREE_BYTES}, as on a nearly full disk.
 *
 * @param stdout a file descriptor; by default the output is returned
 */
export function runOnFullDisk(source: string, stdout: number | 'pipe' = 'pipe'): SpawnSyncReturns<string> {
  const limited = `ulimit -f ${FREE_BYTES / 1024}; exec "$0" --input-type=module`
  return spawnSync('bash', ['--norc', '-c', limited, process.execPath], {
    input: source,
    stdio: ['pipe', stdout, 'pipe'],
    encoding: 'utf8',
    // Pass only PATH, so that the process cannot write truncated files to the compile cache that other tests share.
    env: { PATH: process.env['PATH'] },
    timeout: 60_000,
  })
}
