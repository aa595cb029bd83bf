import { PORT_MAX } from '@waiter/base'
import { Option } from 'commander'
import { collect, lazy, orFolderToken, seconds, type WaiterCommand, wholeNumber } from './add-command.ts'

export function addDeploy(program: WaiterCommand): void {
  const command = program
    .add('deploy [dir]', 'run a folder or an image, and print its URL')
    .runs(lazy(async () => (await import('./deploy/deploy.ts')).deploy))
    .addOption(
      new Option('--image <name>', 'run this container image instead of a folder').conflicts([
        'init',
        'dryRun',
        'detect',
        'rebuild',
      ]),
    )
    .option('--name <token>', 'the token (default: from waiter-app.yaml, else the folder or image)')
    .addOption(
      new Option('--tag <name>', 'try it under this tag, and leave the token as it is').conflicts([
        'init',
        'watchSecs',
      ]),
    )
    .option('--release-step', 'with --tag: also run its release step, such as a migration')
    .option('--port <port>', 'the port on which it listens, if that is not $PORT', wholeNumber(1, PORT_MAX))
    .option('--env <NAME=VALUE>', 'set a variable; may be repeated', collect)
    .option('--host <name>', 'a host name of the service; may be repeated', collect)
    .option('--public', 'let everybody use the service, without a login')
    .addOption(
      new Option('--init', 'only write the detected settings to waiter-app.yaml').conflicts([
        'dryRun',
        'port',
        'env',
        'host',
        'public',
        'rebuild',
      ]),
    )
    .option('--detect', 'let the folder replace PHP or JupyterLab, or become JupyterLab')
    .option('--rebuild', 'build again although nothing has changed')
    .option('-n, --dry-run', 'only print the settings and the files to upload')
  withLimits(command).withFormats()
}

export function addPromote(program: WaiterCommand): void {
  const command = program
    .add('promote <token> <tag>', 'give a tagged version all requests, without another build')
    .runs(orFolderToken(lazy(async () => (await import('./deploy/deploy.ts')).promote)))
  withLimits(command).withFormats()
}

function withLimits(command: WaiterCommand): WaiterCommand {
  return command
    .option('--wait-timeout <seconds>', 'how long the start may take, without a build (default: 300)', seconds())
    .option('--watch-secs <seconds>', 'how long to watch for a withdrawal (default: 5 with traffic)', seconds(0))
}
