import { lazy, orFolderToken, seconds, type WaiterCommand, wholeNumber } from './add-command.ts'

const INTERVAL_S = 2
const ENTRIES = 10
const ENTRIES_MAX = 100

/** Adds the commands that show and explain the state of services, and those that act on a token's versions. */
export function addStatusCommands(program: WaiterCommand): void {
  program
    .add('status [tokens...]', 'show what runs, and what needs attention')
    .runs(lazy(async () => (await import('./status/status.ts')).status))
    .alias('ps')
    .option('-a, --all', 'of all users')
    .option('-o, --owner <user>', 'of this user')
    .option('-w, --watch', 'keep it up to date until Ctrl-C')
    .option('--interval <seconds>', 'time between two updates', seconds(), INTERVAL_S)
    .withFormats()
  program
    .add('explain <token|service-id>', 'show scaling decisions, starts, stops and cold starts')
    .runs(lazy(async () => (await import('./status/explain.ts')).explain))
    .alias('describe')
    .option('-n, --entries <count>', 'entries of each list', wholeNumber(1, ENTRIES_MAX), ENTRIES)
    .withFormats()
  const addAction = (name: 'history' | 'retry' | 'restart' | 'unlock', meaning: string): WaiterCommand =>
    program
      .add(`${name} ${name === 'unlock' ? '<token>' : '[token]'}`, meaning)
      .runs(orFolderToken(lazy(async () => (await import('./status/versions.ts'))[name])))
  addAction('history', 'list the versions of a token, and what became of them').withFormats()
  program
    .add('rollback [token]', 'go back to the last good version, and print the keys that change')
    .runs(orFolderToken(lazy(async () => (await import('./commands/rollback.ts')).rollback)))
    .option('--to <version>', 'to this version or etag of waiter history')
    .withWait()
    .withAsMe()
    .withFormats()
  addAction('retry', 'try a withdrawn version again')
    .option('--release-step', 'stop the version, and run its release step again even if it has succeeded')
    .withWait()
    .withAsMe()
  addAction('restart', 'replace the instances of a token').withWait('wait until new instances have replaced all')
  addAction('unlock', 'confirm that the single instance of a token on an unreachable host has ended')
}
