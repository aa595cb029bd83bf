import { setTimeout as delay } from 'node:timers/promises'
import { liesIn } from '@waiter/services/data'
import type { CommandContext } from '../context.ts'
import type { JsonObject } from '../documents/json-document.ts'
import { withoutSystemKeys } from '../documents/system-keys.ts'
import { cliError } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import { chooseTarget } from '../lookup/find.ts'
import { computeChanges, renderChange } from '../output/changes.ts'
import { printable } from '../output/printable.ts'
import { ask } from '../status/status-api.ts'
import { progressOf, startVersion, waitIfWanted } from '../status/wait.ts'

const RECHECK = { everyMs: 200, timesMax: 100 }

export interface KeepOptions {
  readonly from?: readonly string[]
}

/** `waiter data keep TOKEN PATH...`: adds paths to `keep`, and starts the token, which makes the first copy. */
export async function keepPaths(
  context: CommandContext,
  token: string,
  given: readonly string[],
  { from }: KeepOptions,
): Promise<number> {
  const { io } = context
  const { api, stored } = await chooseTarget(context, token)
  if (stored === undefined) throw cliError('notFound', printable(`there is no token ${token}`))
  const before = withoutSystemKeys(stored.body as JsonObject)
  const kept = Array.isArray(before['keep']) ? before['keep'].map(String) : []
  const added = given.map(path => path.replace(/^\.\//, '')).filter(path => !kept.some(one => liesIn(path, one)))
  if (kept.length + added.length === 0)
    throw cliError('usage', 'name the paths to keep, such as HOME or uploads. waiter status suggests some')
  const tell = progressOf(io, token)
  // The look also tells the leader which host has the files.
  await ask(api, 'POST /temporary-files', { token, from: from?.join(',') })
  let { etag } = stored
  if (added.length > 0) {
    const needed = { 'run-as-user': await api.whoAmI(), 'single-instance': true }
    const body = { ...needed, ...before, keep: [...kept, ...added], 'data-directory': true }
    etag = (await api.writeToken(token, body, stored.etag)).etag
    tell(`Updated the token in ${api.cluster.name}.`)
    for (const change of computeChanges(before, body)) io.err(`  ${renderChange(change)}`)
    tell('The data directory is on one host and is not replicated. Back it up yourself.')
    if ([before['deploy-keys']].flat().includes('keep'))
      tell('Add the paths to keep in waiter-app.yaml too, or the next deployment removes them.')
  }
  if (from !== undefined) await awaitNextTry(api, token)
  return await waitIfWanted(io, { api, token, etag }, { wait: true })
}

/** A token that has waited for the choice counts as failed until its host has tried again, and has made the copy. */
async function awaitNextTry(api: WaiterApi, token: string): Promise<void> {
  for (let times = 0; times < RECHECK.timesMax; times++) {
    if ((await startVersion(api, token)).state !== 'failed') return
    await delay(RECHECK.everyMs)
  }
}
