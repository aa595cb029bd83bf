import { planTakeOver, readFormerName, usesDataOf } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import type { MembersView } from '@waiter/protocol'
import {
  type DataRecord,
  dataKeyOf,
  dataPathOf,
  findParameter,
  kindOf,
  listed,
  readVolumePlace,
} from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, clusterOf, mayManage } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, flag, text } from '../contract/query.ts'
import { listDataRecords, type StoredDataRecord } from '../operations/data-records.ts'
import { temporaryFilesSchema } from '../schemas/status.ts'
import { maySeeData } from './data-guards.ts'
import { moveRecords } from './former-directories.ts'

const PATH = '/data-directories'
const COPIES = /^\w{1,16}(?:,\w{1,16}){0,19}$/
const TAKE_CHARS_MAX = 4_000
const TARGET = {
  token: text('The token, which may be deleted.'),
  owner: text('The owner of the directory. It is needed if several owners have had this token name.'),
}

const directorySchema = z.strictObject({
  token: z.string(),
  owner: z.string(),
  'run-as-user': z.string(),
  state: z.enum(['in-use', 'unused', 'removing', 'forgotten']),
  host: z.string(),
  nodes: z.array(z.string()),
  'host-contact': z.enum(['up', 'lost', 'given-up', 'left', 'unknown']),
  path: z.string(),
  'created-at': z.string(),
  refusal: z.strictObject({ message: z.string(), forgettable: z.boolean() }).optional(),
})
type Directory = z.infer<typeof directorySchema>

/** Registers the routes about a token's data and files. They change only records; hosts and the leader act on those. */
export function addDataRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: PATH,
      summary: 'List data directories, including those of deleted tokens',
      description:
        'Users see their own directories and those of the tokens that they edit, and administrators see all.',
      access: 'user',
      query: { token: text('Only the directories of this token, and of earlier tokens of its name.') },
      answers: { 200: { description: 'The directories, by token and owner.', json: z.array(directorySchema) } },
    },
    async ({ call, query: { token } }) => {
      const [stored, view] = await Promise.all([listVisible(call, parts, token), clusterOf(parts).members()])
      const rows = stored.map(({ record }) => render(parts, record, view))
      return call.json(rows.sort((a, b) => a.token.localeCompare(b.token) || a.owner.localeCompare(b.owner)))
    },
  )
  endpoints.add(
    {
      method: 'delete',
      path: PATH,
      summary: 'Delete a data directory with its content',
      description:
        'The host deletes the files as soon as it can, and the directory is listed as `removing` until then. If the host ' +
        'is not in the cluster, only the record is deleted, and the state is `forgotten`.',
      access: 'hand-over',
      query: {
        ...TARGET,
        'in-use': flag('Also if the token uses it. Its instances stop, and the next one starts empty.'),
        forget: flag(
          'Only gives up a removal whose `refusal` is `forgettable`. The record goes, and the claim may stay.',
        ),
      },
      answers: { 200: { description: 'The removal has begun.', json: directorySchema } },
    },
    async ({ call, query }) => call.json(await remove(call, parts, query)),
  )
  endpoints.add(
    {
      method: 'post',
      path: PATH,
      summary: 'Record that a data directory has been copied to another host, or given to another user',
      description: 'No file is copied or changed. Instances on the former host stop.',
      access: 'administrator',
      query: {
        ...TARGET,
        node: text('A node or the id of the host that has the directory now, or `PLATFORM/NAMESPACE` for a claim.'),
        'run-as-user': text('The user whose services get the directory from now on.'),
      },
      answers: { 200: { description: 'The changed directory.', json: directorySchema } },
    },
    async ({ call, query }) => call.json(await assign(call, parts, query)),
  )
  endpoints.add(
    {
      method: 'post',
      path: '/temporary-files',
      summary: 'Look for files that the instances of a token would lose',
      description: 'The hosts look at the running instances. The answer includes what they have noticed before.',
      access: 'change-token',
      query: {
        token: text('The token.'),
        from: text(
          'Chooses the copies with which new paths in `keep` begin: their names, `newest` or `none`, separated by commas.',
        ),
        take: text(
          "Paths, one in each line, in which the next start replaces the application's files with the release's.",
        ),
        'skip-look': flag('Answers at once, with what the hosts have noticed before.'),
        'end-choice': flag('Forgets the last `from`, and says in `choice` which copies were taken.'),
      },
      answers: { 200: { description: 'The notice is null if there are no such files.', json: temporaryFilesSchema } },
    },
    async ({ call, query: { token, from, take, 'skip-look': skipsLook, 'end-choice': endsChoice } }) => {
      if (!token) throw badRequest('The query parameter token must name a token')
      if (from !== undefined && !COPIES.test(from)) throw badRequest('from must name copies, or be newest or none.')
      if ((take?.length ?? 0) > TAKE_CHARS_MAX)
        throw badRequest('take is too long. Name a directory instead of its files.')
      const { endChoice, lookForFiles } = await import('./temporary-files.ts')
      const choice = endsChoice ? await endChoice(call, parts, token) : undefined
      const more = { take: take?.split('\n'), skipsLook }
      return call.json({ ...(await lookForFiles(call, parts, token, from?.split(','), more)), choice })
    },
  )
  addTakeOverRoute(endpoints, parts)
  addHiddenFilesRoute(endpoints, parts)
}

function addTakeOverRoute(endpoints: Endpoints, parts: ApiParts): void {
  const json = directorySchema.extend({
    keep: z.array(z.string()),
    'single-instance': z.boolean(),
    replaced: z.string().optional(),
  })
  endpoints.add(
    {
      method: 'post',
      path: `${PATH}/take-over`,
      summary: 'Give a token the data directory of an earlier token of its name',
      description: 'The instances of the token stop. Its present directory stays, under the name in `replaced`.',
      access: 'hand-over',
      query: { ...TARGET, token: text('The name under which the directory is listed, such as `shop:91f3c04be6d8`.') },
      answers: { 200: { description: 'The directory, with the keys that Waiter had chosen for it.', json } },
    },
    async ({ call, query }) => call.json(await takeOver(call, parts, query)),
  )
}

function addHiddenFilesRoute(endpoints: Endpoints, parts: ApiParts): void {
  const readers: string[] = []
  const json = z.strictObject({ files: z.record(z.string(), z.string()), complete: z.boolean() })
  endpoints.add(
    {
      method: 'get',
      path: '/hidden-files',
      summary: "List the uploaded files that a token's kept paths hide",
      access: 'change-token',
      query: { token: text('The token.') },
      answers: { 200: { description: 'The SHA-256 of each file. A very long list is not `complete`.', json } },
    },
    async ({ call, query: { token } }) => {
      if (!token) throw badRequest('The query parameter token must name a token')
      const { hashHiddenFiles } = await import('./hidden-files.ts')
      return call.json(await hashHiddenFiles(call, parts, token, readers))
    },
  )
}

interface Target {
  readonly token: string | undefined
  readonly owner: string | undefined
}

async function remove(
  call: ApiCall,
  parts: ApiParts,
  query: Target & { readonly 'in-use': boolean; readonly forget: boolean },
): Promise<Directory> {
  const stored = await findOne(call, parts, query)
  const { record } = stored
  const { token, owner, host, name } = record
  if (query.forget && !record.refusal?.isForgettable)
    throw changed(`The data directory of ${token} has no refused removal that can be given up. See: waiter data list`)
  if (
    !query['in-use'] &&
    record.state !== 'removing' &&
    usesDataOf((await parts.tokenService.read(token)).record, owner)
  )
    throw new WaiterError(
      `${token} uses its data directory. Delete the token first, or use --in-use (in-use=true) to let it start empty.`,
      { code: 'WTR_DATA_IN_USE', status: 409, details: { token } },
    )
  const view = await clusterOf(parts).members()
  const forgets = query.forget || contactOf(parts, host, view) === 'left'
  // Waiter's rights may be back, so the leader must try once more before the removal can be given up.
  const refusal = record.refusal && { ...record.refusal, isForgettable: false }
  const removing: DataRecord = { ...record, state: 'removing', 'removed-at': Date.now(), refusal }
  await replace(parts, stored, forgets ? undefined : removing)
  parts.options.log.warn({ token, owner, host, name, user: call.env.requester }, 'a user removes a data directory')
  return { ...render(parts, removing, view), ...(forgets && { state: 'forgotten' }) }
}

async function assign(
  call: ApiCall,
  parts: ApiParts,
  query: Target & { readonly node: string | undefined; readonly 'run-as-user': string | undefined },
): Promise<Directory> {
  const { node, 'run-as-user': user } = query
  if (node === undefined && user === undefined)
    throw badRequest('Name the node that has the directory now (--node), or its new user (--run-as-user).')
  if (user !== undefined && (user === '*' || findParameter('run-as-user')?.check(user, 'run-as-user') !== undefined))
    throw badRequest('run-as-user must be the name of one user.')
  const stored = await findOne(call, parts, query)
  const { record } = stored
  if (record.state === 'removing') throw changed(`The data directory of ${record.token} is being removed.`)
  const view = await clusterOf(parts).members()
  const host = node === undefined ? record.host : findHost(parts, node, view)
  const path = host === record.host ? record.path : undefined
  const assigned: DataRecord = { ...record, host, path, user: user ?? record.user }
  await replace(parts, stored, assigned)
  const facts = { token: record.token, host, runAsUser: assigned.user, user: call.env.requester }
  parts.options.log.warn(facts, 'an administrator assigned a data directory')
  return render(parts, assigned, view)
}

async function takeOver(call: ApiCall, parts: ApiParts, query: Target) {
  const { store, log } = parts.options
  const former = await findOne(call, parts, query)
  const { owner, automatic } = former.record
  const token = readFormerName(former.record.token)
  if (token === undefined)
    throw badRequest(
      `This directory belongs to ${former.record.token} already. For earlier ones, see: waiter data list`,
    )
  const present = (await listVisible(call, parts, token)).filter(
    ({ record }) => record.token === token && record.owner === owner,
  )
  // The owner now asks for the directory, so later tokens inherit it.
  const move = planTakeOver({ ...former.record, automatic: undefined }, present[0]?.record)
  if (move === undefined)
    throw changed(`A data directory of ${token} is being removed, or is on Kubernetes. See: waiter data list`)
  await moveRecords(store, move, [former, ...present])
  const [taken, replaced] = move.stored as [DataRecord, DataRecord?]
  log.warn({ token, owner, name: taken.name, user: call.env.requester }, 'a user takes over a data directory')
  const use = { keep: automatic?.keep ?? [], 'single-instance': automatic?.isSingle ?? false }
  return { ...render(parts, taken, await clusterOf(parts).members()), ...use, replaced: replaced?.token }
}

/** Lists the directories of a token, including its former ones. */
async function listVisible(
  call: ApiCall,
  parts: ApiParts,
  token: string | undefined,
): Promise<readonly StoredDataRecord[]> {
  const all = await listDataRecords(parts.options.store)
  const isMeant = (name: string): boolean => !token || name === token || readFormerName(name) === token
  return all.filter(({ record }) => isMeant(record.token) && maySeeData(call, parts, record))
}

async function findOne(call: ApiCall, parts: ApiParts, { token, owner }: Target): Promise<StoredDataRecord> {
  if (!token) throw badRequest('The query parameter token must name a token')
  const found = (await listVisible(call, parts, token)).filter(
    ({ record }) =>
      record.token === token && (!owner || record.owner === owner) && mayManage(call, parts, record.owner),
  )
  const [only] = found
  const meant = owner || parts.tokens.find(token)?.record.owner
  if (only === undefined && meant !== undefined && !mayManage(call, parts, meant))
    throw new WaiterError('Only its owner may remove or take over a data directory', {
      code: 'WTR_FORBIDDEN',
      status: 403,
    })
  if (only === undefined)
    throw new WaiterError(`${token} has no data directory that you may change. See: waiter data list`, {
      code: 'WTR_NO_SUCH_DATA',
      status: 404,
      details: { token },
    })
  if (found.length === 1) return only
  const owners = listed(found.map(({ record }) => record.owner))
  throw badRequest(`Several owners have a data directory for ${token}: ${owners}. Choose one with --owner (owner=).`)
}

async function replace(
  { options }: ApiParts,
  { record, version }: StoredDataRecord,
  next: DataRecord | undefined,
): Promise<void> {
  const outcome = await options.store.compareAndSet(dataKeyOf(record), version, next && JSON.stringify(next))
  if (outcome.kind !== 'written') throw changed(`The data directory of ${record.token} has just changed. Try again.`)
}

function changed(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_CONTENDED', status: 409 })
}

/** Returns true if a place is a namespace of one of the Kubernetes platforms. */
function isNamespace({ options }: ApiParts, place: string): boolean {
  return kindOf(readVolumePlace(place)?.platform, options.services) === 'kubernetes'
}

function findHost(parts: ApiParts, name: string, { members }: MembersView): string {
  if (isNamespace(parts, name)) return name
  const hostId = members.find(member => member.nodeId === name || member.hostId === name)?.hostId
  if (hostId) return hostId
  throw badRequest(
    `No control node or host has that name. Choose one of: ${listed(members.map(({ nodeId }) => nodeId))}.`,
  )
}

/** A host has left only if the host of every member is known. Only the leader knows the contact of the others. */
function contactOf(parts: ApiParts, hostId: string, { members, hosts }: MembersView): Directory['host-contact'] {
  if (isNamespace(parts, hostId)) return 'unknown'
  if (members.length > 0 && members.every(member => member.hostId !== '' && member.hostId !== hostId)) return 'left'
  return (hosts.find(host => host.hostId === hostId)?.contact ?? 'unknown') as Directory['host-contact']
}

function render(parts: ApiParts, record: DataRecord, view: MembersView): Directory {
  const { token, owner, host, refusal } = record
  const use = usesDataOf(parts.tokens.find(token)?.record, owner) ? 'in-use' : 'unused'
  return {
    token,
    owner,
    'run-as-user': record.user,
    state: record.state === 'removing' ? 'removing' : use,
    host,
    nodes: view.members.filter(member => member.hostId === host).map(member => member.nodeId),
    'host-contact': contactOf(parts, host, view),
    path: dataPathOf(record),
    'created-at': new Date(record['created-at']).toISOString(),
    ...(refusal && { refusal: { message: refusal.message, forgettable: refusal.isForgettable } }),
  }
}
