import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { quote } from '../backend-command.ts'

/** One implementation of the hello-world backend. */
export interface FastKitchen {
  readonly name: string
  /** A shell command line that listens on `$PORT0`. */
  readonly command: string
  readonly isAvailable: boolean
}

/** Lists all implementations, fastest startup first. See README.md and `measure.ts` for the measurements. */
export function listFastKitchens(): readonly FastKitchen[] {
  const perl = firstExisting(['/usr/bin/perl', '/usr/local/bin/perl'])
  return [
    // The Perl script hard-codes Linux's socket constants.
    {
      name: 'perl',
      command: `exec ${perl} ${script('fast-kitchen.pl')} $PORT0`,
      isAvailable: perl !== undefined && process.platform === 'linux',
    },
    {
      name: 'node',
      command: `exec ${quote(process.execPath)} ${script('fast-kitchen.cjs')} $PORT0`,
      isAvailable: true,
    },
  ]
}

/**
 * Returns the command line of the hello-world backend that starts fastest on this machine, so that a cold start
 * measures mostly Waiter's own time. It listens on `$PORT0` on all interfaces, and keeps connections alive.
 */
export function fastKitchenCommand(): string {
  return (listFastKitchens().find(({ isAvailable }) => isAvailable) as FastKitchen).command
}

function firstExisting(paths: readonly string[]): string | undefined {
  return paths.find(path => existsSync(path))
}

function script(name: string): string {
  return quote(fileURLToPath(new URL(name, import.meta.url)))
}
