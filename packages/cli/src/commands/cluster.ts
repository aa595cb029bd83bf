import { printable } from '@waiter/base'
import { askAll, type CommandContext, type FormatOptions, formatOf, onlyCluster, printAnswers } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { type Json, listOf, numberOf, textOf } from '../http/waiter-api.ts'
import { renderTable } from '../output/table.ts'

/** `waiter cluster members`: lists the control nodes, which store tokens and elect the leader. */
export async function showMembers(context: CommandContext, options: FormatOptions): Promise<number> {
  const format = formatOf(options)
  const { answers, hasFailed } = await askAll(context, api => api.readMembers())
  if (format !== 'text') await printAnswers(context.io, answers, format)
  else {
    const rows = answers.flatMap(({ api, value }) => toRows(value).map(row => [api.cluster.name, ...row]))
    context.io.out(renderTable(HEADINGS, rows, { columns: context.io.columns, spare: SPARE_HEADINGS }))
    for (const { api, value } of answers)
      if (textOf(value, 'leader') === '')
        context.io.err(`waiter: nobody leads in ${labelOf(api.cluster)}: tokens cannot be changed, nothing is scaled`)
  }
  const isLed = answers.every(({ value }) => textOf(value, 'leader') !== '')
  return isLed && !hasFailed ? EXIT.ok : EXIT.failed
}

/**
 * `waiter cluster transfer-leader NODE`: transfers leadership to another control node, for example before the leader's
 * host is shut down.
 */
export async function transferLeader(context: CommandContext, node: string): Promise<number> {
  const api = onlyCluster(context)
  const leader = textOf(await api.transferLeader(node), 'leader')
  context.io.out(printable(`${leader} leads in ${labelOf(api.cluster)}.`))
  return EXIT.ok
}

/**
 * `waiter cluster drain NODE`: makes the node's routers finish their in-flight requests and stay out of load balancer
 * rotation until they exit. `waiter cluster undrain NODE`: puts the node back into service.
 */
export async function changeDraining(
  context: CommandContext,
  kind: 'drain' | 'undrain',
  node: string,
): Promise<number> {
  const result = await onlyCluster(context).changeDraining(kind, node)
  context.io.out(printable(result))
  return EXIT.ok
}

/** How often `waiter cluster leave` checks whether the node has left the cluster. */
const LOOK_MS = 200

/** `waiter cluster leave NODE`: removes a control node, and waits until it is no longer a member. */
export async function leaveCluster(
  context: CommandContext,
  node: string,
  { force = false, timeout }: { readonly force?: boolean; readonly timeout: number },
): Promise<number> {
  const api = onlyCluster(context)
  await api.leave(node, force)
  context.io.err(printable(`${node} is to leave ${labelOf(api.cluster)} …`))
  const giveUpAtMs = performance.now() + timeout * 1_000
  for (;;) {
    // Tolerate a failed poll, because the router may belong to the leaving node and exit with it.
    const view = await api.readMembers().catch(() => undefined)
    if (view !== undefined && !listOf(view, 'members').some(member => textOf(member, 'node') === node)) break
    if (performance.now() > giveUpAtMs)
      throw cliError(
        'notDone',
        `${node} is to leave, but is still a member after ${timeout} s: see waiter cluster members; it goes once another node ` +
          'has taken its place',
      )
    await new Promise(resolve => setTimeout(resolve, LOOK_MS))
  }
  context.io.out(printable(`${node} has left ${labelOf(api.cluster)}.`))
  return EXIT.ok
}

const HEADINGS = 'Cluster Node Host Role Leader Heard Behind Drains Routers Instances Version Address'.split(' ')
/** Columns to drop on a narrow terminal, least important first. */
const SPARE_HEADINGS = 'Host Version Cluster Routers Behind Address Drains'.split(' ')

/**
 * Builds the table rows: control nodes, then router-only nodes. Values that only the leader knows are shown as `?` if a
 * follower responded.
 */
function toRows(view: Json): readonly (readonly string[])[] {
  const isKnown = textOf(view, 'answered-by') === textOf(view, 'leader')
  const members = listOf(view, 'members')
  const routers = Map.groupBy(listOf(view, 'routers'), router => textOf(router, 'node'))
  const rest = [...routers.keys()].filter(node => !members.some(member => textOf(member, 'node') === node))
  const drainsOf = (node: string): string => {
    const own = routers.get(node) ?? []
    return !isKnown ? '?' : own.length > 0 && own.every(router => router['drains?'] === true) ? 'Yes' : 'No'
  }
  const countOf = (node: string): string => (isKnown ? String(routers.get(node)?.length ?? 0) : '?')
  const ofMembers = members.map(member => {
    const node = textOf(member, 'node')
    const host = listOf(view, 'hosts').find(one => textOf(one, 'host') === textOf(member, 'host'))
    const behind = Math.max(0, numberOf(view, 'commit-index') - numberOf(member, 'match-index'))
    return [
      ...[node, textOf(member, 'host'), member['leaving?'] === true ? 'leaving' : textOf(member, 'role')],
      ...[member['leader?'] === true ? 'Yes' : 'No', heardOf(member), isKnown ? String(behind) : '?'],
      ...[drainsOf(node), countOf(node), host === undefined ? '?' : instancesOf(host)],
      ...[textOf(member, 'release'), textOf(member, 'address')],
    ]
  })
  const ofRouters = rest.sort().map(node => {
    const url = textOf(routers.get(node)?.[0] ?? {}, 'url')
    return [node, '', 'router', 'No', 'now', '', drainsOf(node), countOf(node), '', '', url]
  })
  return [...ofMembers, ...ofRouters]
}

function heardOf(member: Json): string {
  if (member['active?'] === true) return 'now'
  const MS_PER_S = 1_000
  const silentS = Math.round(numberOf(member, 'silent-ms') / MS_PER_S)
  return silentS === 0 ? 'No' : `${silentS} s ago`
}

/**
 * Formats the number of instances on the machine that a node runs on. If the machine is unreachable, this is the last
 * known number.
 */
function instancesOf(host: Json): string {
  const count = String(numberOf(host, 'instances'))
  return textOf(host, 'contact') === 'up' ? count : `${count} (${textOf(host, 'contact')})`
}
