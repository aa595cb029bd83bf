import { Argument, type Command, Option } from 'commander'
import { lazy, type WaiterCommand } from './add-command.ts'
import { SCRIPTS, type Shell } from './completion/scripts.ts'
import type { Io } from './io.ts'
import { VERSION } from './version.ts'

/** Adds the commands that connect the user's files and browser with a Waiter. */
export function addClientCommands(program: WaiterCommand): void {
  program
    .add('login [url]', 'store the URL of a Waiter, and your key from a prompt or standard input')
    .runs(lazy(async () => (await import('./commands/login.ts')).login))
    .option('--allow-plain', 'send the key to another machine over http://, on a network that you trust')
  program
    .add('logout [url]', 'remove a stored URL and its key')
    .runs(lazy(async () => (await import('./commands/login.ts')).logout))
  program
    .add('open [token] [path]', 'open a service in the browser; by default the one deployed from this folder')
    .runs(lazy(async () => (await import('./commands/open.ts')).open))
    .option('-p, --print', 'only print the URL')
  program
    .add('export <tokens...>', 'print tokens as a file for apply, with the values of env')
    .runs(lazy(async () => (await import('./commands/export.ts')).exportTokens))
    .addOption(new Option('--json', 'print JSON').conflicts('yaml'))
    .option('--yaml', 'print YAML (the default)')
}

/** Adds the commands that describe this program. They work without a configuration. */
export function addSelfCommands(program: Command, io: Io): void {
  program
    .command('completion')
    .description('print a script that completes commands, flags and token names')
    .addArgument(new Argument('[shell]', 'default: the shell in $SHELL').choices(Object.keys(SCRIPTS)))
    .addOption(new Option('--complete', 'answer a completion script').hideHelp())
    .action(async (given: Shell | undefined, options: { readonly complete?: boolean }, command: Command) => {
      if (options.complete === true) return await (await import('./completion/complete.ts')).complete(program, io)
      const shell = given ?? io.environment['SHELL']?.split('/').at(-1) ?? ''
      if (!Object.hasOwn(SCRIPTS, shell)) command.error('error: name your shell: bash, zsh or fish')
      io.out(SCRIPTS[shell as Shell])
    })
  program
    .command('version')
    .description('print the version of this command')
    .action(() => io.out(VERSION))
}
