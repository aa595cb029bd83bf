import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { Io } from './io.ts'
import type { SetupOptions } from './setup/setup.ts'

async function up(args: readonly string[]): Promise<void> {
  const { launch } = await import('@waiter/server/launch')
  await launch(args, { command: 'waiter up' })
}

async function supervise(args: readonly string[]): Promise<void> {
  await (await import('@waiter/server/reload')).supervise(args)
}

/** The commands that stay for as long as Waiter runs. The server parses their options. */
export const RESIDENT_COMMANDS: ReadonlyMap<string, (args: readonly string[]) => Promise<void>> = new Map([
  ['up', up],
  ['supervise', supervise],
])

/** Adds the commands that run Waiter on this machine. They do not use the API. */
export function addServerCommands(program: Command, io: Io): void {
  addStart(program, 'up', 'start Waiter on this machine, in the foreground').action(up)
  addStart(program, 'supervise', 'the same as up, and waiter reload works').action(supervise)
  program
    .command('reload')
    .description('switch a supervised Waiter to this release and read its configuration again; requests go on')
    .option('--data-dir <dir>', 'its data directory', '.waiter')
    .action(async ({ dataDir }: { dataDir: string }) => {
      const { requestReload } = await import('@waiter/server/reload')
      await requestReload(resolve(io.workingDirectory, dataDir))
      io.out('Waiter is reloaded.')
    })
  program
    .command('setup')
    .description('install or upgrade Waiter as a service of systemd; without --yes it only prints its plan')
    .option('-y, --yes', 'carry out the plan')
    .option('--accounts', "on a new server, run Waiter as root, and each service under its user's account")
    .option('--acme <domains>', "get certificates for these domains from Let's Encrypt, and agree to its terms")
    .option('--containers [socket]', 'run images on Docker or Podman; access to their socket gives Waiter root')
    .option('--undo', 'remove the service and its programs; data, configuration and backups stay')
    .option('--root <dir>', 'work below this directory, for example in an image, and start nothing', '/')
    .action(async (options: SetupOptions) => {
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
