import type { Command } from 'commander'
import { type AddCommand, withFormats } from './add-command.ts'
import { withExamples } from './help/format-help.ts'

/** Adds `waiter registry`. @returns its subcommands */
export function addRegistryCommands(program: Command, add: AddCommand): readonly Command[] {
  const registry = program.command('registry').description('store logins for private image registries')
  const load = () => import('./registry/logins.ts')
  const addOne = (...[usage, meaning, run]: Parameters<AddCommand>): Command =>
    add(usage, meaning, run, registry).option('--owner <user>', 'act for another user (administrators only)')
  // Further arguments are allowed so that the command can explain where the password goes, without repeating it.
  const login: Command = addOne(
    'login <registry> <username>',
    'store a login, with the password on standard input',
    async (context, host, username, options) =>
      (await load()).logIn(context, { registry: host, username, hasMoreArguments: login.args.length > 2 }, options),
  ).allowExcessArguments()
  addOne('logout <registry>', 'remove a login', async (context, host, options) =>
    (await load()).logOut(context, host, options),
  )
  withFormats(
    addOne('list', 'list the logins, without passwords', async (context, options) =>
      (await load()).listLogins(context, options),
    ).alias('ls'),
  )
  withExamples(
    registry,
    ['registry login ghcr.io alice', 'ask for the password, without showing it'],
    ['registry login docker.io alice < token.txt', 'take the password from a file'],
    ['registry logout ghcr.io', 'remove the login'],
  )
  return registry.commands
}
