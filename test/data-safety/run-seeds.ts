import { execFile } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { groupOf } from './plan.ts'

export interface SeedResult {
  readonly seed: number
  readonly faults: readonly string[]
  /** Each step, with its commands and their output. */
  readonly transcript: readonly string[]
  readonly counts: Readonly<Record<string, number>>
}

export interface RunOptions {
  readonly checkout?: string | undefined
  /** How many groups run at once. */
  readonly jobs: number
  readonly report?: (results: readonly SeedResult[], directory: string) => void
}

/** Runs each group in namespaces of its own. The directory of a group with a fault stays, because it has Waiter's log. */
export async function runSeeds(seeds: readonly number[], options: RunOptions): Promise<readonly SeedResult[]> {
  const { checkout = join(import.meta.dirname, '../..'), jobs, report } = options
  const { findProgram } = await import(join(checkout, 'scripts/lib/programs.mjs'))
  const main = [process.execPath, join(import.meta.dirname, 'host-main.ts'), checkout, findProgram('cli')]
  const groups = Map.groupBy(seeds, groupOf).values()
  const all: SeedResult[] = []
  const work = async (): Promise<void> => {
    for (const group of groups) {
      const directory = mkdtempSync(join(tmpdir(), 'waiter-data-'))
      chmodSync(directory, 0o755)
      const env = {
        PATH: `${process.env.PATH}:/usr/sbin`,
        HOME: directory,
        NODE_COMPILE_CACHE: join(directory, 'cache'),
      }
      const args = ['--net', '--pid', '--kill-child', '--mount-proc', ...main, directory, ...group.map(String)]
      const { stdout } = await promisify(execFile)('unshare', args, { env, maxBuffer: 2 ** 26 })
      const results: readonly SeedResult[] = JSON.parse(stdout)
      all.push(...results)
      report?.(results, directory)
      if (results.every(({ faults }) => faults.length === 0)) rmSync(directory, { recursive: true })
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  return all
}
