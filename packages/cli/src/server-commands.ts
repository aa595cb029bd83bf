import { resolve } from 'node:path'
import type { Command } from 'commander'
import { cliError } from './errors.ts'
import type { Io } from './io.ts'
import type { SetupOptions } from './setup/setup.ts'

/** Refuses a command that runs Waiter itself, before it loads code that this system cannot run. */
export function requireHost({ system }: Pick<Io, 'system'>, command: string): void {
  if (!system.canHost)
    throw cliError(
      'notDone',
      `waiter ${command} needs Linux, so on ${system.name} use a Waiter on a Linux machine with: waiter login URL`,
    )
}

async function up(io: Io, args: readonly string[]): Promise<void> {
  requireHost(io, 'up')
  const { launch } = await import('@waiter/server/launch')
  await launch(args, { command: 'waiter up' })
}

async function supervise(io: Io, args: readonly string[]): Promise<void> {
  requireHost(io, 'supervise')
  await (await import('@waiter/server/reload')).supervise(args)
}

/** The commands that stay for as long as Waiter runs. The server parses their options. */
export const RESIDENT_COMMANDS: ReadonlyMap<string, (io: Io, args: readonly string[]) => Promise<void>> = new Map([
  ['up', up],
  ['supervise', supervise],
])

/** Adds the commands that run Waiter on this machine. They do not use the API. */
export function addServerCommands(program: Command, io: Io): void {
  addStart(program, 'up', 'start Waiter on this machine, in the foreground').action(args => up(io, args))
  addStart(program, 'supervise', 'the same as up, and waiter reload works').action(args => supervise(io, args))
  program
    .command('reload')
    .description('switch a supervised Waiter to this release and read its configuration again; requests go on')
    .option('--data-dir <dir>', 'its data directory (default: the one of waiter up)')
    .action(async ({ dataDir }: { dataDir?: string }) => {
      requireHost(io, 'reload')
      const { requestReload } = await import('@waiter/server/reload')
      const { findDefaultDataDirectory } = await import('@waiter/base/node')
      await requestReload(resolve(io.workingDirectory, dataDir ?? findDefaultDataDirectory(io.workingDirectory)))
      io.out('Waiter is reloaded.')
    })
  program
    .command('setup')
    .description('install or upgrade Waiter as a service of systemd; without --yes it only prints its plan')
    .option('-y, --yes', 'carry out the plan')
    .option('--accounts', "on a new server, run services under the machine's accounts instead of creating accounts")
    .option('--acme <domains>', "get certificates for these domains from Let's Encrypt, and agree to its terms")
    .option('--containers [socket]', 'run images on Docker or Podman')
    .option('--undo', 'remove the service and its programs; data, configuration and backups stay')
    .option('--root <dir>', 'work below this directory, for example in an image, and start nothing', '/')
    .action(async (options: SetupOptions) => {
      requireHost(io, 'setup')
      const { setUp } = await import('./setup/setup.ts')
      await setUp(io, options)
    })
}

/** Adds a command that passes all its options to the server, whose own parser documents them. */
function addStart(program: Command, name: string, description: string): Command {
  return program
    .command(name)
    .description(description)
    .usage(`[options]   (waiter ${name} --help lists them)`)
    .argument('[options...]')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
}
