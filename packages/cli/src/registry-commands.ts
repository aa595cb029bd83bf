import { lazy, type WaiterCommand } from './add-command.ts'

/** Adds `waiter registry`. */
export function addRegistryCommands(program: WaiterCommand): void {
  const registry = program.add('registry', 'store logins for private image registries')
  const load = () => import('./registry/logins.ts')
  const add = (usage: string, meaning: string): WaiterCommand =>
    registry.add(usage, meaning).option('--owner <user>', 'act for another user (administrators only)')
  // Further arguments are allowed so that the command can explain where the password goes, without repeating it.
  const login: WaiterCommand = add('login <registry> <username>', 'store a login, with the password on standard input')
    .runs(async (context, host, username, options) =>
      (await load()).logIn(context, { registry: host, username, hasMoreArguments: login.args.length > 2 }, options),
    )
    .allowExcessArguments()
  add('logout <registry>', 'remove a login').runs(lazy(async () => (await load()).logOut))
  add('list', 'list the logins, without passwords')
    .runs(lazy(async () => (await load()).listLogins))
    .alias('ls')
    .withFormats()
}
