import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { attempt, type Logger } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'

/** This file of the data directory lists the keys of the guards that applied at the last start, one in each line. */
const NAME = 'settled'

/** Without the file, Waiter only asks again. */
export function readSettled(directory: string): readonly string[] {
  const text = attempt(() => readFileSync(join(directory, NAME), 'utf8')) ?? ''
  return text.split('\n').filter(Boolean)
}

/** Waiter must also start on a full disk, so a failure is only logged. */
export function recordSettled(directory: string, keys: readonly string[], log: Logger): void {
  if (readSettled(directory).join() === keys.join()) return
  try {
    replaceFile(join(directory, NAME), keys.map(key => `${key}\n`).join(''), { mode: 0o600, isDurable: true })
  } catch (error) {
    log.warn({ err: error }, 'could not record which defaults apply; the next start may ask for them')
  }
}
