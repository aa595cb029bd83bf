import type { Command } from 'commander'
import { type AddCommand, orFolderToken, seconds, withFormats } from './add-command.ts'
import { withExamples } from './help/format-help.ts'

/** Adds `waiter secrets`. @returns its subcommands */
export function addSecretCommands(program: Command, add: AddCommand): readonly Command[] {
  const secrets = program.command('secrets').description('give a token variables that nobody can read back')
  const load = () => import('./secrets/secrets.ts')
  const addChange = (...[usage, meaning, run]: Parameters<AddCommand>): Command =>
    add(usage, meaning, run, secrets)
      .option('--no-wait', 'do not wait until new instances have replaced the old ones')
      .option('--wait-timeout <seconds>', 'wait with a limit other than 300', seconds())
  const create = ['--create', 'create the token if it does not exist, as before its first deployment'] as const
  // Further arguments are allowed so that the command can explain where the value goes, without repeating it.
  const set: Command = addChange('set [token] [name]', 'set a secret to the value on standard input', async context =>
    (await load()).setSecret(context, set.args, set.opts()),
  )
    .option(...create)
    .usage('[options] [token] <name>')
    .allowExcessArguments()
  const unset: Command = addChange('unset [token] [names...]', 'remove secrets', async context =>
    (await load()).unsetSecrets(context, unset.args, unset.opts()),
  ).usage('[options] [token] <names...>')
  withFormats(
    add(
      'list [token]',
      'list the names of the secrets',
      orFolderToken(async (context, token, options) => (await load()).listSecrets(context, token, options)),
      secrets,
    ).alias('ls'),
  )
  addChange(
    'import [token] [file]',
    'set all variables of a .env file, or of standard input',
    orFolderToken(async (context, token, file, options) =>
      (await load()).importSecrets(context, { token, file }, options),
    ),
  ).option(...create)
  withExamples(
    secrets,
    ['secrets set shop API_KEY', 'ask for the value, without showing it'],
    ['secrets set shop TLS_KEY < key.pem', 'take the value from a file'],
    ['secrets import shop .env', 'set all variables of a file at once'],
    ['secrets import shop .env --create', 'do so before the first deployment'],
    ['secrets unset shop API_KEY', 'remove a secret'],
  )
  return secrets.commands
}
