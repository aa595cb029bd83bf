import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { WaiterError } from '@waiter/base'

/**
 * The highest term in which a leader has commanded this host's scheduler. 0: none. A group that is founded again,
 * because its logs are gone, must begin above it: the scheduler ignores leaders of older terms.
 *
 * @throws WaiterError WTR_DATA_DIR when the file is damaged
 */
export function highestTermOf(schedulerDirectory: string): number {
  const file = join(schedulerDirectory, 'fence.json')
  if (!existsSync(file)) return 0
  const term = /^\{"term":(\d{1,15})\}$/.exec(readFileSync(file, 'utf8'))?.[1]
  if (term !== undefined) return Number(term)
  throw new WaiterError(`${file} is damaged: write {"term":N} into it, with an N greater than any term in the logs`, {
    code: 'WTR_DATA_DIR',
  })
}
