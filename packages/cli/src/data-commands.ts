import { collect, lazy, seconds, type WaiterCommand } from './add-command.ts'

/** The default time that `waiter data remove` waits for the host. */
const REMOVE_S = 60
const OWNER = ['--owner <user>', 'the owner of the directory, if the token name has had several'] as const

const load = () => import('./commands/data.ts')

/** Adds `waiter disk` and `waiter data`. */
export function addDataCommands(program: WaiterCommand): void {
  program
    .add('disk', 'show what takes the disk space of each host, and free it')
    .runs(lazy(async () => (await import('./commands/disk.ts')).showDisks))
    .option('--free', 'first remove unused releases, images and caches, and files of ended instances; no data')
    .withFormats()
  const data = program.add('data', 'list, remove and move the data directories of tokens')
  data
    .add('list [token]', 'list data directories, including those of deleted tokens')
    .runs(lazy(async () => (await load()).listData))
    .withFormats()
  data
    .add('keep <token> [paths...]', 'keep HOME or other paths in the data directory, with the files written so far')
    .runs(lazy(async () => (await import('./commands/data-keep.ts')).keepPaths))
    .option(
      '--from <copy>',
      'which of several copies to keep: its name, newest, none or release; may be repeated',
      collect,
    )
  data
    .add('recover <token> [id]', 'list the files that were left behind or set aside, or bring some back')
    .runs(lazy(async () => (await import('./commands/data-recover.ts')).recoverFiles))
    .option('--path <path>', 'only this file or directory; may be repeated', collect)
    .option('--to <file>', 'download the files as a tar archive, and change nothing')
    .option('-y, --yes', 'do not ask for confirmation on a terminal')
    .withFormats()
  data
    .add('remove <token>', 'delete a data directory with its content')
    .runs(lazy(async () => (await load()).removeData))
    .option(...OWNER)
    .option('--in-use', 'also if the token uses it: its instances stop, and the next one starts empty')
    .option('-y, --yes', 'do not ask for confirmation on a terminal')
    .option('--timeout <seconds>', 'how long to wait until the host has deleted it', seconds(0), REMOVE_S)
  data
    .add('discard <token>', 'delete the files of ended instances, even those that could still be kept')
    .runs(lazy(async () => (await import('./commands/disk.ts')).discardFiles))
    .option('-y, --yes', 'do not ask for confirmation on a terminal')
  data
    .add('assign <token>', 'record that you have copied a directory to another host, or changed its user')
    .runs(lazy(async () => (await load()).assignData))
    .option(...OWNER)
    .option('--node <node>', 'a node of the host that has the directory now')
    .option('--run-as-user <user>', 'the user whose services get the directory from now on')
  data
    .add('take-over <name>', 'give a token the directory of an earlier token of its name')
    .runs(lazy(async () => (await import('./commands/data-take-over.ts')).takeOverData))
    .option(...OWNER)
  data
    .add('back-up <data-dir> <directory>', "on a host, copy the files of all applications from Waiter's data directory")
    .runs(lazy(async () => (await import('./commands/data-back-up.ts')).backUpData))
    .option('--earlier <directory>', 'an earlier backup, with which this one shares the unchanged files')
}
