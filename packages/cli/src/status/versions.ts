import { countOf } from '@waiter/base'
import type { HistoryEntry } from '@waiter/services/status'
import { findToken } from '../commands/find.ts'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { printable } from '../output/printable.ts'
import { renderTable } from '../output/table.ts'
import { ask } from './status-api.ts'
import { renderTime, widthOf, wrap } from './text.ts'
import { poll, progressOf, type WaitOptions, waitIfWanted, wantsWait } from './wait.ts'

/** The length of a displayed etag, which is enough to distinguish a token's versions. */
const ETAG_CHARS = 8
/**
 * The CLI stops waiting for a service after this many polls find it idle. A failing service is idle only briefly, while
 * it restarts, so one that stays idle was scaled to zero.
 */
const IDLE_POLLS_MAX = 5

/** `waiter history`: lists a token's versions. */
export async function history(context: CommandContext, token: string, options: FormatOptions): Promise<number> {
  const format = formatOf(options)
  const { api } = await findToken(context, token)
  const versions = await ask(api, 'GET /token-versions', { token })
  if (format === 'text') context.io.out(renderHistory(context.io, versions))
  else await print(context.io, { token, cluster: api.cluster.name, versions }, format)
  return EXIT.ok
}

function renderHistory(io: Io, versions: readonly HistoryEntry[]): string {
  const rows = versions.map(({ version, state, time, user, etag, changes }) => [
    version ?? '-',
    state,
    time === null ? '-' : renderTime(time, Date.now()),
    user ?? '-',
    etag.slice(0, ETAG_CHARS),
    changes.join(', '),
  ])
  const [head, ...lines] = renderTable(['VERSION', 'STATE', 'WRITTEN', 'BY', 'ETAG', 'CHANGED'], rows).split('\n')
  const explained = versions.flatMap(({ reason }, index) => [
    lines[index],
    ...(reason === null ? [] : wrap('  ! ', reason, widthOf(io))),
  ])
  return [head, ...explained].join('\n')
}

/** `waiter rollback`: restores an earlier version of a token. */
export async function rollback(
  context: CommandContext,
  token: string,
  options: WaitOptions & { readonly to?: string },
): Promise<number> {
  const { api } = await findToken(context, token)
  const { etag, version } = await ask(api, 'POST /token-rollback', { token, to: options.to })
  context.io.out(printable(`Successfully rolled ${token} back to version ${version ?? '-'}.`))
  return await waitIfWanted(context.io, { api, token, etag }, options)
}

/** `waiter retry`: deploys a token version again that Waiter has withdrawn (taken out of service) because it failed. */
export async function retry(context: CommandContext, token: string, options: WaitOptions): Promise<number> {
  const { api } = await findToken(context, token)
  const { etag, version } = await ask(api, 'POST /token-retry', { token })
  context.io.out(printable(`Successfully wrote version ${version} of ${token} again.`))
  return await waitIfWanted(context.io, { api, token, etag }, options)
}

/** `waiter unlock`: lets a `single-instance` token start although the host of its last instance is unreachable. */
export async function unlock(context: CommandContext, token: string): Promise<number> {
  const { api } = await findToken(context, token)
  const { hosts } = await ask(api, 'POST /token-unlock', { token })
  context.io.out(printable(`Successfully unlocked ${token}, which waited for ${hosts.join(', ')}. It may start on another host.`))
  return EXIT.ok
}

/** `waiter restart`: replaces the instances that serve a token. */
export async function restart(context: CommandContext, token: string, options: WaitOptions): Promise<number> {
  const { io } = context
  const { api } = await findToken(context, token)
  const { 'service-ids': serviceIds, 'instance-ids': oldIds } = await ask(api, 'POST /token-restart', { token })
  if (serviceIds.length === 0) {
    io.out(printable(`${token} is idle. The next request starts a new instance.`))
    return EXIT.ok
  }
  io.out(printable(`Successfully began to restart ${token}.`))
  if (!wantsWait(options)) return EXIT.ok
  const tell = progressOf(io, token)
  let idlePolls = 0
  let knownFailures: ReadonlySet<unknown> | undefined
  for await (const { status, instances, events } of poll(
    () => ask(api, 'GET /explain', { name: token }),
    tell,
    options,
  )) {
    const left = instances.filter(instance => oldIds.includes(instance['instance-id'])).length
    idlePolls = status.state === 'idle' ? idlePolls + 1 : 0
    if (left === 0 && (status.instances > 0 || idlePolls > IDLE_POLLS_MAX)) {
      const result = idlePolls > 0 ? 'has become idle' : `runs on ${countOf(status.instances, 'new instance')}`
      io.out(printable(`${token} ${result}.`))
      return EXIT.ok
    }
    const failures = events.filter(
      event => event.kind === 'instance-failed' && serviceIds.includes(event['service-id']),
    )
    knownFailures ??= new Set(failures.map(event => event['instance-id']))
    const [, second] = failures.filter(event => !knownFailures?.has(event['instance-id']))
    if (second !== undefined || (status.state === 'failing' && status.instances === 0))
      throw cliError(
        'notDone',
        `New instances of ${token} fail. ${second?.cause ?? status.reason} Old instances left: ${left}.`,
      )
    tell(left === 0 ? 'Waiting for a healthy instance.' : `${countOf(left, 'old instance')} left.`)
  }
  throw cliError(
    'notDone',
    `The restart of ${token} did not end before the time-out (--wait-timeout). See: waiter explain ${token}`,
  )
}
