import type { Command } from 'commander'
import { type AddCommand, orFolderToken, seconds, wholeNumber, withAsMe, withFormats } from './add-command.ts'

const INTERVAL_S = 2
const ENTRIES = 10
const ENTRIES_MAX = 100

/** Adds the commands that show and explain the state of services, and those that act on a token's versions. */
export function addStatusCommands(add: AddCommand): void {
  withFormats(
    add('status [tokens...]', 'show what runs, and what needs attention', async (context, names, options) => {
      const { status } = await import('./status/status.ts')
      return await status(context, names, options)
    })
      .alias('ps')
      .option('-a, --all', 'of all users')
      .option('-o, --owner <user>', 'of this user')
      .option('-w, --watch', 'keep it up to date until Ctrl-C')
      .option('--interval <seconds>', 'time between two updates', seconds(), INTERVAL_S),
  )
  withFormats(
    add(
      'explain <token|service-id>',
      'show scaling decisions, starts, stops and cold starts',
      async (context, name, options) => {
        const { explain } = await import('./status/explain.ts')
        return await explain(context, name, options)
      },
    )
      .alias('describe')
      .option('-n, --entries <count>', 'entries of each list', wholeNumber(1, ENTRIES_MAX), ENTRIES),
  )
  const addAction = (name: 'history' | 'rollback' | 'retry' | 'restart' | 'unlock', meaning: string): Command =>
    add(
      `${name} ${name === 'unlock' ? '<token>' : '[token]'}`,
      meaning,
      orFolderToken(async (context, token, options) => {
        const run =
          name === 'rollback'
            ? (await import('./commands/rollback.ts')).rollback
            : (await import('./status/versions.ts'))[name]
        return await run(context, token, options)
      }),
    )
  withFormats(addAction('history', 'list the versions of a token, and what became of them'))
  const rollback = addAction('rollback', 'go back to the last good version, and print the keys that change')
  withFormats(withWait(rollback.option('--to <version>', 'to this version or etag of waiter history')))
  const retry = addAction('retry', 'try a withdrawn version again')
  withWait(retry.option('--release-step', 'stop the version, and run its release step again even if it has succeeded'))
  addWait(addAction('restart', 'replace the instances of a token'), 'wait until new instances have replaced all')
  addAction('unlock', 'confirm that the single instance of a token on an unreachable host has ended')
}

export function withWait(command: Command): Command {
  return withAsMe(addWait(command, 'start the version, and report whether it serves'))
}

function addWait(command: Command, meaning: string): Command {
  return command
    .option('--wait', meaning)
    .option('--wait-timeout <seconds>', 'the same, with a limit other than 300', seconds())
}
