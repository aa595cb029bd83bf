import { join } from 'node:path'
import { assert } from '@waiter/base'
import type { HardState, LogIndex } from '../../index.ts'
import type { AppendFile, FileSystem } from './file-system.ts'
import { encodeSegmentHead, LOG_FORMAT, RECORD, RecordWriter } from './records.ts'
import { type Recovered, type Segment, segmentName } from './recovery.ts'

/** The buffer size for copying a file. */
const COPY_BYTES: number = 4 * 1024 * 1024

/** The options of a log's segment files. */
export interface SegmentsOptions {
  readonly directory: string
  readonly fileSystem: FileSystem
  /** Returns a new random checksum salt for each file. See `records.ts`. */
  readonly newSalt: () => number
}

/**
 * The segment files of one log. Only the last is written; the others are kept until compaction. Calls must not overlap.
 */
export class Segments {
  readonly #options: SegmentsOptions
  readonly #segments: Segment[]
  #file: AppendFile | undefined
  /** The size of the last file. */
  #bytes: number
  #durableBytes: number

  constructor(options: SegmentsOptions, found: { readonly segments: readonly Segment[]; readonly bytes: number }) {
    this.#options = options
    this.#segments = [...found.segments]
    this.#bytes = found.bytes
    this.#durableBytes = found.bytes
  }

  get count(): number {
    return this.#segments.length
  }

  get bytes(): number {
    return this.#bytes
  }

  get durableBytes(): number {
    return this.#durableBytes
  }

  get salt(): number {
    return this.#last.salt
  }

  /**
   * Opens the last file for appending, truncated to its valid and durable part. Creates the first file if none exists.
   */
  async open({ hardState, isTorn, isDoubtful }: Pick<Recovered, 'hardState' | 'isTorn' | 'isDoubtful'>): Promise<void> {
    if (this.#segments.length === 0) {
      await this.rotate(hardState)
      return
    }
    if (isDoubtful) {
      await this.#writeAnew()
      return
    }
    const file = await this.#options.fileSystem.open(this.#path(this.#last), 'append')
    this.#file = file
    if (isTorn) await file.truncate(this.#bytes)
    // Unsynced data of a killed process is readable but can still be lost. Sync it before anything depends on it.
    await file.sync()
    await this.#options.fileSystem.syncDirectory(this.#options.directory)
  }

  /**
   * Replaces the last file with a copy. After a failed sync, Linux marks the unwritten pages as clean: they stay
   * readable until a power failure, and later syncs succeed. Only rewritten data is certainly durable.
   */
  async #writeAnew(): Promise<void> {
    const { directory, fileSystem } = this.#options
    const path = this.#path(this.#last)
    const source = await fileSystem.openRead(path)
    assert(source !== undefined, `${path} was read and is gone: does another process use this directory?`)
    const copy = await fileSystem.open(`${path}.tmp`, 'create')
    try {
      for (let at = 0; at < this.#bytes;) {
        const piece = await source.read(at, Math.min(COPY_BYTES, this.#bytes - at))
        assert(piece.length > 0, `${path} has become shorter: does another process use this directory?`)
        await copy.append(piece)
        at += piece.length
      }
    } finally {
      await source.close()
    }
    await copy.sync()
    await fileSystem.rename(`${path}.tmp`, path)
    await fileSystem.syncDirectory(directory)
    this.#file = copy
  }

  /** Appends records that were encoded with the current `salt`. */
  async append(bytes: Uint8Array, lastIndex: LogIndex): Promise<void> {
    assert(this.#file !== undefined, 'the log is not open')
    await this.#file.append(bytes)
    this.#bytes += bytes.length
    this.#last.lastIndex = Math.max(this.#last.lastIndex, lastIndex)
  }

  async sync(): Promise<void> {
    assert(this.#file !== undefined, 'the log is not open')
    const bytes = this.#bytes
    await this.#file.sync()
    this.#durableBytes = bytes
  }

  /**
   * Starts a new file after the old one is durable. The new file gets its final name only once its header is durable,
   * so every named file has a header.
   */
  async rotate(hardState: HardState): Promise<void> {
    const { directory, fileSystem, newSalt } = this.#options
    if (this.#file !== undefined) {
      await this.sync()
      await this.#file.close()
    }
    const sequence = (this.#segments.at(-1)?.sequence ?? 0) + 1
    const segment: Segment = { sequence, salt: newSalt(), lastIndex: 0 }
    const path = this.#path(segment)
    const file = await fileSystem.open(`${path}.tmp`, 'create')
    const payload = encodeSegmentHead({ ...hardState, format: LOG_FORMAT, sequence, salt: segment.salt })
    const head = new RecordWriter(0).add(RECORD.segmentHead, payload).finish()
    await file.append(head)
    await file.sync()
    await fileSystem.rename(`${path}.tmp`, path)
    await fileSystem.syncDirectory(directory)
    this.#file = file
    this.#segments.push(segment)
    this.#bytes = head.length
    this.#durableBytes = head.length
  }

  /** Marks all existing entries as obsolete, because a snapshot has replaced the log. */
  forgetAll(): void {
    for (const segment of this.#segments) segment.lastIndex = 0
  }

  /** Deletes the oldest files that hold no entry after `through`, but never the current file. */
  async dropThrough(through: LogIndex): Promise<void> {
    while (this.#segments.length > 1 && this.#segments[0]!.lastIndex <= through) {
      const [oldest] = this.#segments.splice(0, 1)
      await this.#options.fileSystem.remove(this.#path(oldest!))
      // Sync the directory after each removal. Otherwise a crash could undo the removal of an older file but not of a
      // newer one, and the gap in the file numbers would look like corruption.
      await this.#options.fileSystem.syncDirectory(this.#options.directory)
    }
  }

  async close(): Promise<void> {
    await this.#file?.close()
    this.#file = undefined
  }

  get #last(): Segment {
    return this.#segments.at(-1)!
  }

  #path({ sequence }: Segment): string {
    return join(this.#options.directory, segmentName(sequence))
  }
}
