import { Option } from 'commander'
import { type AddCommand, seconds, withFormats } from './add-command.ts'
import { withExamples } from './help/format-help.ts'

export function addDeploy(add: AddCommand): void {
  const command = add(
    'deploy [dir]',
    'upload, build and run a folder, and print its URL',
    async (context, dir, options) => {
      const { deploy } = await import('./deploy/deploy.ts')
      return await deploy(context, dir ?? '.', options)
    },
  )
    .option('--name <token>', "the token (default: from waiter-app.yaml, else the folder's name)")
    .addOption(new Option('--init', 'only write the detected settings to waiter-app.yaml').conflicts('dryRun'))
    .option('-n, --dry-run', 'only print the settings and the files to upload')
    .option('--wait-timeout <seconds>', 'how long the start may take after the build (default: 300)', seconds())
    .option('--watch-secs <seconds>', 'how long to watch for a withdrawal (default: 5 with traffic)', seconds(0))
  withFormats(command)
  withExamples(
    command,
    ['deploy', 'deploy this folder under its own name'],
    ['deploy ./web --name shop', 'deploy the folder web as the token shop'],
    ['deploy --init', 'write the detected settings to a file that you can edit'],
  )
}
