import { open, rm } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isAnsweredBy, NEWEST_COPY, NO_COPY } from '@waiter/applications'
import { countOf, formatBytes, printable, quoteWord } from '@waiter/base'
import { type JsonObject, withoutSystemKeys } from '@waiter/documents'
import {
  type AsideRow,
  findWishForInstances,
  isAutomatic,
  liesIn,
  overlaps,
  type RecoveryState,
} from '@waiter/services/data'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { CALL_MS_MAX, textOf, type WaiterApi } from '../http/waiter-api.ts'
import { chooseTarget, isInUse } from '../lookup/find.ts'
import { renderTable } from '../output/table.ts'
import { ask } from '../status/status-api.ts'
import { poll, progressOf, startVersion, waitIfWanted } from '../status/wait.ts'
import { requireYes } from './confirm.ts'
import { addKeptPaths } from './data-keep.ts'
import { reportProblems } from './disk.ts'

const EXAMPLES_MAX = 3
/** The API takes twenty names of copies. */
const CHOSEN_MAX = 19
const STOP_MS = 60_000
/** As long as the host keeps an order. */
const RECOVERY_S = 900

export interface RecoverOptions extends FormatOptions {
  readonly path?: readonly string[]
  readonly to?: string
  readonly yes?: boolean
}

interface Wanted {
  readonly api: WaiterApi
  readonly token: string
  readonly entry: AsideRow
  readonly paths: readonly string[]
}

/** `waiter data recover TOKEN [ID]`: lists the files that a token's processes have left behind, or brings some back. */
export async function recoverFiles(
  context: CommandContext,
  token: string,
  id: string | undefined,
  options: RecoverOptions,
): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const seeList = `See: waiter data recover ${quoteWord(token)}`
  if (id === undefined && (options.to ?? options.path) !== undefined)
    throw cliError('usage', printable(`--to and --path need the id of an entry. ${seeList}`))
  const { api } = await chooseTarget(context, token)
  const list = await ask(api, 'GET /set-aside', { token })
  if (id === undefined) {
    if (format === 'text') io.out(renderList(token, list.entries))
    else await print(io, list, format)
    return reportProblems(io, list.problems)
  }
  const entry = list.entries.find(one => one.id === id)
  if (entry === undefined) {
    reportProblems(io, list.problems)
    throw cliError('notFound', printable(`found no entry ${id} of yours for ${token}. ${seeList}`))
  }
  if (entry.state === 'dropped') throw cliError('notFound', `the files of ${id} were dropped for lack of space`)
  const wanted = { api, token, entry, paths: (options.path ?? []).map(path => path.replace(/^[.~]\//, '')) }
  const quiet = format === 'text' ? context : { ...context, io: { ...io, out: () => undefined } }
  const { code, ...result } =
    options.to === undefined ? await bringBack(quiet, wanted, options) : await download(quiet, wanted, options.to)
  if (format !== 'text') await print(io, result, format)
  return code
}

function renderList(token: string, entries: readonly AsideRow[]): string {
  if (entries.length === 0) return printable(`No files of yours have been left behind by ${token}.`)
  const rows = entries.map(entry => {
    const { id, state, version, release, node, bytes, files, examples } = entry
    const states = {
      'in-place': 'still in place',
      'set-aside': `until ${entry['expires-at']?.slice(0, 10)}`,
      dropped: 'dropped',
    }
    const names =
      examples.slice(0, EXAMPLES_MAX).join(', ') + (files > EXAMPLES_MAX ? ` and ${files - EXAMPLES_MAX} more` : '')
    const written = entry['written-at'].replace(/\.\d+/, '')
    const code = version ?? release?.slice(0, 19) ?? ''
    return [id, written, code, node, states[state], formatBytes(bytes), printable(names)]
  })
  const table = renderTable(['Id', 'Written', 'Version', 'Node', 'Kept', 'Size', 'Files'], rows)
  const notes = [
    ...entries.flatMap(explainSuperseded),
    `To bring files back: waiter data recover ${quoteWord(token)} ID`,
  ]
  return [table, ...notes.map(note => printable(note))].join('\n')
}

function explainSuperseded({ id, superseded }: AsideRow): readonly string[] {
  if (superseded.length === 0) return []
  return [
    `${id} has an old copy of ${superseded.join(', ')}. Waiter copied it to the data directory, where later writes went.`,
  ]
}

async function download({ io }: CommandContext, wanted: Wanted, to: string): Promise<{ code: number; file: string }> {
  const path = resolve(to)
  await using file = await open(path, 'wx', 0o600).catch(({ code }) => {
    throw cliError(
      'usage',
      printable(`cannot create ${to} (${code}). Name a new file in a directory that you may write to`),
    )
  })
  try {
    await wanted.api.download(`/set-aside/archive?${queryOf(wanted)}`, piece => file.appendFile(piece))
  } catch (error) {
    await rm(path)
    throw error
  }
  io.out(printable(`Saved the files in the tar archive ${to}.`))
  return { code: EXIT.ok, file: path }
}

async function bringBack(
  context: CommandContext,
  wanted: Wanted,
  { yes }: RecoverOptions,
): Promise<RecoveryState & { code: number }> {
  const { io } = context
  const { api, token, entry } = wanted
  const tell = progressOf(io, token)
  const added = await findPathsToKeep(wanted)
  for (const note of explainSuperseded(entry)) tell(printable(note))
  if (io.isInteractive && yes !== true) {
    const keeps = added.length === 0 ? '' : ` From now on it keeps ${added.join(', ')}, and has a single instance.`
    const question = `Restart ${token} with the files of ${entry.id}? What they replace is set aside.${keeps}`
    await requireYes(io, question, 'Nothing was changed.')
  }
  const moved = await keepPaths(context, wanted, added)
  if (moved.length > 0) {
    io.out(printable(`Brought back ${moved.join(', ')}.`))
    return { state: 'done', files: moved.length, replaced: 0, skipped: [], code: EXIT.ok }
  }
  await allowOneInstance(context, wanted)
  const order = { method: 'POST', path: `/set-aside/recovery?${queryOf(wanted)}`, readTimeoutMs: CALL_MS_MAX } as const
  const { recovery } = (await api.call(order)) as { readonly recovery: string }
  tell('Restarting it, because files come back only while no instance runs.')
  for (const service of await api.listServicesOf(token))
    if (isInUse(service)) await api.killService(textOf(service, 'service-id'), STOP_MS)
  const read = async (): Promise<RecoveryState> => {
    const { state } = await startVersion(api, token)
    if (state === 'blocked') throw notYet(token)
    return await ask(api, 'GET /set-aside/recovery', { token, recovery })
  }
  for await (const outcome of poll(read, tell, { waitTimeout: RECOVERY_S })) {
    if (outcome.state === 'waiting') continue
    if (outcome.state === 'failed')
      throw cliError('notDone', printable(`cannot bring the files back: ${outcome.message}`))
    const replaced = outcome.replaced === 0 ? '' : `, and set aside ${countOf(outcome.replaced, 'file')} in their place`
    io.out(`Brought back ${countOf(outcome.files, 'file')}${replaced}.`)
    if (outcome.skipped.length > 0)
      tell(
        printable(
          `Left out files whose place is taken, such as ${outcome.skipped.join(', ')}. Name them with --path, or use --to.`,
        ),
      )
    const etag = (await api.readToken(token))?.etag ?? ''
    return { ...outcome, code: await waitIfWanted(io, { api, token, etag }, { wait: true, observeMs: 0 }) }
  }
  throw notYet(token)
}

/** Keeps further paths. That moves files which are still in place, so it returns the wanted paths if none is left. */
async function keepPaths(context: CommandContext, wanted: Wanted, added: readonly string[]): Promise<string[]> {
  const { api, token, entry, paths } = wanted
  if (added.length === 0) return []
  // An application may fail to start without its files, so the outcome of this start does not matter.
  await addKeptPaths(context, token, added, { from: [NEWEST_COPY] })
  if (isAnsweredBy((await startVersion(api, token)).reason, [NO_COPY])) {
    progressOf(context.io, token)('A path that only another host has begins empty, and gets its files next.')
    // A named copy wins over none, so each path that the host has still begins with its newest copy.
    const { entries } = await ask(api, 'GET /set-aside', { token })
    const copies = entries.filter(({ keep }) => keep.some(one => added.some(path => overlaps(path, one))))
    await addKeptPaths(context, token, [], { from: [...copies.slice(0, CHOSEN_MAX).map(({ id }) => id), NO_COPY] })
  }
  const { choice } = await ask(api, 'POST /temporary-files', { token, 'end-choice': 'true' })
  const taken = choice?.taken.filter(({ path, copy }) => copy === entry.id && added.includes(path)) ?? []
  const needed = paths.length === 0 || entry.place === 'home' ? entry.keep : paths
  const areMoved = entry.state === 'in-place' && needed.every(one => taken.some(({ path }) => liesIn(one, path)))
  return areMoved ? [...needed] : []
}

/** Files come back only while no instance runs, which needs `single-instance`. The key stays Waiter's choice. */
async function allowOneInstance({ io }: CommandContext, { api, token }: Wanted): Promise<void> {
  const tell = progressOf(io, token)
  const stored = await api.readToken(token)
  const body = withoutSystemKeys((stored?.body ?? {}) as JsonObject)
  if (stored === undefined || body['single-instance'] !== false) return
  const single = { 'single-instance': true }
  const record = { ...Object(body['automatic-keys']), ...single }
  const { etag } = await api.writeToken(token, { ...body, ...single, 'automatic-keys': record }, stored.etag)
  tell(
    `The token now has a single instance. To allow more afterwards: waiter update ${quoteWord(token)} --single-instance false`,
  )
  await waitIfWanted(io, { api, token, etag }, { wait: true, observeMs: 0 })
}

/** Refuses a token that cannot take the files, before anything has changed. */
async function findPathsToKeep({ api, token, entry, paths }: Wanted): Promise<readonly string[]> {
  const refuse = (why: string): Error =>
    cliError(
      'notDone',
      printable(`${why}. To download the files: waiter data recover ${quoteWord(token)} ${entry.id} --to files.tar`),
    )
  const { body } = (await api.readToken(token)) ?? {}
  if (body === undefined) throw refuse(`there is no token ${token} any more`)
  if (body['image'] !== undefined) throw refuse(`${token} now runs an image`)
  if (entry.place === 'code' && body['release'] === undefined) throw refuse(`${token} has no release any more`)
  const mayBeSingle = isAutomatic(body, 'single-instance') && findWishForInstances(body) === undefined
  if (body['single-instance'] === false && !mayBeSingle) throw refuse(`${token} needs single-instance: true`)
  const kept = Array.isArray(body['keep']) ? body['keep'].map(String) : []
  const named = paths.map(path => entry.keep.find(one => liesIn(path, one)) ?? path)
  const needed = entry.place === 'home' || paths.length === 0 ? entry.keep : [...new Set(named)]
  // No kept path may contain another.
  const added = needed.filter(path => !kept.some(one => liesIn(path, one) || liesIn(one, path)))
  if (added.length > 0 && findWishForInstances(body) !== undefined) throw refuse(`${token} needs single-instance: true`)
  if (kept.length + added.length === 0) throw refuse('Waiter cannot tell which paths to keep. Name them with --path')
  return added
}

function queryOf({ token, entry, paths }: Wanted): URLSearchParams {
  const query = new URLSearchParams({ token, id: entry.id })
  for (const path of paths) query.append('path', path)
  return query
}

function notYet(token: string): Error {
  const message = `the files are not back, because no instance starts. The order expires after 15 minutes. See: waiter status ${quoteWord(token)}`
  return cliError('notDone', printable(message))
}
