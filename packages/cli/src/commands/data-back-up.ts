import { countOf, formatBytes, printable } from '@waiter/base'
import { backUpFiles } from '@waiter/server/backup'
import type { CommandContext } from '../context.ts'
import { EXIT } from '../errors.ts'

/** `waiter data back-up`: needs no cluster. It exits with 1 if the backup is incomplete. */
export async function backUpData(
  { io }: CommandContext,
  source: string,
  target: string,
  { earlier }: { readonly earlier?: string },
): Promise<number> {
  const { files, newBytes, problems } = await backUpFiles({ source, target, earlier })
  io.out(printable(`Saved ${countOf(files, 'file')} in ${target}, of which ${formatBytes(newBytes)} are new.`))
  for (const problem of problems) io.err(printable(problem))
  return problems.length === 0 ? EXIT.ok : EXIT.failed
}
