import { countOf, printable, printableLine } from '@waiter/base'
import { SECRETS_WAIT } from '@waiter/documents'
import { type GitCommit, shortCommitId } from '@waiter/services'
import type { HistoryEntry, VersionAddress } from '@waiter/status'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { objectOf, type WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { findToken } from '../lookup/find.ts'
import { nameAddress } from '../output/address.ts'
import { renderTable } from '../output/table.ts'
import { ask } from './status-api.ts'
import { clip, renderTime, widthOf, wrap } from './text.ts'
import { isJobAwaited, poll, progressOf, type WaitOptions, waitIfWanted, wantsWait } from './wait.ts'

/**
 * The CLI stops waiting for a service after this many polls find it idle. A failing service is idle only briefly, while
 * it restarts, so one that stays idle was scaled to zero.
 */
const IDLE_POLLS_MAX = 5
/** An old instance without sessions is gone after this many polls. */
const DRAIN_POLLS_MAX = 5
/** `waiter history` shows so much of an etag, which is enough to distinguish a token's versions. */
export const ETAG_CHARS = 8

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
  // Writes that differ only in metadata are one version, whose address is shown once.
  const isNewest = (index: number): boolean =>
    versions.findIndex(({ address }) => address?.id === versions[index]?.address?.id) === index
  const explained = versions.flatMap(({ state, reason, commit, address }, index) => [
    lines[index],
    // A pipe gets neither commit nor address, because scripts read this table.
    ...(commit === undefined || io.columns === undefined ? [] : [clip(`  ${describeCommit(commit)}`, widthOf(io))]),
    ...(reason === null ? [] : wrap('  ! ', reason, widthOf(io))),
    ...(address && io.columns !== undefined && isNewest(index) ? describeAddress(address, state, widthOf(io)) : []),
  ])
  return [head, ...explained].join('\n')
}

function describeAddress(address: VersionAddress, state: HistoryEntry['state'], width: number): readonly string[] {
  const { id, tags, open, refusal } = address
  const named = tags.length === 0 ? '' : `; ${tags.length === 1 ? 'tag' : 'tags'} ${tags.join(', ')}`
  if (refusal === null) return [printableLine(`  ${nameAddress(address)} (${open ? 'open' : 'closed'}${named})`)]
  // The reason of a withdrawal is shown already.
  return wrap('  ', `id ${id} (does not run${named})${state === 'withdrawn' ? '' : `: ${refusal}`}`, width)
}

function describeCommit({ id, subject, modified }: GitCommit): string {
  return printable(`commit ${shortCommitId(id)}${modified ? ' (modified)' : ''} ${subject}`)
}

/** `waiter retry`: deploys a token version again that Waiter has withdrawn (taken out of service) because it failed. */
export async function retry(
  context: CommandContext,
  token: string,
  options: WaitOptions & { readonly releaseStep?: boolean },
): Promise<number> {
  const { api } = await findToken(context, token)
  const step = options.releaseStep ? { 'release-step': 'true' } : {}
  const { etag, version } = await ask(api, 'POST /token-retry', { token, 'unknown-step': 'true', ...step })
  context.io.out(printable(`Successfully wrote version ${version} of ${token} again.`))
  return await waitIfWanted(context.io, { api, token, etag }, options)
}

/** `waiter unlock`: lets a `single-instance` token start although the host of its last instance is unreachable. */
export async function unlock(context: CommandContext, token: string): Promise<number> {
  const { api } = await findToken(context, token)
  const { hosts } = await ask(api, 'POST /token-unlock', { token })
  context.io.out(
    printable(`Successfully unlocked ${token}, which waited for ${hosts.join(', ')}. It may start on another host.`),
  )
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
  return wantsWait(options) ? await waitForReplacement(io, { api, token, serviceIds, oldIds }, options) : EXIT.ok
}

/** The instances of a token that are being replaced. */
interface Replacement {
  readonly api: WaiterApi
  readonly token: string
  readonly oldIds: readonly string[]
  /** The services in which the new instances start. Default: those of the old instances. */
  readonly serviceIds?: readonly string[]
  /** True if the wait may end while old instances still serve their sessions. */
  readonly mayLeaveSessions?: boolean
}

/**
 * Decides whether to wait for the sessions on old instances. Returns undefined for a token without `affinity`. To a
 * script, exit code 0 means that the old values are gone, unless the token says otherwise.
 */
async function chooseSessionRule(
  io: Io,
  { api, token, mayLeaveSessions }: Replacement,
): Promise<'leave' | 'wait' | undefined> {
  if (!mayLeaveSessions) return undefined
  const body = (await api.readToken(token).catch(() => undefined))?.body
  if (body?.['affinity'] === undefined) return undefined
  const isMarked = objectOf(body, 'metadata')[SECRETS_WAIT.name] === SECRETS_WAIT.value
  return isMarked || io.columns !== undefined ? 'leave' : 'wait'
}

function isDraining(old: readonly { readonly state: string }[], healthy: number): boolean {
  return healthy > 0 && old.length > 0 && old.every(({ state }) => state === 'stopping')
}

/** Waits until new instances have replaced the old ones. @throws WaiterError if they fail, or after the time-out */
export async function waitForReplacement(io: Io, replacement: Replacement, options: WaitOptions): Promise<number> {
  const { api, token, oldIds, serviceIds } = replacement
  const isReplacing = (serviceId: string): boolean =>
    serviceIds?.includes(serviceId) ?? oldIds.some(id => id.startsWith(`${serviceId}.`))
  const tell = progressOf(io, token)
  const sessionRule = await chooseSessionRule(io, replacement)
  let idlePolls = 0
  let drainPolls = 0
  let knownFailures: ReadonlySet<unknown> | undefined
  const explain = () => ask(api, 'GET /explain', { name: token })
  const explanations = poll(explain, tell, options, ({ deployment }) => isJobAwaited(deployment, options))
  for await (const { status, instances, events } of explanations) {
    const old = instances.filter(instance => oldIds.includes(instance['instance-id']))
    const left = old.length
    idlePolls = status.state === 'idle' ? idlePolls + 1 : 0
    // The count also has the instances of tags.
    const isServed = status['serving-version'] !== null
    if (left === 0 && (isServed || idlePolls > IDLE_POLLS_MAX)) {
      const result = idlePolls > 0 ? 'has become idle' : `runs on ${countOf(status.instances, 'new instance')}`
      io.out(printable(`${token} ${result}.`))
      return EXIT.ok
    }
    const healthy = instances.filter(({ state }) => state === 'healthy').length
    drainPolls = isDraining(old, healthy) ? drainPolls + 1 : 0
    if (sessionRule === 'wait' && drainPolls === DRAIN_POLLS_MAX)
      io.err(
        `${token}: Waiting for the sessions on old instances to end, because those have the old values. To wait only ` +
          `for new instances in future: waiter update ${token} --metadata.${SECRETS_WAIT.name} ${SECRETS_WAIT.value}`,
      )
    if (sessionRule === 'leave' && drainPolls > DRAIN_POLLS_MAX) {
      io.out(printable(`${token} runs on ${countOf(healthy, 'new instance')}.`))
      tell(
        `Existing sessions stay on ${countOf(left, 'old instance')}, with the old values, until they have been idle ` +
          `for session-idle-secs. To end them now: waiter kill ${token}`,
      )
      return EXIT.ok
    }
    const failures = events.filter(event => event.kind === 'instance-failed' && isReplacing(event['service-id']))
    knownFailures ??= new Set(failures.map(event => event['instance-id']))
    const [, second] = failures.filter(event => !knownFailures?.has(event['instance-id']))
    if (second !== undefined || (status.state === 'failing' && status['serving-version'] === null))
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
