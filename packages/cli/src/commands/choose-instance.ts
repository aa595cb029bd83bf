import { type CommandContext, onlyOne } from '../context.ts'
import { cliError } from '../errors.ts'
import { type Json, listOf, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import { choosePrimary, chooseService, type Destination, findDestination, findDestinations } from '../lookup/find.ts'
import { renderTable } from '../output/table.ts'

/** Criteria for selecting an instance. */
export interface InstanceChoice {
  /** True if the name on the command line is a service id instead of a token name. */
  readonly isServiceId: boolean
  /** True if the name on the command line is an instance id instead of a token name. */
  readonly isInstanceId: boolean
  /** The instance states to search, in order of preference. */
  readonly states: readonly ('active' | 'failed' | 'killed')[]
  /**
   * How to choose among several instances. `ask` prompts with the instances of all clusters and versions. The other
   * modes take the newest healthy instance of the current version: `primary` only if the cluster is unambiguous, `any`
   * in any cluster.
   */
  readonly mode: 'ask' | 'primary' | 'any'
}

export interface ChosenInstance {
  readonly api: WaiterApi
  readonly serviceId: string
  readonly instance: Json
}

/** Resolves a token name, service id or instance id to one instance. */
export async function chooseInstance(
  context: CommandContext,
  name: string,
  choice: InstanceChoice,
): Promise<ChosenInstance> {
  const { isInstanceId, states, mode } = choice
  const destinations = await chooseDestinations(context, name, choice)
  const all = (await Promise.all(destinations.map(one => listInstances(one, choice)))).flat()
  const candidates = isInstanceId ? all.filter(({ instance }) => textOf(instance, 'id') === name) : all
  const [first] = candidates
  if (first === undefined) {
    const what = isInstanceId ? `there is no instance ${JSON.stringify(name)}` : `${name} has no instance`
    throw cliError('notFound', `${what} that is ${states.join(' or ')}`)
  }
  if (candidates.length === 1 || mode === 'any') return first
  if (mode === 'ask') return await askWhich(context, candidates)
  context.io.err(`waiter: taking the newest healthy one of ${candidates.length} instances; choose with --ask or -i`)
  return first
}

async function chooseDestinations(
  context: CommandContext,
  name: string,
  { isServiceId, isInstanceId, mode }: InstanceChoice,
): Promise<readonly Destination[]> {
  // An instance id has the form `<service id>.<suffix>`.
  if (isInstanceId) return (await findDestinations(context, name.replace(/\.[^.]*$/s, ''), true)).found
  if (mode === 'any') return [await findDestination(context, name, isServiceId)]
  const { found } = await findDestinations(context, name, isServiceId)
  if (mode === 'ask') return found
  const copies = found.filter(one => one.kind === 'token')
  const hint = ', or use --ask'
  return [
    copies.length > 0 ? await choosePrimary(copies, hint) : (onlyOne(found, `service ${name}`, hint) as Destination),
  ]
}

async function listInstances(found: Destination, { states, mode }: InstanceChoice): Promise<readonly ChosenInstance[]> {
  const { api } = found
  const instancesOf = (serviceId: string, service: Json = {}): ChosenInstance[] =>
    states
      .flatMap(state => listOf(objectOf(service, 'instances'), `${state}-instances`).toSorted(bestFirst))
      .map(instance => ({ api, serviceId, instance }))
  if (found.kind === 'service') return instancesOf(found.serviceId, found.service)
  const services = await api.listServicesOf(found.token)
  const current = chooseService(services, found.token)
  const ids = services.filter(one => mode === 'ask' || one === current).map(one => textOf(one, 'service-id'))
  return (await Promise.all(ids.map(async id => instancesOf(id, await api.readService(id))))).flat()
}

async function askWhich({ io }: CommandContext, candidates: readonly ChosenInstance[]): Promise<ChosenInstance> {
  // Sort by id, so that the menu numbers stay the same between calls, even if an instance's health changes.
  const sorted = candidates.toSorted((a, b) => textOf(a.instance, 'id').localeCompare(textOf(b.instance, 'id')))
  const rows = sorted.map(({ api, instance }, index) => [
    String(index + 1),
    textOf(instance, 'id'),
    textOf(instance, 'host'),
    instance['healthy?'] === true ? 'Healthy' : 'Unhealthy',
    api.cluster.name,
  ])
  const table = renderTable(['Index', 'Instance Id', 'Host', 'Status', 'Cluster'], rows)
  const chosen = sorted[Number(await io.ask(`${table}\nWhich instance?`)) - 1]
  if (chosen !== undefined) return chosen
  throw cliError('notDone', `Nothing was done. Answer with an index from 1 to ${rows.length}, or use -i INSTANCE-ID.`)
}

function bestFirst(a: Json, b: Json): number {
  const health = Number(b['healthy?'] === true) - Number(a['healthy?'] === true)
  return health === 0 ? textOf(b, 'started-at').localeCompare(textOf(a, 'started-at')) : health
}
