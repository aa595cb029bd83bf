// Shows the files that hosts have noticed in temporary places, and passes a user's wishes on to the hosts.
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import {
  addUnkeptPaths,
  type ChoiceOutcome,
  type DirectoryWithPast,
  describeFilesOf,
  describeTemporaryFiles,
  listKeptStores,
  listStartPaths,
  recentPlacesOf,
  type TemporaryFilesRecord,
  type Tenant,
  temporaryFilesKeyOf,
} from '@waiter/applications'
import { recordBusy, updateRecord, WaiterError } from '@waiter/base'
import {
  dataKeyOf,
  findRemotePlace,
  mayChangeToken,
  mayOperate,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import { listAutomaticPaths, type TemporaryFilesNotice, type WrittenPlace } from '@waiter/services/data'
import type { StatusRow } from '@waiter/status'
import { type ApiCall, type ApiParts, mayLookInside, userOf } from '../api-context.ts'
import { readUnkeptPaths, rememberUnkeptPaths } from '../operations/remember-unkept.ts'
import type { SharedReads } from '../status/shared-reads.ts'

/** The overview must answer also while the store has no leader. */
const READ_MS_MAX = 500
const LOOK = { everyMs: 25, msMax: 3_000, autoKeepMsMax: 15_000 }

/** Returns the notices of those rows whose files the requester may know of, by token. */
export async function readNotices(
  call: ApiCall,
  parts: ApiParts,
  rows: readonly StatusRow[],
  shared?: SharedReads,
): Promise<ReadonlyMap<string, TemporaryFilesNotice>> {
  const visible = rows.flatMap(({ name, kind }) => {
    const record = kind === 'token' ? parts.tokens.find(name)?.record : undefined
    const tenant = record && findTenant(call, parts, name, record)
    if (record === undefined || tenant === undefined) return []
    const keys = {
      temporaryFiles: temporaryFilesKeyOf(tenant),
      dataDirectories: dataKeyOf({ token: name, owner: record.owner }),
    }
    return { name, record, keys }
  })
  if (visible.length === 0) return new Map()
  const read = async (kind: 'temporaryFiles' | 'dataDirectories'): Promise<ReadonlyMap<string, string>> => {
    if (shared?.[kind] !== undefined) return shared[kind]
    const prefix = visible.length === 1 && shared === undefined ? visible[0]!.keys[kind] : STORE_PREFIXES[kind]
    const listing = Array.fromAsync(parts.options.store.list(prefix)).catch(() => [])
    const entries = await Promise.race([listing, pause(READ_MS_MAX, [], { ref: false })])
    const texts = new Map(entries.map(({ key, value }) => [key, value]))
    if (shared !== undefined) shared[kind] = texts
    return texts
  }
  const [texts, directories] = await Promise.all([read('temporaryFiles'), read('dataDirectories')])
  return new Map(
    visible.flatMap(({ name, record, keys }) => {
      const directory = JSON.parse(directories.get(keys.dataDirectories) ?? '{}') as DirectoryWithPast
      const stored = JSON.parse(texts.get(keys.temporaryFiles) ?? '{}') as TemporaryFilesRecord
      const { owner, keep, 'auto-keep': isAutoKept } = record
      const written = describeFilesOf({ name, owner, keep, isAutoKept }, stored, Date.now())
      const notice = addUnkeptPaths(written, { name, record, directory }, Date.now())
      return notice === undefined ? [] : [[name, notice] as const]
    }),
  )
}

/**
 * Has the hosts look at a token's running instances. `unchecked` counts those whose hosts have not answered in time.
 * `taken` has the paths that the token has kept so far, and `unkept` those that it has stopped keeping lately.
 *
 * @param chosen the copies to keep
 * @param more `take` has the paths in which the release's files are to replace the application's
 */
export async function lookForFiles(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  chosen: readonly string[] | undefined,
  { take, skipsLook }: { readonly take?: readonly string[] | undefined; readonly skipsLook?: boolean } = {},
): Promise<{
  readonly notice: TemporaryFilesNotice | null
  readonly unchecked: number
  readonly taken?: TemporaryFilesRecord['taken']
  readonly unkept?: readonly string[]
  readonly stores?: readonly WrittenPlace[]
  readonly 'start-paths'?: readonly string[]
  readonly conflicts?: readonly string[] | undefined
}> {
  const record = await readOwnToken(call, parts, token)
  const tenant = findTenant(call, parts, token, record)
  if (tenant === undefined) return { notice: null, unchecked: 0 }
  // A deployment follows, which pushes the oldest version out of the history.
  await rememberUnkeptPaths(parts.options.store, token, record)
  const unkept = await readUnkeptPaths(parts.options.store, token, record)
  if (chosen !== undefined) await update(parts, tenant, stored => ({ ...stored, chosen }))
  if (take !== undefined) await update(parts, tenant, stored => ({ ...stored, take }))
  const instances = skipsLook ? 0 : await countInstancesToAsk(parts, token)
  const id = randomUUID()
  const asked = () => ({ id, instances: {}, untilMs: Date.now() + LOOK.autoKeepMsMax })
  if (instances > 0) await update(parts, tenant, stored => ({ ...stored, look: asked() }))
  for (const beganMs = performance.now(); ;) {
    const entry = await parts.options.store.get(temporaryFilesKeyOf(tenant))
    const stored = JSON.parse(entry?.value ?? '{}') as TemporaryFilesRecord
    const [{ look }, places] = [stored, recentPlacesOf(stored, Date.now())]
    const seen = Object.values(look?.instances ?? {}).reduce((sum, count) => sum + count, 0)
    const unchecked = Math.max(0, instances - seen)
    // With `auto-keep` the answer decides what survives, and a busy host needs long for a large release.
    const msMax = record['auto-keep'] === true && seen === 0 ? LOOK.autoKeepMsMax : LOOK.msMax
    if (unchecked === 0 || performance.now() - beganMs >= msMax)
      return {
        notice: describeTemporaryFiles(token, places, record.keep) ?? null,
        unchecked,
        taken: stored.taken,
        conflicts: stored.conflicts,
        ...(unkept.length > 0 && { unkept }),
        ...(record['automatic-keys'] && {
          stores: listKeptStores(places, listAutomaticPaths(record)),
          'start-paths': listStartPaths(places, listAutomaticPaths(record)),
        }),
      }
    await pause(LOOK.everyMs)
  }
}

/** Forgets a choice among copies, and says what has become of it. Other platforms have no copies to choose from. */
export async function endChoice(call: ApiCall, parts: ApiParts, token: string): Promise<ChoiceOutcome | undefined> {
  const record = await readOwnToken(call, parts, token)
  const tenant = findTenant(call, parts, token, record)
  if (tenant === undefined || findRemotePlace(record, parts.options.services) !== undefined) return undefined
  const entry = await parts.options.store.get(temporaryFilesKeyOf(tenant))
  const { chosen, taken = [] } = JSON.parse(entry?.value ?? '{}') as TemporaryFilesRecord
  if (chosen !== undefined) await update(parts, tenant, stored => ({ ...stored, chosen: undefined }))
  return { used: chosen === undefined, taken }
}

/** Reads a token for somebody who asks for its files. */
export async function readOwnToken(call: ApiCall, parts: ApiParts, token: string): Promise<TokenRecord> {
  const record = await parts.tokenService.readLive(token)
  if (record === undefined)
    throw new WaiterError(`There is no token ${token}.`, { code: 'WTR_NO_SUCH_TOKEN', status: 404, details: { token } })
  if (mayChangeToken(call.env.requester, record, parts.options.entitlements)) return record
  const message = `Only its owner, its editor and administrators may ask for the files of ${token}`
  throw new WaiterError(message, { code: 'WTR_FORBIDDEN', status: 403 })
}

/** Returns 0 unless the hosts can answer. Other platforms do not look at files. */
async function countInstancesToAsk(parts: ApiParts, token: string): Promise<number> {
  const overview = await parts.overview()
  const record = parts.tokens.find(token)?.record
  if (record === undefined || findRemotePlace(record, parts.options.services) !== undefined) return 0
  await overview.refresh([token])
  const pinned = overview.servicesOf(token).filter(({ pinned }) => pinned !== undefined)
  return pinned.reduce((rest, { healthy }) => rest - healthy, overview.rows.get(token)?.instances ?? 0)
}

/** Names of files are shown to those who may read the logs. A token without a fixed user shows each user's own. */
function findTenant(call: ApiCall, parts: ApiParts, token: string, record: TokenRecord): Tenant | undefined {
  const named = record['run-as-user'] ?? '*'
  const user = named === '*' ? (parts.options.services.oneUser ?? userOf(call)) : named
  const isInsider = mayLookInside(call, parts, { ...record, 'run-as-user': user })
  return isInsider || mayOperate(call.env.requester, record, parts.options.entitlements) ? { token, user } : undefined
}

async function update(
  { options: { store } }: ApiParts,
  tenant: Tenant,
  change: (record: TemporaryFilesRecord) => TemporaryFilesRecord,
): Promise<void> {
  await updateRecord({
    store,
    key: temporaryFilesKeyOf(tenant),
    update: stored => JSON.stringify(change(stored === undefined ? tenant : JSON.parse(stored))),
    busy: () => recordBusy('WTR_CONTENDED', `The record of the temporary files of ${tenant.token} keeps changing.`),
  })
}
