import { setTimeout as delay } from 'node:timers/promises'
import { printable } from '@waiter/base'
import { askAll, type CommandContext, type FormatOptions, formatOf, onlyCluster, printAnswers } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import { renderTable } from '../output/table.ts'
import { ask, type DataDirectory } from '../status/status-api.ts'
import { requireYes } from './confirm.ts'

/** How often `waiter data remove` checks whether the host has finished. */
const POLL_MS = 100
const HEADINGS = ['Cluster', 'Token', 'Owner', 'State', 'Host', 'Path']

/** `waiter data list [TOKEN]` */
export async function listData(
  context: CommandContext,
  token: string | undefined,
  options: FormatOptions,
): Promise<number> {
  const format = formatOf(options)
  const { io } = context
  const { answers, hasFailed } = await askAll(context, api => ask(api, 'GET /data-directories', { token }))
  const rows = answers.flatMap(({ api, value }) =>
    value.map(one => [api.cluster.name, one.token, one.owner, one.state, describeHost(one), one.path]),
  )
  if (format !== 'text') await printAnswers(io, answers, format)
  else if (rows.length > 0) io.out(renderTable(HEADINGS, rows))
  else io.err('There is no data directory. A token with data-directory: true gets one at its first start.')
  for (const { token, refusal } of answers.flatMap(({ value }) => value))
    if (refusal) io.err(printable(`The data of ${token} cannot be removed. ${refusal.message}`))
  return hasFailed ? EXIT.failed : EXIT.ok
}

export interface RemoveOptions {
  readonly owner?: string
  readonly inUse?: boolean
  readonly yes?: boolean
  readonly timeout: number
}

/** `waiter data remove TOKEN`: deletes a directory, and waits until its host has done so. */
export async function removeData(context: CommandContext, token: string, options: RemoveOptions): Promise<number> {
  const { io } = context
  const api = onlyCluster(context)
  if (io.isInteractive && options.yes !== true)
    await requireYes(io, `Delete all data of ${token}? This cannot be undone.`, 'Nothing was removed.')
  const query = { token, owner: options.owner, 'in-use': options.inUse ? 'true' : undefined }
  const directory = await ask(api, 'DELETE /data-directories', query)
  const { host, path, state } = directory
  if (state === 'forgotten') {
    io.out(
      printable(
        `Removed the record of ${token}'s data. The host ${host} is not in the cluster, so delete ${path} there yourself.`,
      ),
    )
    return EXIT.ok
  }
  const pending = await waitUntilRemoved(api, directory, options.timeout)
  if (pending?.refusal !== undefined) {
    const { message, forgettable } = pending.refusal
    const command = `kubectl -n ${host.split('/').at(-1)} delete pvc ${path}`
    // The response to the DELETE has a refusal only if an earlier command began the removal.
    if (!forgettable || directory.refusal === undefined)
      throw cliError(
        'notDone',
        printable(
          `${message}. Waiter keeps trying until the token starts in another namespace. ` +
            'If the namespace is gone, repeat this command: Waiter then forgets a claim ' +
            `that it may not read, even if the data still exists. To delete the claim yourself: ${command}`,
        ),
      )
    await ask(api, 'DELETE /data-directories', { token, owner: pending.owner, forget: 'true' })
    io.err(printable(message))
    io.out(
      printable(
        `Removed the record of ${token}'s data. Waiter has no access to its namespace. If that still exists, delete the data yourself: ${command}`,
      ),
    )
    return EXIT.ok
  }
  if (pending !== undefined)
    throw cliError(
      'notDone',
      `${describeHost(directory)} has not deleted ${path} yet, and does so as soon as it can. If that host never comes ` +
        'back, remove it with waiter cluster leave --force, and repeat this command.',
    )
  io.out(printable(`Successfully removed the data of ${token}.`))
  return EXIT.ok
}

/** @returns the directory, if it is still there */
async function waitUntilRemoved(
  api: WaiterApi,
  { token, owner }: DataDirectory,
  timeoutSecs: number,
): Promise<DataDirectory | undefined> {
  const giveUpAtMs = performance.now() + timeoutSecs * 1_000
  for (;;) {
    const listed = await ask(api, 'GET /data-directories', { token })
    const pending = listed.find(one => one.owner === owner && one.state === 'removing')
    if (pending === undefined || pending.refusal?.forgettable) return pending
    if (performance.now() >= giveUpAtMs || pending['host-contact'] === 'given-up') return pending
    await delay(POLL_MS)
  }
}

export interface AssignOptions {
  readonly owner?: string
  readonly node?: string
  readonly runAsUser?: string
}

/** `waiter data assign TOKEN`: tells Waiter where a directory is, or whose it is. */
export async function assignData(context: CommandContext, token: string, options: AssignOptions): Promise<number> {
  const { owner, node, runAsUser } = options
  if (node === undefined && runAsUser === undefined)
    throw cliError('usage', 'give --node NODE, --run-as-user USER, or both')
  const query = { token, owner, node, 'run-as-user': runAsUser }
  const directory = await ask(onlyCluster(context), 'POST /data-directories', query)
  const place = `${directory.path} on ${describeHost(directory)}`
  context.io.out(printable(`${token} uses ${place}, as ${directory['run-as-user']}. No file was copied or changed.`))
  return EXIT.ok
}

/** Names a host by its first node, and says if it is unavailable. */
function describeHost({ host, nodes, 'host-contact': contact }: DataDirectory): string {
  const name = nodes[0] ?? host
  if (contact === 'left') return `${name} (not in the cluster)`
  return contact === 'lost' || contact === 'given-up' ? `${name} (unreachable)` : name
}
