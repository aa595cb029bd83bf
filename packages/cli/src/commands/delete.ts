import { printable } from '@waiter/base'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { objectOf, textOf } from '../http/waiter-api.ts'
import { type Copy, choosePrimaries, choosePrimary, findCopies, isInUse, OR_ALL_CLUSTERS } from '../lookup/find.ts'
import { type AllClustersOptions, hasMissedCluster, tryEach } from './all-clusters.ts'
import { confirmEach, unlessLinked } from './confirm.ts'

export interface DeleteOptions extends FormatOptions, AllClustersOptions {
  /** `--force` is an alias of `--in-use`, or of `--all-clusters` if `--original` is given. */
  readonly force?: boolean
  readonly inUse?: boolean
  readonly orphan?: boolean
  readonly breakLinks?: boolean
}

/** `waiter delete TOKEN`: deletes a token, unless one of its services is in use or the token changes concurrently. */
export async function deleteToken(context: CommandContext, token: string, options: DeleteOptions): Promise<number> {
  const format = formatOf(options)
  const { io, isOriginal } = context
  const { found, reachable } = await findCopies(context, token)
  const copies = await chooseCopies(context, found, options)
  if (!(options.inUse || (options.force && !isOriginal)))
    await refuseIfInUse(isOriginal ? found : copies, token, options)
  const clusters = await tryEach(io, copies, async ({ api, stored }) => {
    const notices = await unlessLinked(io, options, breaksLinks =>
      api.deleteToken(token, stored.etag, { isOrphan: options.orphan === true, breaksLinks }),
    )
    if (format === 'text') io.out(`Successfully deleted ${token} in ${labelOf(api.cluster)}.`)
    for (const notice of notices) io.err(printable(notice))
    return api.cluster.name
  })
  const result = clusters.length > 0 ? 'deleted' : 'kept'
  if (format !== 'text') await print(io, { token, cluster: clusters[0], clusters, result }, format)
  return clusters.length < copies.length || hasMissedCluster(context, reachable, options) ? EXIT.failed : EXIT.ok
}

async function chooseCopies(
  { io, isOriginal }: CommandContext,
  copies: readonly Copy[],
  { force, allClusters }: DeleteOptions,
): Promise<readonly Copy[]> {
  if (copies.length === 1 || allClusters || (force && isOriginal)) return copies
  // If the token has opted out of syncing, the syncer will not propagate the deletion to the other clusters.
  const isOptedOut = copies.some(
    ({ stored }) => objectOf(stored.body, 'metadata')['waiter-token-sync-opt-out'] === 'true',
  )
  const asks = isOptedOut && !force && (isOriginal || io.isInteractive || (await choosePrimaries(copies)).length > 1)
  if (!asks) return [await choosePrimary(copies, OR_ALL_CLUSTERS)]
  const confirmed = await confirmEach(io, copies, ({ api, token }) => `Delete ${token} in ${labelOf(api.cluster)}?`)
  if (confirmed !== undefined) return confirmed
  throw cliError('notDone', `Nothing was deleted. Answer y or n, say where with --cluster NAME${OR_ALL_CLUSTERS}.`)
}

async function refuseIfInUse(copies: readonly Copy[], token: string, { orphan }: DeleteOptions): Promise<void> {
  const lines: string[] = []
  for (const { api } of copies)
    for (const service of (await api.listServicesOf(token)).filter(isInUse))
      lines.push(`  ${textOf(service, 'service-id')} (${textOf(service, 'status')}) in ${api.cluster.name}`)
  if (lines.length === 0) return
  // Waiter refuses to delete the token of an object, so stopping its services would not help.
  const { objectNameOf, referToObject } = await import('@waiter/services')
  const [object] = copies.flatMap(({ stored }) => objectNameOf(token, textOf(stored.body, 'owner')) ?? [])
  if (object !== undefined && !orphan) throw cliError('notDone', referToObject(object, 'delete'))
  const [many, them] = lines.length === 1 ? ['is one service', 'it'] : [`are ${lines.length} services`, 'them']
  throw cliError(
    'notDone',
    `There ${many} using token ${token}:\n${lines.join('\n')}\n` +
      `Nothing was deleted. Stop ${them} first (waiter kill), ` +
      'wait until idle, or use --in-use: requests that run are served, then the services stop.',
  )
}
