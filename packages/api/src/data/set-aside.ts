// Decides who gets the files that hosts have set aside, and carries them to the client or to another host.
import {
  findOwnerAt,
  isOfEarlierToken,
  recentPlacesOf,
  type TakenCopy,
  type TemporaryFilesRecord,
  temporaryFilesKeyOf,
  widenToPlaces,
} from '@waiter/applications'
import { quoteWord, WaiterError } from '@waiter/base'
import { mayChangeToken, type PreviousToken } from '@waiter/services'
import {
  ASIDE_KEPT_MS,
  type AsideEntry,
  type AsideRow,
  type AsideScope,
  type HostAsideCalls,
  type RecoveryState,
} from '@waiter/services/data'
import { type ApiCall, type ApiParts, takenOver, userOf } from '../api-context.ts'
import { type Hosts, openHosts } from '../ask-hosts.ts'
import { readCreatedData } from '../operations/data-records.ts'
import { sendPieces } from '../send-pieces.ts'
import { readOwnToken } from './temporary-files.ts'

const HEADERS = { 'content-type': 'application/x-tar', 'cache-control': 'no-store' }

export async function listEntries(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  scope: AsideScope = {},
): Promise<{ readonly entries: readonly AsideRow[]; readonly problems: Hosts['problems'] }> {
  const [{ record }, hosts] = await Promise.all([parts.tokenService.read(token), openHosts(parts)])
  const users = new Set([parts.options.services.oneUser ?? userOf(call)])
  for (let at: PreviousToken | undefined = record; at !== undefined; at = at.previous)
    users.add(at['run-as-user'] ?? '*')
  const notes = new Map(
    await Promise.all(Array.from(users, async user => [user, await readNotes(parts, token, user)] as const)),
  )
  const taken = [...notes.values()].flatMap(one => one.taken ?? [])
  const suggestKeep = ({ user = '', content }: AsideEntry): readonly string[] => {
    const noted = notes.get(user)
    return widenToPlaces(
      content.keep,
      noted ? recentPlacesOf(noted, Date.now()) : [],
      record?.keep ?? [],
      content.examples,
    )
  }
  const isEarlier = ({ user = '', release, content }: AsideEntry): boolean =>
    isOfEarlierToken({ changedAtMs: content.changedAtMs, release }, notes.get(user), record)
  const lists = await hosts.askAll(async (disk, _, host) =>
    (await disk.listAside(token, [...users], scope)).map(entry => ({
      ...render(entry, host, findOwner(entry, record), taken),
      keep: suggestKeep(entry),
      ...(entry.isPinned && { 'of-pinned-service': true as const }),
      ...(isEarlier(entry) && { 'of-earlier-token': true as const }),
    })),
  )
  const entries = lists.flat().filter(({ owner }) => {
    const holders = { owner: owner ?? undefined, editor: owner === record?.owner ? record?.editor : undefined }
    return mayChangeToken(call.env.requester, holders, parts.options.entitlements)
  })
  return { entries: entries.sort((a, b) => b['written-at'].localeCompare(a['written-at'])), problems: hosts.problems }
}

export async function sendEntry(call: ApiCall, parts: ApiParts, token: string, id: string): Promise<Response> {
  const { exchange, context } = call.env
  const entry = await findEntry(call, parts, token, id)
  if (exchange.head.method === 'HEAD') return call.body(null, 200, HEADERS)
  const { pieces } = await pack(call, parts, entry)
  if (exchange.isFinished) return takenOver()
  const headers = [...Object.entries(HEADERS), ...parts.ownAnswers.headersOf(context)]
  const isSent = await sendPieces(exchange.respondStream({ status: 200, headers }), pieces).catch(error =>
    parts.options.log.warn({ err: error, token, id }, 'a download of files that were set aside was interrupted'),
  )
  if (isSent !== true) exchange.abort()
  return takenOver()
}

/** Copies an entry to the host of the token's data directory. @returns the name by which to ask for the outcome */
export async function orderRecovery(call: ApiCall, parts: ApiParts, token: string, id: string): Promise<string> {
  const entry = await findEntry(call, parts, token, id)
  const { owner, target } = await findTarget(call, parts, token)
  const { transfer, pieces } = await pack(call, parts, entry)
  let offset = 0
  for await (const piece of pieces) {
    if (call.env.exchange.isFinished) throw refuse(409, 'The client has gone, so nothing is brought back.')
    await target.receiveAside(transfer, offset, piece.toString('base64'))
    offset += piece.length
  }
  await target.orderRecovery({ transfer, token, owner, place: entry.place, release: entry.release ?? undefined })
  parts.options.log.info({ token, id, user: call.env.requester }, 'a user brings back files that were set aside')
  return transfer
}

export async function findRecovery(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  name: string,
): Promise<RecoveryState> {
  const { owner, target } = await findTarget(call, parts, token)
  return await target.findRecovery(token, owner, name)
}

async function findTarget(
  call: ApiCall,
  parts: ApiParts,
  token: string,
): Promise<{ owner: string; target: HostAsideCalls }> {
  const { owner, image, keep = [], 'single-instance': isSingle } = await readOwnToken(call, parts, token)
  const data = await readCreatedData(parts.options.store, { token, owner })
  if (data !== undefined && image === undefined && keep.length > 0 && isSingle === true)
    return { owner, target: (await openHosts(parts)).diskOf(data.host) }
  const needs = 'Files come back only to a token that has started as a process with keep and single-instance.'
  throw refuse(409, `${needs} To download them, run: waiter data recover ${quoteWord(token)} ID --to files.tar`)
}

async function findEntry(call: ApiCall, parts: ApiParts, token: string, id: string): Promise<AsideRow> {
  const { entries, problems } = await listEntries(call, parts, token)
  const entry = entries.find(one => one.id === id)
  if (entry?.state === 'dropped') throw refuse(404, `The files of ${id} were dropped for lack of space.`)
  if (entry !== undefined) return entry
  const where = problems.length === 0 ? '' : ' on the hosts that have answered'
  throw refuse(404, `${token} has no entry ${id} of yours${where}. See: waiter data recover ${quoteWord(token)}`)
}

async function pack(call: ApiCall, parts: ApiParts, { host, id }: AsideRow) {
  const source = (await openHosts(parts)).diskOf(host)
  const transfer = await source.packAside(id, call.req.queries('path') ?? [])
  async function* read(): AsyncGenerator<Buffer> {
    for (let offset = 0; ;) {
      const piece = Buffer.from(await source.readAside(transfer, offset), 'base64')
      if (piece.length === 0) return
      offset += piece.length
      yield piece
    }
  }
  return { transfer, pieces: read() }
}

async function readNotes({ options }: ApiParts, token: string, user: string): Promise<TemporaryFilesRecord> {
  const entry = await options.store.get(temporaryFilesKeyOf({ token, user }))
  return JSON.parse(entry?.value ?? '{}')
}

/** Files that no known owner has written belong to the user as whom they were written. */
function findOwner(
  { owner, user, startedAtMs, content }: AsideEntry,
  record: PreviousToken | undefined,
): string | undefined {
  return owner ?? findOwnerAt(record, startedAtMs ?? 0, user) ?? user ?? findOwnerAt(record, content.changedAtMs)
}

function render(
  entry: AsideEntry,
  { host, node }: { host: string; node: string },
  owner: string | undefined,
  taken: readonly TakenCopy[],
): Omit<AsideRow, 'keep'> {
  const { id, state, place, version = null, release = null, service = null, setAsideAtMs } = entry
  const { files, bytes, examples, digests, changedAtMs } = entry.content
  const writer = { owner: owner ?? null, version, release, 'service-id': service }
  const times = {
    'written-at': new Date(changedAtMs).toISOString(),
    'expires-at': setAsideAtMs === undefined ? null : new Date(setAsideAtMs + ASIDE_KEPT_MS).toISOString(),
  }
  const superseded = taken.flatMap(({ path, copy }) => (copy === id ? path : []))
  return { id, state, place, host, node, ...writer, ...times, files, bytes, examples, digests, superseded }
}

function refuse(status: number, message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_NOT_RECOVERED', status })
}
