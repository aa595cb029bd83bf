import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { assert, type Logger, silentLogger } from '@waiter/base'
import { ByteWriter, type EntryId, type HardState, type LogIndex, type LogReader } from '../../index.ts'
import { logFailed, logInUse, RaftNodeError } from '../errors.ts'
import type { LogBatch, LogStorage, SnapshotId, SnapshotSink, SnapshotSource } from '../log-storage.ts'
import { LogMirror } from '../mirror.ts'
import type { FileSystem, LockOutcome } from './file-system.ts'
import { nodeFileSystem } from './node-file-system.ts'
import { encodeEntry, encodeState, RECORD, RecordWriter } from './records.ts'
import { type Recovered, recover } from './recovery.ts'
import { Segments } from './segments.ts'
import { openSnapshotFile, SnapshotWriter, snapshotName } from './snapshot-file.ts'

/** The location of a log, and the parts that tests replace. */
export interface WalOptions {
  /** The log's directory, which is created if it is missing. Only this node may use it. */
  readonly directory: string
  readonly fileSystem?: FileSystem
  readonly log?: Logger
  /** The size at which a new segment file is started. The last batch of a segment may exceed it. */
  readonly segmentBytesMax?: number
  /** Returns a new random 32-bit checksum salt. See `records.ts`. */
  readonly newSalt?: () => number
}

/** The default segment size: large enough that rotation is rare, and small enough that compaction frees space soon. */
const SEGMENT_BYTES_MAX: number = 64 * 1024 * 1024

/** The process that has locked this file owns the directory. */
const LOCK_NAME = 'lock'

type HeldLock = Extract<LockOutcome, { kind: 'locked' }>

type WalParts = Required<Pick<WalOptions, 'directory' | 'fileSystem' | 'segmentBytesMax'>> & { readonly lock: HeldLock }

/** The metrics of the log's disk operations. */
export interface WalMetrics {
  readonly syncs: number
  readonly segments: number
}

/**
 * Opens the write-ahead log of one node: reads it, truncates an unfinished last write, and syncs the rest.
 *
 * @throws {RaftNodeError} `RAFT_LOG_IN_USE` when another process has locked the directory; `RAFT_LOG_CORRUPT` when
 * durable data is missing
 */
export async function openWal(options: WalOptions): Promise<WalLogStorage> {
  const { directory, fileSystem = nodeFileSystem } = options
  await fileSystem.makeDirectory(directory)
  const lock = await fileSystem.lock(join(directory, LOCK_NAME))
  if (lock.kind === 'held') throw logInUse(directory, lock.by)
  try {
    return await openLocked(options, lock)
  } catch (error) {
    lock.release()
    throw error
  }
}

async function openLocked(options: WalOptions, lock: HeldLock): Promise<WalLogStorage> {
  const { directory, fileSystem = nodeFileSystem, log = silentLogger } = options
  const { segmentBytesMax = SEGMENT_BYTES_MAX, newSalt = () => randomInt(2 ** 32) } = options
  const recovered = await recover(fileSystem, directory, log)
  for (const name of recovered.leftovers) await fileSystem.remove(join(directory, name))
  const found = { segments: recovered.segments, bytes: recovered.lastSegmentBytes }
  const segments = new Segments({ directory, fileSystem, newSalt }, found)
  await segments.open(recovered)
  const storage = new WalLogStorage({ directory, fileSystem, segmentBytesMax, lock }, segments, recovered)
  if (recovered.needsInstallRecord) {
    await storage.write({ hardState: recovered.hardState, snapshot: recovered.snapshot, entries: [] })
  }
  return storage
}

interface Job {
  /** Undefined for a write of only the commit index, which needs no sync. */
  readonly batch: LogBatch | undefined
  resolve(): void
  reject(error: unknown): void
}

/** The write-ahead log of one node. Use `openWal` to create it. */
export class WalLogStorage implements LogStorage {
  readonly #options: WalParts
  readonly #segments: Segments
  readonly #mirror: LogMirror
  /** The hard state of the last batch that was passed to the disk. */
  #writtenState: HardState
  #queue: Job[] = []
  #running: Promise<void> | undefined
  #failure: RaftNodeError | undefined
  #isClosed = false
  #syncs = 0

  constructor(options: WalParts, segments: Segments, recovered: Recovered) {
    this.#options = options
    this.#segments = segments
    this.#mirror = new LogMirror(recovered)
    this.#writtenState = recovered.hardState
  }

  get reader(): LogReader {
    return this.#mirror.reader
  }

  get snapshot(): SnapshotId | undefined {
    return this.#mirror.snapshot
  }

  get metrics(): WalMetrics {
    return { syncs: this.#syncs, segments: this.#segments.count }
  }

  write(batch: LogBatch): Promise<void> {
    return this.#enqueue(batch)
  }

  noteCommit(commit: LogIndex): void {
    const { hardState } = this.#mirror
    if (commit <= hardState.commit || this.#failure !== undefined || this.#isClosed) return
    this.#mirror.setHardState({ ...hardState, commit })
    // Ignore the rejection here. A failed write is remembered, and the next call to this storage throws its error.
    this.#enqueue(undefined).catch(() => undefined)
  }

  async saveSnapshot(id: SnapshotId, content: Iterable<Uint8Array>): Promise<void> {
    await this.#guard(async () => {
      const writer = await this.#createSnapshot(id)
      for (const bytes of content) await writer.write(bytes)
      await writer.finish()
      await this.#nameSnapshot(id)
      const previous = this.#mirror.snapshot
      this.#mirror.saved(id)
      // Remove whichever is older of the previous snapshot and the one just saved. The one just saved can be the older,
      // if the leader has sent a newer snapshot meanwhile.
      await this.#removeIfSuperseded(previous)
      await this.#removeIfSuperseded(id)
    })
  }

  async receiveSnapshot(id: SnapshotId): Promise<SnapshotSink> {
    const writer = await this.#guard(() => this.#createSnapshot(id))
    const { fileSystem } = this.#options
    let isOpen = true
    return {
      write: bytes => this.#guard(() => writer.write(bytes)),
      finish: () =>
        this.#guard(async () => {
          isOpen = false
          await writer.finish()
        }),
      abort: () =>
        this.#guard(async () => {
          if (isOpen) await writer.close()
          isOpen = false
          await fileSystem.remove(this.#temporaryPath(id))
        }),
    }
  }

  async openSnapshot({ index, term }: EntryId): Promise<SnapshotSource | undefined> {
    const newest = this.#mirror.snapshot
    if (newest === undefined || !isSame(newest, { index, term })) return undefined
    return openSnapshotFile(this.#options.fileSystem, this.#options.directory, newest)
  }

  async compact(through: LogIndex): Promise<void> {
    this.#mirror.compact(through)
    await this.#guard(() => this.#segments.dropThrough(through))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#running
    try {
      await this.#segments.close()
    } finally {
      this.#options.lock.release()
    }
  }

  #enqueue(batch: LogBatch | undefined): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    assert(!this.#isClosed, 'the log is closed')
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#queue.push({ batch, resolve, reject })
    this.#running ??= this.#run()
    return promise
  }

  // Writes all jobs that were queued while the disk was busy, with a single sync (group commit).
  async #run(): Promise<void> {
    // Yield before the first write, so that other writes queued by the currently running code share its fsync.
    await undefined
    while (this.#queue.length > 0) {
      const jobs = this.#queue
      this.#queue = []
      try {
        if (this.#failure === undefined) await this.#carryOut(jobs)
      } catch (error) {
        this.#fail(error)
      }
      const failure = this.#failure
      for (const job of jobs) failure === undefined ? job.resolve() : job.reject(failure)
    }
    this.#running = undefined
  }

  async #carryOut(jobs: readonly Job[]): Promise<void> {
    const batches = jobs.flatMap(({ batch }) => batch ?? [])
    for (const { snapshot } of batches) if (snapshot !== undefined) await this.#nameSnapshot(snapshot)
    if (this.#segments.bytes >= this.#options.segmentBytesMax) await this.#segments.rotate(this.#writtenState)
    // Write the commit index on its own only if there is no batch to carry it.
    if (batches.length === 0)
      await this.#append({ hardState: this.#mirror.hardState, snapshot: undefined, entries: [] })
    for (const batch of batches) await this.#append(batch)
    if (batches.length === 0) return
    await this.#segments.sync()
    this.#syncs++
    for (const batch of batches) await this.#becomeDurable(batch)
  }

  async #append({ hardState, snapshot, entries }: LogBatch): Promise<void> {
    const writer = new RecordWriter(this.#segments.salt)
    const state = hardState ?? { ...this.#writtenState, commit: this.#mirror.hardState.commit }
    // Adds a state record whose commit index covers only the entries written before it, because a crash may keep only
    // the start of a batch.
    const addState = (before: LogIndex): void => {
      const commit = Math.max(this.#writtenState.commit, Math.min(state.commit, before))
      this.#writtenState = { term: state.term, vote: state.vote, commit }
      writer.add(RECORD.state, encodeState({ ...this.#writtenState, durableBytes: this.#segments.durableBytes }))
    }
    addState(Math.min(this.#mirror.lastIndex, (entries[0]?.index ?? Number.POSITIVE_INFINITY) - 1))
    if (snapshot !== undefined) {
      const id = new ByteWriter().varint(snapshot.index).varint(snapshot.term).finish()
      writer.add(RECORD.snapshotInstalled, id)
      this.#segments.forgetAll()
    }
    for (const entry of entries) {
      // Every prefix of the batch that holds a membership change must record that the previous change is committed
      // (rule D6).
      if (entry.kind === 'confChange' && this.#writtenState.commit < state.commit) addState(entry.index - 1)
      writer.add(RECORD.entry, encodeEntry(entry))
    }
    const last = entries.at(-1)?.index ?? 0
    if (Math.min(state.commit, last) > this.#writtenState.commit) addState(last)
    const bytes = writer.finish()
    await this.#segments.append(bytes, last)
  }

  async #becomeDurable(batch: LogBatch): Promise<void> {
    const previous = this.#mirror.snapshot
    this.#mirror.apply(batch)
    if (batch.snapshot !== undefined) await this.#removeIfSuperseded(previous)
  }

  #createSnapshot(id: SnapshotId): Promise<SnapshotWriter> {
    return SnapshotWriter.create(this.#options.fileSystem, this.#temporaryPath(id), id)
  }

  async #nameSnapshot(id: SnapshotId): Promise<void> {
    // Skip the rename if this snapshot is already stored under its final file name.
    if (isSame(this.#mirror.snapshot, id)) return
    const { directory, fileSystem } = this.#options
    await fileSystem.rename(this.#temporaryPath(id), join(directory, snapshotName(id)))
    await fileSystem.syncDirectory(directory)
  }

  // Removes a snapshot once a newer one is durable. The removal needs no sync, because a restart repeats it.
  async #removeIfSuperseded(id: SnapshotId | undefined): Promise<void> {
    if (id === undefined || isSame(this.#mirror.snapshot, id)) return
    await this.#options.fileSystem.remove(join(this.#options.directory, snapshotName(id)))
  }

  #temporaryPath(id: EntryId): string {
    return `${join(this.#options.directory, snapshotName(id))}.tmp`
  }

  async #guard<T>(run: () => Promise<T>): Promise<T> {
    if (this.#failure !== undefined) throw this.#failure
    try {
      return await run()
    } catch (error) {
      throw this.#fail(error)
    }
  }

  // Marks the storage as failed for good. After a disk error it is unknown which data reached the disk, even if a retry
  // succeeds (rule D8).
  #fail(error: unknown): RaftNodeError {
    this.#failure ??= error instanceof RaftNodeError ? error : logFailed(this.#options.directory, error)
    return this.#failure
  }
}

function isSame(a: EntryId | undefined, b: EntryId): boolean {
  return a?.index === b.index && a.term === b.term
}
