import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { WaiterError } from '@waiter/base'

/**
 * Returns the highest term that this host's scheduler has seen, or 0. A group that is recreated after losing its logs
 * must start above it, because the scheduler rejects leaders of older terms.
 *
 * @throws WaiterError WTR_DATA_DIR when the file is damaged
 */
export function highestTermOf(schedulerDirectory: string): number {
  const file = fenceFileOf(schedulerDirectory)
  if (!existsSync(file)) return 0
  const term = /^\{"term":(\d{1,15})\}$/.exec(readFileSync(file, 'utf8'))?.[1]
  if (term !== undefined) return Number(term)
  throw new WaiterError(`${file} is damaged: write {"term":N} into it, with an N greater than any term in the logs`, {
    code: 'WTR_DATA_DIR',
  })
}

/** Resets the scheduler's highest term, so that it accepts the leaders of another group, whose terms may be lower. */
export function forgetHighestTerm(schedulerDirectory: string): void {
  rmSync(fenceFileOf(schedulerDirectory), { force: true })
}

function fenceFileOf(schedulerDirectory: string): string {
  return join(schedulerDirectory, 'fence.json')
}
