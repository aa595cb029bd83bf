import { constants } from 'node:buffer'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { printable, WaiterError } from '@waiter/base'
import { compilePattern } from '@waiter/services'
import { type CommandContext, onlyCluster } from '../context.ts'
import { readDocument } from '../documents/read-document.ts'
import { cliError, EXIT } from '../errors.ts'
import { readMany } from '../http/read-many.ts'
import { type Json, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import { type AsMeOptions, describeOwnersService } from '../lookup/owners-service.ts'
import { renderData } from '../output/format.ts'
import { saveFile } from '../output/save-file.ts'

/** A backup is written as one string, so the command can read every one that it has written. */
const BACKUP_BYTES_MAX = constants.MAX_STRING_LENGTH
const NAME_A_CLUSTER = 'say which cluster, by URL or with --cluster NAME'

export interface BackupOptions {
  readonly dryRun?: boolean
  /** Keep tokens that are in the file but no longer in the cluster. */
  readonly accrete?: boolean
}

/** `waiter token-syncer backup-tokens FILE`: saves all tokens of a cluster, with their metadata, to a file. */
export async function backupTokens(context: CommandContext, file: string, options: BackupOptions): Promise<number> {
  const api = onlyCluster(context, NAME_A_CLUSTER)
  const path = resolve(context.io.workingDirectory, file)
  const earlier: Json = existsSync(path) ? await readDocument(context.io, file, 'json', BACKUP_BYTES_MAX) : {}
  const entries = await api.listTokens({ include: ['deleted', 'metadata'] })
  const copies = await readMany(entries, async (entry): Promise<[name: string, copy: Json][]> => {
    const [name, etag] = [textOf(entry, 'token'), textOf(entry, 'etag')]
    const known = objectOf(earlier, name)
    if (etag !== '' && textOf(known, 'token-etag') === etag) return [[name, known]]
    const read = await api.readToken(name, { isDeletedWanted: true, isOneOfMany: true })
    // A token that was deleted between listing and reading is skipped.
    return read === undefined ? [] : [[name, { description: read.body, 'token-etag': read.etag }]]
  })
  const saved = Object.fromEntries(copies.flat())
  const text = await renderData(options.accrete === true ? { ...earlier, ...saved } : saved, 'json')
  if (options.dryRun !== true) saveFile(path, `${text}\n`, file)
  context.io.out(printable(`${Object.keys(saved).length} tokens of ${api.cluster.url} saved to ${file}.`))
  return EXIT.ok
}

export interface RestoreOptions {
  readonly dryRun?: boolean
  /** Also overwrite tokens that changed after the backup. */
  readonly force?: boolean
}

/**
 * `waiter token-syncer restore-tokens FILE`: writes each token from a backup file that the cluster lacks, or of which
 * the cluster has an older version.
 */
export async function restoreTokens(context: CommandContext, file: string, options: RestoreOptions): Promise<number> {
  const api = onlyCluster(context, NAME_A_CLUSTER)
  const saved = await readDocument(context.io, file, 'json', BACKUP_BYTES_MAX)
  return await forEach(context, Object.keys(saved), async name => {
    const body = objectOf(objectOf(saved as Json, name), 'description')
    if (Object.keys(body).length === 0) throw cliError('document', `${file}: ${name} has no description`)
    const now = await api.readToken(name, { isDeletedWanted: true, isOneOfMany: true })
    const isNewer = now !== undefined && timeOf(now.body) >= timeOf(body)
    if (isNewer && options.force !== true) return 'kept'
    if (options.dryRun !== true) await api.writeToken(name, body, now?.etag ?? '', 'admin')
    return 'restored'
  })
}

export interface CleanupOptions {
  readonly dryRun?: boolean
  /** Only tokens that were deleted before this ISO time are purged. */
  readonly before?: string
}

const CLEANUP_AGE_MS = 7 * 86_400_000

/** `waiter token-syncer cleanup-tokens`: purges tokens that were deleted long ago. */
export async function cleanupTokens(context: CommandContext, options: CleanupOptions): Promise<number> {
  const api = onlyCluster(context, NAME_A_CLUSTER)
  const beforeMs = options.before === undefined ? Date.now() - CLEANUP_AGE_MS : Date.parse(options.before)
  if (Number.isNaN(beforeMs)) throw cliError('usage', `--before takes a time such as 2026-01-31T00:00:00Z`)
  const entries = await api.listTokens({ include: ['deleted', 'metadata'] })
  const old = entries.filter(entry => entry['deleted'] === true && timeOf(entry) < beforeMs)
  const names = old.map(entry => textOf(entry, 'token'))
  return await forEach(context, names, async name => {
    const now = await api.readToken(name, { isDeletedWanted: true, isOneOfMany: true })
    if (now === undefined || now.body['deleted'] !== true) return 'kept'
    if (options.dryRun !== true) await api.deleteToken(name, now.etag, { isHard: true })
    return 'forgotten'
  })
}

export interface SanitizeOptions {
  readonly dryRun?: boolean
  readonly limit: number
  readonly regex?: string
}

/** `waiter token-syncer sanitize-tokens`: rewrites tokens unchanged, so that they are stored in the current format. */
export async function sanitizeTokens(context: CommandContext, options: SanitizeOptions): Promise<number> {
  const api = onlyCluster(context, NAME_A_CLUSTER)
  const pattern = compilePattern(options.regex ?? '.*')
  if (!pattern.ok) throw cliError('usage', `--regex: not a supported pattern: it ${pattern.error}`)
  const names = (await api.listTokens({ include: ['metadata'] })).map(entry => textOf(entry, 'token'))
  const chosen = names.filter(name => pattern.value.matches(name)).slice(0, options.limit)
  return await forEach(context, chosen, async name => {
    const now = await api.readToken(name, { isOneOfMany: true })
    if (now === undefined) return 'gone'
    if (options.dryRun !== true) await api.writeToken(name, now.body, now.etag, 'admin')
    return 'written again'
  })
}

export interface PingTokenOptions extends AsMeOptions {
  readonly queueTimeout: number
}

/** `waiter token-syncer ping-token TOKEN`: checks that the token's service responds through each cluster. */
export async function pingToken(context: CommandContext, token: string, options: PingTokenOptions): Promise<number> {
  const { io, apis } = context
  const findProblem = async (api: WaiterApi): Promise<string | undefined> => {
    const answer = await api.ping(token, options.queueTimeout, options)
    const owner = textOf(answer, 'started-for')
    if (owner !== '') io.err(`waiter: ${describeOwnersService(token, owner)}`)
    const response = objectOf(answer, 'ping-response')
    const status = Number(response['status'])
    const result = textOf(response, 'result')
    return result === 'received-response' && status >= 200 && status < 300 ? undefined : result
  }
  const problems = await Promise.all(apis.map(api => findProblem(api).catch((error: Error) => error.message)))
  for (const [index, problem] of problems.entries())
    io.out(printable(`${apis[index]!.cluster.url}: ${problem === undefined ? 'successful' : `failed: ${problem}`}`))
  return problems.every(problem => problem === undefined) ? EXIT.ok : EXIT.failed
}

/** Processes tokens in turn. If one fails, the others are still processed. */
async function forEach(
  { io }: CommandContext,
  names: readonly string[],
  act: (name: string) => Promise<string>,
): Promise<number> {
  let hasFailed = false
  for (const name of names) {
    try {
      io.out(printable(`${name}: ${await act(name)}`))
    } catch (error) {
      if (!(error instanceof WaiterError)) throw error
      hasFailed = true
      io.err(`waiter: ${name}: ${error.message}`)
    }
  }
  return hasFailed ? EXIT.failed : EXIT.ok
}

function timeOf(body: Json): number {
  return Date.parse(textOf(body, 'last-update-time')) || 0
}
