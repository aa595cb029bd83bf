import { MS_PER_SECOND, printable } from '@waiter/base'
import { cliError } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { type Json, numberOf, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { type FoundService, isInUse } from '../lookup/find.ts'
import { renderAge } from '../output/format.ts'
import { renderFields } from '../output/table.ts'
import { tryEach } from './all-clusters.ts'
import { confirmEach } from './confirm.ts'

export interface KillOrder {
  /** The token or service id that the user named. */
  readonly name: string
  /** Restricts the kill to one cluster. Undefined means all clusters. */
  readonly only: WaiterApi | undefined
  /** If true and several services match, the user is asked to confirm the kill of each one. */
  readonly asks: boolean
  readonly timeout: number
}

/** Kills the services that are running, most recently requested first. */
export async function killServices(
  io: Io,
  services: readonly FoundService[],
  { name, only, asks, timeout }: KillOrder,
): Promise<{ readonly running: number; readonly results: readonly Json[]; readonly isDone: boolean }> {
  const all = services.filter(one => isInUse(one.service)).sort((a, b) => lastRequest(b).localeCompare(lastRequest(a)))
  const { running = [], elsewhere = [] } = Object.groupBy(all, ({ api }) =>
    api === (only ?? api) ? 'running' : 'elsewhere',
  )
  for (const { api, serviceId } of elsewhere)
    io.err(`waiter: ${serviceId} keeps running in ${api.cluster.name}; --all-clusters stops it, too`)
  const chosen = asks && running.length > 1 ? await confirmEach(io, running, renderQuestion) : running
  if (chosen === undefined) {
    const list = running.map(({ serviceId }) => `\n  ${serviceId}`).join('')
    throw cliError(
      'notDone',
      `${running.length} services run for token ${name}:${list}\nName one, or use \`waiter kill --force\` for all.`,
    )
  }
  const results = await tryEach(io, chosen, async ({ api, serviceId }) => {
    const answer = await api.killService(serviceId, timeout * MS_PER_SECOND)
    const isAgreed = answer === undefined || answer['routers-agree'] === true
    if (answer === undefined) io.out(printable(`Service ${serviceId} is already Inactive in ${labelOf(api.cluster)}.`))
    else if (isAgreed) io.out(printable(`Successfully killed ${serviceId} in ${labelOf(api.cluster)}.`))
    else io.err(`waiter: ${serviceId} is being killed, but not every router knew of it in time`)
    return { 'service-id': serviceId, cluster: api.cluster.name, 'routers-agree': isAgreed }
  })
  const isDone = results.filter(one => one['routers-agree']).length === chosen.length
  return { running: running.length, results, isDone }
}

function lastRequest({ service }: FoundService): string {
  return textOf(service, 'last-request-time')
}

function renderQuestion(found: FoundService): string {
  const { api, service, serviceId } = found
  const counts = objectOf(service, 'instance-counts')
  const fields = renderFields([
    ['Status', textOf(service, 'status')],
    [
      'Instances',
      `${numberOf(counts, 'healthy-instances')} healthy, ${numberOf(counts, 'unhealthy-instances')} unhealthy`,
    ],
    ['URL', `${api.cluster.url}/apps/${serviceId}`],
    ['Last request', renderAge(lastRequest(found), Date.now())],
  ])
  return `\n${fields}\nKill ${serviceId} in ${api.cluster.name}?`
}
