/**
 * A checkpoint holds a member's state as it lies in memory, so that a start need not compress the snapshot and the log
 * again. It is only a cache: it is never synced or sent, and earlier releases ignore it. The file consists of frames,
 * each with its length and CRC-32: the head, the state without its entries, and the blocks of entries.
 */
import { type FileHandle, open, rename, rm, writeFile } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import type { MeasureDisk } from '@waiter/base'
import type { SnapshotId } from 'raft-ts/node'
import { createBufferSweeper } from '../buffer-sweeper.ts'
import type { Versioned } from '../key-value-store.ts'
import { type EntryPacker, findUsedDictionaries, writeBlocks } from '../packed-entries.ts'

const FRAME_HEAD_BYTES = 8

export interface CheckpointFile {
  readonly path: string
  /** Names the Raft group and the release. The file of another writer is not used. */
  readonly writer: string
  readonly measureDisk?: MeasureDisk
}

export interface Checkpoint {
  /** The last applied entry of the log. */
  readonly id: SnapshotId
  /** The state machine's encoded state without its entries. */
  readonly rest: Uint8Array
  readonly entries: readonly Versioned[]
}

interface Head {
  readonly writer: string
  readonly id: SnapshotId
  readonly count: number
}

export async function writeCheckpoint(
  { path, writer }: CheckpointFile,
  { id, rest, entries }: Checkpoint,
): Promise<void> {
  const head: Head = { writer, id, count: entries.length }
  const temporary = `${path}.tmp`
  try {
    const blocks = writeBlocks(entries, await findUsedDictionaries(entries))
    const frames = frameAll([Buffer.from(JSON.stringify(head)), rest], blocks)
    await writeFile(temporary, frames, { mode: 0o600 })
    await rename(temporary, path)
  } finally {
    await rm(temporary, { force: true })
  }
}

/** Removes what a crash during `writeCheckpoint` has left. */
export function removeUnfinished({ path }: CheckpointFile): Promise<void> {
  return rm(`${path}.tmp`, { force: true })
}

/** @throws {Error} if the file is missing, damaged or from another writer, or if `fits` refuses it */
export async function readCheckpoint(
  { path, writer }: CheckpointFile,
  packer: EntryPacker,
  fits: (id: SnapshotId) => boolean,
): Promise<Checkpoint> {
  await using file = await open(path)
  const { size } = await file.stat()
  const head = JSON.parse(String(await readFrame(file, size))) as Head
  if (head.writer !== writer) throw new Error('It is from another release or cluster.')
  if (!fits(head.id)) throw new Error('The Raft log does not continue from it.')
  const rest = await readFrame(file, size)
  const sweep = createBufferSweeper()
  const entries: Versioned[] = []
  while (entries.length < head.count) {
    const block = await readFrame(file, size)
    entries.push(...packer.readBlock(block))
    sweep(block.length)
  }
  return { id: head.id, rest, entries }
}

function* frameAll(...parts: readonly Iterable<Uint8Array>[]): Generator<Uint8Array> {
  const sweep = createBufferSweeper()
  for (const part of parts)
    for (const content of part) {
      const head = Buffer.alloc(FRAME_HEAD_BYTES)
      head.writeUInt32LE(crc32(content), head.writeUInt32LE(content.length))
      yield* [head, content]
      sweep(content.length)
    }
}

async function readFrame(file: FileHandle, bytesMax: number): Promise<Buffer> {
  const { buffer: head } = await file.read(Buffer.alloc(FRAME_HEAD_BYTES))
  const [length, checksum] = [head.readUInt32LE(0), head.readUInt32LE(4)]
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(Math.min(length, bytesMax)))
  if (length === 0 || bytesRead !== length || crc32(buffer) !== checksum) throw new Error('It is damaged.')
  return buffer
}
