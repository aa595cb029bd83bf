import { readFileSync } from 'node:fs'
import type { Behaviour } from '@waiter/testkit/scheduler-contract'

/** One line without comments and needless spaces: a `cmd` may have 1,200 characters. */
const PROGRAM = readFileSync(new URL('backend.pl', import.meta.url), 'utf8')
  .replaceAll(/^#.*|\n */gm, '')
  .replaceAll(/(?<=,) | (?==)|(?<==) /g, '')

/** The command that runs `backend.pl` with these variables. It needs no file, so it also runs in a container. */
export function backendCommand(variables: Readonly<Record<string, string>> = {}): string {
  const assignments = Object.entries(variables).map(([name, value]) => `export ${name}=${value};`)
  return `${assignments.join('')}exec perl -e '${PROGRAM}'`
}

/** The commands of the scheduler contract on a real cluster. */
export const CONTRACT_COMMANDS: Readonly<Record<Behaviour, string>> = {
  healthy: backendCommand(),
  fails: 'exit 3',
  silent: 'exec sleep 1000',
  stubborn: backendCommand({ IGNORE_SIGTERM: '1' }),
  hiccups: backendCommand({ STATUSES: '200,503,200' }),
  sickens: backendCommand({ STATUSES: '200,503' }),
  pageless: backendCommand({ STATUSES: '404' }),
}
