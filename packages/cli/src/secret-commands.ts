import { lazy, orFolderToken, seconds, type WaiterCommand } from './add-command.ts'

/** Adds `waiter secrets`. */
export function addSecretCommands(program: WaiterCommand): void {
  const secrets = program.add('secrets', 'give a token variables that nobody can read back')
  const load = () => import('./secrets/secrets.ts')
  const addChange = (usage: string, meaning: string): WaiterCommand =>
    secrets
      .add(usage, meaning)
      .option('--no-wait', 'do not wait until new instances have replaced the old ones')
      .option('--wait-timeout <seconds>', 'wait with a limit other than 300', seconds())
  const create = ['--create', 'create the token if it does not exist, as before its first deployment'] as const
  // Further arguments are allowed so that the command can explain where the value goes, without repeating it.
  const set: WaiterCommand = addChange('set [token] [name]', 'set a secret to the value on standard input')
    .runs(async context => (await load()).setSecret(context, set.args, set.opts()))
    .option(...create)
    .usage('[options] [token] <name>')
    .allowExcessArguments()
  const unset: WaiterCommand = addChange('unset [token] [names...]', 'remove secrets')
    .runs(async context => (await load()).unsetSecrets(context, unset.args, unset.opts()))
    .usage('[options] [token] <names...>')
  secrets
    .add('list [token]', 'list the names of the secrets')
    .runs(orFolderToken(lazy(async () => (await load()).listSecrets)))
    .alias('ls')
    .withFormats()
  addChange('import [token] [file]', 'set all variables of a .env file, or of standard input')
    .runs(orFolderToken(lazy(async () => (await load()).importSecrets)))
    .option(...create)
}
