import { dirname, join } from 'node:path'
import { describeUnreadable } from '@waiter/applications'
import { countOf, printable, WaiterError } from '@waiter/base'
import { FileReplacement } from '@waiter/base/node'
import type { ReleaseId, ReleaseRecord } from '@waiter/releases'
import { describeObject, describeObstacle, objectOfToken, type TokenRecord } from '@waiter/services'
import { SnapshotReader } from '@waiter/store/port'
import { type CommandContext, onlyCluster } from '../context.ts'
import { withRetries } from '../deploy/retry.ts'
import {
  type Backup,
  checkBackup,
  findSavedToken,
  noteDeployed,
  noteReleases,
  readPart,
} from '../documents/backup-file.ts'
import { cliError, EXIT } from '../errors.ts'
import { labelOf } from '../http/problems.ts'
import { numberOf } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { BACKUP_MODE, restoreArchives, saveArchives, writing } from './backup-releases.ts'
import { requireYes } from './confirm.ts'

/**
 * A restore often follows the replacement of all control nodes. Each router then needs time to find the new ones, as DNS
 * servers may keep their old addresses for 30 s. These attempts take longer than that.
 */
const RESTORE_ATTEMPTS_MAX = 20
const SERVICE_UNAVAILABLE = 503

/**
 * `waiter cluster snapshot FILE`: saves a snapshot. The file is replaced only once the snapshot is complete and
 * verified.
 */
export async function takeSnapshot(
  context: CommandContext,
  file: string,
  { releases: directory }: { readonly releases?: string } = {},
): Promise<number> {
  const api = onlyCluster(context)
  const reader = new SnapshotReader()
  using replacement = writing(file, () => new FileReplacement(file, { mode: BACKUP_MODE, isDurable: true }))
  const append = (piece: string | Uint8Array): void => writing(file, () => replacement.write(piece))
  const records = new Map<ReleaseId, ReleaseRecord>()
  const deployed = new Map<string, ReleaseId>()
  await api.download('/cluster/snapshot', async piece => {
    const entries = reader.push(piece)
    noteReleases(entries, records)
    for (const entry of entries) noteDeployed(entry, deployed)
    append(piece)
  })
  reader.finish()
  const gone = await saveArchives(api, records, { append, directory })
  writing(file, () => replacement.commit())
  context.io.out(printable(`${reader.keys.size} entries of ${labelOf(api.cluster)} are in ${file}.`))
  const saved = records.size - gone.length
  if (saved > 0) context.io.out(printable(`Saved the code of ${countOf(saved, 'release')} in ${directory ?? file}.`))
  for (const id of gone) context.io.err(printable(`The backup lacks the release ${id}, which no reachable host has.`))
  const tokens = [...deployed].flatMap(([token, id]) => (gone.includes(id) ? token : []))
  if (tokens.length > 0)
    throw cliError(
      'notDone',
      printable(
        `The backup lacks the code of ${tokens.join(', ')}. Start the hosts that are down, or deploy again. Then take another snapshot.`,
      ),
    )
  return EXIT.ok
}

/** `waiter cluster restore FILE`: verifies a snapshot file and restores it into the cluster. */
export async function restoreSnapshot(
  context: CommandContext,
  file: string,
  {
    force = false,
    token,
    releases: directory = join(dirname(file), 'releases'),
  }: { readonly force?: boolean; readonly token?: string; readonly releases?: string },
): Promise<number> {
  const api = onlyCluster(context)
  const backup = await readBackup(file)
  const { header, snapshot } = backup
  const uploaded = new Set<ReleaseId>()
  const restore = async () => {
    // Upload the archives first, so that each token can start as soon as it exists.
    for await (const id of restoreArchives(api, backup, directory)) uploaded.add(id)
    return await api.restoreSnapshot({ bytes: snapshot.bytes, open: () => readPart(snapshot) }, force, token)
  }
  const isUnavailable = (error: unknown) => error instanceof WaiterError && error.status === SERVICE_UNAVAILABLE
  const patiently = <Result>(call: () => Promise<Result>): Promise<Result> =>
    withRetries(text => context.io.err(text), call, isUnavailable, RESTORE_ATTEMPTS_MAX)
  const saved = token === undefined ? undefined : await findSavedToken(backup, token)
  if (token !== undefined && saved !== undefined && !force) {
    const owner = (await patiently(() => api.readToken(token)))?.body['owner']
    if (typeof owner === 'string' && owner !== saved.owner) await confirmTakeover(context.io, token, owner, saved)
  }
  const restored = await patiently(restore)
  const removed = numberOf(restored, 'removed')
  const pieces = numberOf(restored, 'pieces')
  const how = pieces > 1 ? ` (in ${pieces} pieces: it was too large to take effect all at once)` : ''
  const result =
    token === undefined
      ? `${numberOf(restored, 'written')} entries of cluster ${header.cluster} as of ${header.created} are in ` +
        `${labelOf(api.cluster)}${removed === 0 ? '' : `; ${removed} others were removed`}${how}.`
      : `The token ${token} in ${labelOf(api.cluster)} ${describeRestoredToken(backup, token, saved)} No other token was changed.`
  context.io.out(printable(result))
  if (uploaded.size > 0) context.io.out(printable(`Restored the code of ${countOf(uploaded.size, 'release')}.`))
  const tokens = restored['tokens-without-release']
  if (Array.isArray(tokens))
    context.io.err(printable(`The backup lacks the code of these tokens. Deploy them again: ${tokens.join(', ')}`))
  const unreadable = (restored['unreadable-secrets'] ?? {}) as Readonly<Record<string, readonly string[]>>
  for (const [token, names] of Object.entries(unreadable))
    context.io.err(describeObstacle(describeUnreadable(token, names)))
  return EXIT.ok
}

/** All teams share the names of tokens, so the name may belong to another application by now. */
async function confirmTakeover(io: Io, token: string, owner: string, saved: TokenRecord): Promise<void> {
  const danger = printable(
    `The token ${token} now belongs to ${owner}, and the one in the backup to ${saved.owner}. ` +
      `The restore would replace the token of ${owner}, and delete its secrets.`,
  )
  if (!io.isInteractive) throw cliError('notDone', `${danger} Nothing was changed. To do it anyway, add --force.`)
  await requireYes(io, `${danger} Replace it?`, 'Nothing was changed.')
}

function describeRestoredToken(backup: Backup, token: string, saved: TokenRecord | undefined): string {
  const object = objectOfToken(token, saved)
  return object === undefined
    ? `is as it was at ${backup.header.created}.`
    : `belongs to the ${describeObject(object)}, so Waiter changes or deletes it again to match that object. ` +
        'To bring the token back, apply the earlier object with kubectl apply.'
}

/**
 * `waiter cluster recover`: after Redis has lost tokens, makes Waiter write them back to Redis. With `--accept-loss`,
 * Waiter drops them instead.
 */
export async function recoverTokens(
  context: CommandContext,
  { acceptLoss = false }: { readonly acceptLoss?: boolean },
): Promise<number> {
  const api = onlyCluster(context)
  const count = numberOf(await api.recoverTokens(acceptLoss), acceptLoss ? 'dropped' : 'written')
  const cluster = labelOf(api.cluster)
  const tokens = `${count} lost ${count === 1 ? 'token' : 'tokens'}`
  const done = acceptLoss ? `Dropped ${tokens} from ${cluster}.` : `Wrote ${tokens} from ${cluster} back to Redis.`
  context.io.out(printable(count === 0 ? `No token is lost in ${cluster}. Nothing was changed.` : done))
  return EXIT.ok
}

async function readBackup(file: string): Promise<Backup> {
  try {
    return await checkBackup(file)
  } catch (error) {
    if (error instanceof WaiterError) throw error
    throw cliError('document', `cannot read ${file}: ${(error as Error).message}`, error)
  }
}
