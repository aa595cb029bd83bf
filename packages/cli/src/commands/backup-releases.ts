import { createHash } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { FileReplacement } from '@waiter/base/node'
import { hashOf, type ReleaseId, type ReleaseRecord, toReleaseId } from '@waiter/releases'
import { type Backup, type FilePart, hashPart, readPart, renderArchiveLine } from '../documents/backup-file.ts'
import { cliError } from '../errors.ts'
import type { ApiRequest } from '../http/messages.ts'
import { refusal } from '../http/problems.ts'
import type { WaiterApi } from '../http/waiter-api.ts'

/** Only the owner may read a backup, because tokens and code can contain secrets. */
export const BACKUP_MODE = 0o600
/** The read timeout for an archive. No data arrives while the server checks it, or copies it between hosts. */
const ARCHIVE_MS = 1_800_000
const OK = 200
const NOT_FOUND = 404

/** Writes a piece of a backup. */
type Write = (piece: string | Uint8Array) => void

/**
 * Downloads the archives of a snapshot's releases. They are appended to the backup file, or saved as files in
 * `directory`, where those of earlier backups are used again.
 *
 * @returns the releases whose archive the cluster does not have
 */
export async function saveArchives(
  api: WaiterApi,
  records: ReadonlyMap<ReleaseId, ReleaseRecord>,
  { append, directory }: { readonly append: Write; readonly directory: string | undefined },
): Promise<readonly ReleaseId[]> {
  const gone: ReleaseId[] = []
  for (const [id, record] of records) {
    if (directory !== undefined && (await findFile(directory, id, record)) !== undefined) continue
    if (!(await isInCluster(api, id))) gone.push(id)
    else if (directory !== undefined) await downloadFile(api, id, directory)
    else {
      append(renderArchiveLine(id, record.bytes))
      await download(api, id, append)
    }
  }
  return gone
}

/**
 * Uploads the archives that the cluster lacks, from the backup file or else from `directory`.
 *
 * @returns each release that it has uploaded
 */
export async function* restoreArchives(api: WaiterApi, backup: Backup, directory: string): AsyncGenerator<ReleaseId> {
  for (const [id, record] of backup.records) {
    const part = backup.archives.get(id) ?? (await findFile(directory, id, record))
    if (part === undefined || (await isInCluster(api, id))) continue
    const { owners, build } = record
    const query = new URLSearchParams({ owner: owners[0] ?? '', ...(build && { build: JSON.stringify(build) }) })
    await api.call({
      method: 'PUT',
      path: `${pathOf(id)}?${query}`,
      headers: { 'content-type': 'application/gzip' },
      upload: { bytes: part.bytes, open: () => readPart(part) },
      readTimeoutMs: ARCHIVE_MS,
    })
    yield id
  }
}

/**
 * Runs `step`, an access to a backup file. If it fails, the error names the file, so that the user does not suspect the
 * cluster.
 */
export function writing<T>(file: string, step: () => T): T {
  try {
    return step()
  } catch (error) {
    throw cliError('document', `cannot write ${file}: ${(error as Error).message}`, error)
  }
}

/** Finds an archive in a directory. A file that is unreadable or damaged counts as absent. */
async function findFile(directory: string, id: ReleaseId, { bytes }: ReleaseRecord): Promise<FilePart | undefined> {
  const part = { path: fileOf(directory, id), start: 0, bytes }
  return (await hashPart(part).catch(() => undefined)) === id ? part : undefined
}

async function downloadFile(api: WaiterApi, id: ReleaseId, directory: string): Promise<void> {
  const file = fileOf(directory, id)
  writing(file, () => mkdirSync(directory, { recursive: true, mode: 0o700 }))
  using replacement = writing(file, () => new FileReplacement(file, { mode: BACKUP_MODE, isDurable: true }))
  await download(api, id, piece => writing(file, () => replacement.write(piece)))
  writing(file, () => replacement.commit())
}

async function download(api: WaiterApi, id: ReleaseId, write: Write): Promise<void> {
  const hash = createHash('sha256')
  const take = async (piece: Buffer): Promise<void> => {
    hash.update(piece)
    write(piece)
  }
  const { status } = await api.send({ method: 'GET', path: pathOf(id), readTimeoutMs: ARCHIVE_MS, download: take })
  if (toReleaseId(hash) !== id)
    throw cliError('notDone', `The download of the release ${id} failed (status ${status}). Try again.`)
}

async function isInCluster(api: WaiterApi, id: ReleaseId): Promise<boolean> {
  const request: ApiRequest = { method: 'HEAD', path: pathOf(id), readTimeoutMs: ARCHIVE_MS }
  const { status } = await api.send(request)
  if (status === OK || status === NOT_FOUND) return status === OK
  // The response to HEAD has no body, so ask again for the error's message.
  const repeated: ApiRequest = { ...request, method: 'GET', download: async () => undefined }
  const answer = await api.send(repeated)
  if (answer.status !== OK && answer.status !== NOT_FOUND) throw refusal(api.cluster, repeated, answer)
  return answer.status === OK
}

function pathOf(id: ReleaseId): string {
  return `/cluster/releases/${id}`
}

function fileOf(directory: string, id: ReleaseId): string {
  return join(directory, `${hashOf(id)}.tar.gz`)
}
