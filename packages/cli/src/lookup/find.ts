import { askAll, type CommandContext, onlyOne } from '../context.ts'
import { cliError } from '../errors.ts'
import { type Json, type StoredToken, textOf, type WaiterApi } from '../http/waiter-api.ts'

/** A token as one cluster stores it. Several clusters may each store a copy under the same name. */
export interface Copy {
  readonly kind: 'token'
  readonly api: WaiterApi
  readonly token: string
  readonly stored: StoredToken
}

/** A service, together with the cluster in which it was found. */
export interface FoundService {
  readonly kind: 'service'
  readonly api: WaiterApi
  readonly service: Json
  readonly serviceId: string
}

/** The token or service that a `TOKEN|SERVICE-ID` argument resolved to. */
export type Destination = Copy | FoundService

/** The result of querying all clusters. */
export interface Search<T> {
  readonly found: readonly T[]
  /** A context with only the clusters that responded. The others have already been reported as unreachable. */
  readonly reachable: CommandContext
}

async function search<T>(context: CommandContext, ask: (api: WaiterApi) => Promise<readonly T[]>): Promise<Search<T>> {
  const { answers } = await askAll(context, ask)
  return { found: answers.flatMap(({ value }) => value), reachable: within(context, answers) }
}

/** Returns a command context that contains only the clusters from which `items` came. */
function within(context: CommandContext, items: readonly { readonly api: WaiterApi }[]): CommandContext {
  return { ...context, apis: [...new Set(items.map(({ api }) => api))] }
}

export async function searchCopies(context: CommandContext, token: string): Promise<Search<Copy>> {
  return await search<Copy>(context, async api => {
    const stored = await api.readToken(token)
    return stored === undefined ? [] : [{ kind: 'token', api, token, stored }]
  })
}

/** Finds the services that were started through a token, even if the token has since been deleted. */
export async function searchServicesOf(context: CommandContext, token: string): Promise<Search<FoundService>> {
  return await search<FoundService>(context, async api => {
    const services = await api.listServicesOf(token)
    return services.map(service => ({ kind: 'service', api, service, serviceId: textOf(service, 'service-id') }))
  })
}

/** @throws WaiterError if no cluster has the token */
export async function findCopies(context: CommandContext, token: string): Promise<Search<Copy>> {
  const copies = await searchCopies(context, token)
  if (copies.found.length > 0) return copies
  throw cliError(
    'notFound',
    `there is no token ${JSON.stringify(token)}${inClusters(copies.reachable)}; \`waiter tokens --all\` lists all tokens`,
  )
}

/**
 * @throws WaiterError if no cluster has the service; unless `isServiceId`, the error adds that no token matched either
 */
export async function findServices(
  context: CommandContext,
  serviceId: string,
  isServiceId: boolean,
): Promise<Search<FoundService>> {
  const services = await search<FoundService>(context, async api => {
    const service = await api.readService(serviceId)
    return service === undefined ? [] : [{ kind: 'service', api, service, serviceId }]
  })
  if (services.found.length > 0) return services
  const what = isServiceId ? 'no service' : 'neither a token nor a service'
  throw cliError('notFound', `there is ${what} ${JSON.stringify(serviceId)}${inClusters(services.reachable)}`)
}

/**
 * Finds a token's primary copy, which is the one in the cluster that receives the token's writes.
 * @throws WaiterError if there is none, or several
 */
export async function findToken(context: CommandContext, token: string): Promise<Omit<Copy, 'kind' | 'token'>> {
  return await choosePrimary((await findCopies(context, token)).found)
}

/** Finds all copies of the token with this name, or else all services with this id. `isServiceId` skips the tokens. */
export async function findDestinations(
  context: CommandContext,
  name: string,
  isServiceId: boolean,
): Promise<Search<Destination>> {
  const copies = isServiceId ? { found: [], reachable: context } : await searchCopies(context, name)
  return copies.found.length > 0 ? copies : await findServices(copies.reachable, name, isServiceId)
}

/** Picks one destination for a read-only command: a cluster where the service runs, preferably the primary one. */
export async function findDestination(
  context: CommandContext,
  name: string,
  isServiceId: boolean,
): Promise<Destination> {
  const { found } = await findDestinations(context, name, isServiceId)
  if (found.length === 1) return found[0] as Destination
  const copies = found.filter(one => one.kind === 'token')
  const services = copies.length > 0 ? (await searchServicesOf(within(context, copies), name)).found : found
  const running = services.filter(one => one.kind === 'service' && isInUse(one.service)).map(({ api }) => api)
  const ranked = [...(await choosePrimaries(copies).catch(() => [])), ...found]
  const chosen = ranked.find(({ api }) => running.includes(api)) ?? (ranked[0] as Destination)
  context.io.err(`waiter: using ${name} in ${chosen.api.cluster.name}; --cluster NAME selects another cluster`)
  return chosen
}

/** Picks a token's service: that of its current version if there is one, else the most recently requested unpinned one. */
export function chooseService(services: readonly Json[], token: string): Json | undefined {
  const isCurrent = (service: Json): boolean => {
    const tokens = service['current-for-tokens']
    return Array.isArray(tokens) && tokens.includes(token)
  }
  return services.find(isCurrent) ?? services.find(service => service['pinned-version'] === undefined)
}

/** Checks whether a service may be in use, that is, running, starting or failing. */
export function isInUse(service: Json): boolean {
  return textOf(service, 'status') !== 'Inactive'
}

/**
 * Picks the cluster to write a token to: the one with its primary copy, or the configured default if the token is new.
 */
export async function chooseTarget(
  context: CommandContext,
  token: string,
): Promise<{ readonly api: WaiterApi; readonly stored: StoredToken | undefined }> {
  const { found, reachable } = await searchCopies(context, token)
  if (found.length > 0) return await choosePrimary(found)
  const defaults = context.apis.length === 1 ? context.apis : context.apis.filter(api => api.cluster.isDefaultForCreate)
  const [api] = defaults
  if (reachable.apis.length < context.apis.length && !context.isOriginal) {
    const name = (reachable.apis.find(one => one === api) ?? reachable.apis[0])?.cluster.name
    throw cliError(
      'notDone',
      `${token} may exist in a cluster that did not answer; --cluster ${name} creates it anyway`,
    )
  }
  if (api !== undefined && defaults.length === 1) return { api, stored: undefined }
  throw cliError(
    'usage',
    `${token} is new: say where with --cluster NAME, or give exactly one cluster "default-for-create": true`,
  )
}

/** A hint for the error messages of commands that accept `--all-clusters`. */
export const OR_ALL_CLUSTERS = ', or use --all-clusters'

/**
 * Picks the primary copy of a token.
 * @throws WaiterError if the copies are in several sync groups; `hint` is appended to its message
 */
export async function choosePrimary(copies: readonly Copy[], hint = ''): Promise<Copy> {
  return onlyOne(await choosePrimaries(copies), `token ${copies[0]?.token}`, hint) as Copy
}

/**
 * Picks the primary copy of a token in each sync group (a set of clusters that hold the same tokens). The `cluster`
 * field of the group's newest copy names the primary cluster. A cluster without a group forms its own group.
 */
export async function choosePrimaries(copies: readonly Copy[]): Promise<readonly Copy[]> {
  const groups = Map.groupBy(copies, ({ api }) => api.cluster.syncGroup ?? api)
  return await Promise.all([...groups.values()].map(primaryOf))
}

async function primaryOf(group: readonly Copy[]): Promise<Copy> {
  const updatedAt = ({ stored }: Copy): number => Date.parse(textOf(stored.body, 'last-update-time')) || 0
  const latest = group.reduce((best, one) => (updatedAt(one) > updatedAt(best) ? one : best))
  if (group.length === 1) return latest
  for (const copy of group) if (await belongsTo(latest.stored, copy.api)) return copy
  const primary = JSON.stringify(textOf(latest.stored.body, 'cluster'))
  const names = group.map(({ api }) => api.cluster.name).join(', ')
  throw cliError(
    'notDone',
    `token ${latest.token} belongs to cluster ${primary}, which is none of ${names}; say which with --cluster NAME`,
  )
}

/**
 * Returns true if the token's `cluster` field names the cluster of `api`, either by the name in the CLI's configuration
 * or by the name that the server reports.
 */
export async function belongsTo({ body }: StoredToken, api: WaiterApi): Promise<boolean> {
  const name = textOf(body, 'cluster').toLowerCase()
  return api.cluster.name.toLowerCase() === name || (await api.clusterName()).toLowerCase() === name
}

function inClusters({ apis }: CommandContext): string {
  return ` in ${apis.map(api => api.cluster.name).join(', ')}`
}
