import { formatBytes, printable } from '@waiter/base'
import { type DiskReport, type DiskUser, nameDiskUser } from '@waiter/services/data'
import { type CommandContext, type FormatOptions, formatOf, onlyCluster, print } from '../context.ts'
import { EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { renderTable } from '../output/table.ts'
import { ask, type HostProblem } from '../status/status-api.ts'
import { requireYes } from './confirm.ts'

const ROWS_MAX = 15
const FREE = 'waiter disk --free'

/** `waiter disk`: shows what takes the space on each host, after freeing what is unused if `--free` is given. */
export async function showDisks(context: CommandContext, options: FormatOptions & { free?: boolean }): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const answer = await ask(onlyCluster(context), options.free ? 'POST /cluster/disks' : 'GET /cluster/disks', {})
  if (format !== 'text') await print(io, answer, format)
  else if (answer.disks.length > 0)
    io.out(answer.disks.map(disk => renderDisk(disk, options.free === true)).join('\n\n'))
  return reportProblems(io, answer.problems)
}

/** `waiter data discard TOKEN` */
export async function discardFiles(
  context: CommandContext,
  token: string,
  options: { yes?: boolean },
): Promise<number> {
  const { io } = context
  const api = onlyCluster(context)
  if (io.isInteractive && options.yes !== true)
    await requireYes(
      io,
      `Delete the files that ended instances of ${token} have written? This cannot be undone.`,
      'Nothing was removed.',
    )
  const { instances, problems } = await ask(api, 'DELETE /temporary-files', { token })
  const some = instances === 1 ? '1 ended instance' : `${instances} ended instances`
  io.out(printable(instances === 0 ? `No ended instance of ${token} has files.` : `Deleted the files of ${some}.`))
  return reportProblems(io, problems)
}

export function reportProblems(io: Io, problems: readonly HostProblem[]): number {
  for (const { node, message } of problems) io.err(printable(`waiter: ${node}: ${message}`))
  return problems.length === 0 ? EXIT.ok : EXIT.failed
}

function renderDisk(disk: DiskReport, isFreed: boolean): string {
  const sizes = `${formatBytes(disk['free-bytes'])} of ${formatBytes(disk['size-bytes'])} are free`
  const state = { space: ' The disk is full.', inodes: ' The disk has almost no inodes left.', none: '' }
  const rows = disk.users.slice(0, ROWS_MAX).map(user => {
    const advice = adviseOn(user)
    return [formatBytes(user.bytes), nameDiskUser(user), isFreed && advice === FREE ? '' : advice]
  })
  const title = printable(`${disk.node}: ${sizes} for ${disk.path}.${state[disk.lacks ?? 'none']}`)
  return `${title}\n${renderTable(['Size', 'Used by', 'To free it'], rows)}`
}

/** Names no command that deletes data, so that nobody runs one by copying it in a hurry. */
function adviseOn({ kind, name }: DiskUser): string {
  if (kind === 'data-directory' || kind === 'temporary-files') return 'ask its owner: it is data'
  if (kind === 'running-instances') return 'ask its owner: it may be data'
  const isFreeable = ['releases', 'archives', 'build-caches'].includes(kind) || (kind === 'ended-instances' && name)
  return isFreeable ? FREE : ''
}
