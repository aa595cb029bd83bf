import { printable, quoteWord } from '@waiter/base'
import { type JsonObject, withoutSystemKeys } from '@waiter/documents'
import { liesIn } from '@waiter/services/data'
import { type CommandContext, onlyCluster } from '../context.ts'
import { keepOf, withFoundPaths } from '../deploy/keys/kept-paths.ts'
import { cliError } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import { readMemberReleases } from '../lookup/known-defaults.ts'
import { computeChanges, renderChange } from '../output/changes.ts'
import { ask } from '../status/status-api.ts'
import { waitIfWanted } from '../status/wait.ts'

/** `waiter data take-over NAME`: gives a token a former directory, and the keys with which its files were kept. */
export async function takeOverData(
  context: CommandContext,
  name: string,
  { owner }: { readonly owner?: string },
): Promise<number> {
  const { io } = context
  const api = onlyCluster(context)
  const [token = name] = name.split(':')
  const stored = await api.readToken(token)
  if (stored === undefined) throw cliError('notFound', printable(`there is no token ${token}. Deploy it first`))
  const taken = await ask(api, 'POST /data-directories/take-over', { token: name, owner })
  io.out(printable(`The data directory of ${token} is now ${taken.path}.`))
  if (taken.replaced !== undefined)
    io.out(printable(`Its previous directory stays. To delete that: waiter data remove ${quoteWord(taken.replaced)}`))
  const before = withoutSystemKeys(stored.body as JsonObject)
  const missing = taken.keep.filter(path => !keepOf(before)?.some(one => liesIn(path, one)))
  try {
    const isSingle = taken['single-instance']
    const body =
      missing.length > 0 || isSingle ? withFoundPaths(before, missing, isSingle, await readCluster(api)) : before
    const { etag } = await api.writeToken(token, body, stored.etag)
    for (const change of computeChanges(before, body)) io.err(`  ${renderChange(change)}`)
    return await waitIfWanted(io, { api, token, etag }, { wait: true })
  } catch (error) {
    io.err(
      printable(`To use the files there, run: waiter data keep ${[token, ...taken.keep].map(quoteWord).join(' ')}`),
    )
    throw error
  }
}

async function readCluster(api: WaiterApi) {
  return { members: await readMemberReleases(api), settings: await api.readSettings() }
}
