import { type WaiterCommand, wholeNumber } from './add-command.ts'

const TIMEOUT_S_MAX = 86_400

/** Adds `waiter run`. */
export function addRun(program: WaiterCommand): void {
  const run: WaiterCommand = program
    .add('run [words...]', "run a command with a token's code, secrets and data")
    .runs(async context => {
      const { runTask } = await import('./run/run-task.ts')
      // Commander drops the `--`, which alone tells a token from the first word of the command.
      const all = program.args
      const commandLength = all.includes('--') ? all.length - all.indexOf('--') - 1 : undefined
      return await runTask(context, run.args, commandLength, run.opts())
    })
    .usage('[options] [token] -- <command...>')
    .option('--beside', 'with single-instance: leave the instance running')
    .option('--detach', 'print its id and leave it running; see waiter tasks output')
    .option('--kube-context <name>', 'for a WaiterToken object: the context of kubectl')
    .option('--latest', 'use the latest version, even if another one gets the requests')
    .option('--timeout <seconds>', 'stop it after this time (default: 3600)', wholeNumber(1, TIMEOUT_S_MAX))
    .option('-T, --no-terminal', 'give it no terminal, even if you are at one')
}
