import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { formatBytes, WaiterError } from '@waiter/base'
import { THIS_SYSTEM } from '@waiter/base/system'
import { type ArchiveFacts, type PackOptions, packFiles, UPLOAD_LIMITS } from '@waiter/releases'
import { cliError } from '../../errors.ts'
import { refusal } from '../../http/problems.ts'
import type { WaiterApi } from '../../http/waiter-api.ts'
import { unreadableFolder } from '../folder/read-project.ts'
import { withRetries } from '../retry.ts'

/** A packed folder in a temporary file. */
export interface Archive extends ArchiveFacts {
  read(): AsyncIterable<Uint8Array>
  close(): Promise<void>
}

const PIECE_BYTES = 256 * 1024
const PROGRESS_EVERY_MS = 2_000
/** After the last byte, the server checks the archive and copies it to other hosts before it answers. */
const ANSWER_MS = 600_000
const OK = 200
const CREATED = 201

/** Packs files into a temporary file that has no name, so that it disappears however this process ends. */
export async function packArchive(options: Omit<PackOptions, 'limits'>): Promise<Archive> {
  const path = join(tmpdir(), `waiter-release-${randomUUID()}`)
  const file = await open(path, 'wx+', 0o600).catch(refuseTemporaryFile)
  try {
    await unlink(path)
    const append = (piece: Buffer): Promise<void> => file.writeFile(piece).catch(refuseTemporaryFile)
    const output = new Writable({ write: (piece, _, done) => void append(piece).then(() => done(), done) })
    const facts = await packFiles({ ...options, limits: UPLOAD_LIMITS }, output)
    return { ...facts, read: () => readPieces(file), close: () => file.close() }
  } catch (error) {
    await file.close()
    throw error instanceof WaiterError ? error : unreadableFolder(error)
  }
}

function refuseTemporaryFile(error: Error): never {
  const advice = `Free some space there, or name another directory in ${THIS_SYSTEM.temporaryVariable}.`
  throw cliError('notDone', `cannot write the archive in ${tmpdir()}: ${error.message}. ${advice}`, error)
}

async function* readPieces(file: FileHandle): AsyncGenerator<Uint8Array> {
  for (let position = 0; ;) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(PIECE_BYTES), 0, PIECE_BYTES, position)
    if (bytesRead === 0) return
    position += bytesRead
    yield buffer.subarray(0, bytesRead)
  }
}

/** Uploads an archive unless the cluster has it already. Returns true if it was uploaded. */
export async function uploadArchive(
  api: WaiterApi,
  token: string,
  archive: Archive,
  tell: (text: string) => void,
): Promise<boolean> {
  const path = `/releases/${archive.id}?${new URLSearchParams({ token })}`
  return await withRetries(tell, async () => {
    // A refused HEAD has no body, so the PUT is sent to get the reason.
    if ((await api.send({ method: 'HEAD', path })).status === OK) return false
    tell(`Uploading ${formatBytes(archive.bytes)}.`)
    const upload = {
      bytes: archive.bytes,
      open: () => Readable.from(withProgress(archive, tell), { objectMode: false }),
    }
    const headers = { 'content-type': 'application/gzip' }
    const request = { method: 'PUT', path, headers, upload, readTimeoutMs: ANSWER_MS } as const
    const answer = await api.send(request)
    if (answer.status !== OK && answer.status !== CREATED) throw refusal(api.cluster, request, answer)
    return true
  })
}

async function* withProgress(archive: Archive, tell: (text: string) => void): AsyncGenerator<Uint8Array> {
  let sent = 0
  let toldMs = performance.now()
  for await (const piece of archive.read()) {
    yield piece
    sent += piece.length
    if (performance.now() - toldMs < PROGRESS_EVERY_MS) continue
    toldMs = performance.now()
    tell(`Uploaded ${Math.floor((100 * sent) / archive.bytes)} %.`)
  }
}
