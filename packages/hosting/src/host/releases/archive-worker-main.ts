/**
 * A process that unpacks an archive into its working directory, or packs that directory. The archive is open as file
 * descriptor 3. The task is the first argument, and the outcome is written to stdout, both as JSON.
 *
 * It starts as Waiter's user, because the service's user may be unable to read Waiter's code. It becomes that user
 * before it touches any file, so neither an archive nor the links that a build leaves can reach what the user cannot.
 */
import { createReadStream, createWriteStream, lstatSync } from 'node:fs'
import { WaiterError } from '@waiter/base'
import { dropRights, type UserIdentity } from '@waiter/drivers/process-parts'
import { type ArchiveContent, type ArchiveLimits, listFiles, repackFiles, unpackArchive } from '@waiter/releases'
import { dependsOnPath } from './path-dependence.ts'

export type ArchiveTask = { readonly identity: UserIdentity | null; readonly limits: ArchiveLimits } & (
  | { readonly kind: 'unpack' }
  | { readonly kind: 'pack'; readonly extraFiles: Readonly<Record<string, string>>; readonly ifChangedSinceMs?: number }
)

export type ArchiveOutcome =
  | {
      readonly kind: 'done'
      readonly dependsOnPath: boolean
      readonly isSkipped?: true
      readonly content?: ArchiveContent
    }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string; readonly status?: number }

const ARCHIVE = { fd: 3 }
/** The descriptor of an earlier archive, from which packing copies. Without one it is `/dev/null`. */
const EARLIER = 4

async function run(task: ArchiveTask): Promise<ArchiveOutcome> {
  const { identity, limits } = task
  const directory = process.cwd()
  dropRights(identity)
  if (task.kind === 'unpack') {
    await unpackArchive(createReadStream('', ARCHIVE), '.', limits)
    return { kind: 'done', dependsOnPath: false }
  }
  const paths = listFiles('.', limits)
  const { ifChangedSinceMs: sinceMs } = task
  if (sinceMs !== undefined && ['.', ...paths].every(path => lstatSync(path).ctimeMs <= sinceMs))
    return { kind: 'done', dependsOnPath: false, isSkipped: true }
  const options = { directory: '.', paths, extraFiles: task.extraFiles, limits }
  const content = await repackFiles(options, createWriteStream('', ARCHIVE), EARLIER)
  return { kind: 'done', dependsOnPath: dependsOnPath(directory, paths), content }
}

function describeFailure(error: NodeJS.ErrnoException): ArchiveOutcome {
  const { code = '', message } = error
  return { kind: 'failed', code, message, ...(error instanceof WaiterError && { status: error.status }) }
}

process.stdout.write(JSON.stringify(await run(JSON.parse(process.argv[2] ?? '')).catch(describeFailure)))
