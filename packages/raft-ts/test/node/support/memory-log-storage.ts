import { assert, type Prng } from '@waiter/base'
import {
  EMPTY_HARD_STATE,
  type Entry,
  type EntryId,
  type HardState,
  type LogIndex,
  type LogReader,
} from '../../../src/index.ts'
import type { LogBatch, LogStorage, SnapshotId, SnapshotSink, SnapshotSource } from '../../../src/node/log-storage.ts'
import { LogMirror, type MirrorContent } from '../../../src/node/mirror.ts'

/** The disk of a `MemoryLogStorage`. It outlives the storage, as a disk outlives a process. */
export class MemoryDisk {
  #hardState: HardState = EMPTY_HARD_STATE
  #snapshot: SnapshotId | undefined
  /** The contiguous entries that follow the snapshot. */
  #entries: Entry[] = []
  #snapshotBytes: Uint8Array = new Uint8Array(0)
  #pending: LogBatch[] = []
  /** Increases with every crash. A storage that was opened before the crash stops working. */
  epoch = 0

  get content(): MirrorContent {
    return { hardState: this.#hardState, snapshot: this.#snapshot, entries: [...this.#entries] }
  }

  get snapshotBytes(): Uint8Array {
    return this.#snapshotBytes
  }

  /** A snapshot that was received from the leader but that no log write has installed yet. */
  incoming: { readonly id: SnapshotId; readonly bytes: Uint8Array } | undefined

  begin(batch: LogBatch): void {
    this.#pending.push(batch)
  }

  /** Makes all pending writes durable. */
  finish(): readonly LogBatch[] {
    const batches = this.#pending
    this.#pending = []
    for (const batch of batches) this.#apply(batch)
    return batches
  }

  saveSnapshot(id: SnapshotId, bytes: Uint8Array): void {
    if (id.index <= (this.#snapshot?.index ?? 0)) return
    this.#snapshotBytes = bytes
    this.#entries = this.#entries.filter(entry => entry.index > id.index)
    this.#snapshot = id
  }

  /** Simulates a crash. A random prefix of the unfinished writes survives. */
  crash(random: Prng): void {
    this.epoch++
    const pending = this.#pending
    this.#pending = []
    this.incoming = undefined
    const whole = random.below(pending.length + 1)
    for (const batch of pending.slice(0, whole)) this.#apply(batch)
    const torn = pending[whole]
    if (torn === undefined || torn.snapshot !== undefined || random.next() < 0.5) return
    const entries = torn.entries.slice(0, random.below(torn.entries.length + 1))
    // Limit the surviving commit index to the entries before the last surviving one, as in a torn write to disk (rule
    // D6).
    const last = entries.at(-1) ?? torn.entries[0]
    const commit = Math.min(torn.hardState?.commit ?? 0, (last?.index ?? Number.POSITIVE_INFINITY) - 1)
    const hardState = torn.hardState && { ...torn.hardState, commit: Math.max(commit, this.#hardState.commit) }
    this.#apply({ hardState, snapshot: undefined, entries })
  }

  #apply({ hardState, snapshot, entries }: LogBatch): void {
    if (snapshot !== undefined) {
      assert(this.incoming?.id.index === snapshot.index, `the snapshot at ${snapshot.index} was not received`)
      this.#snapshotBytes = this.incoming.bytes
      this.#snapshot = snapshot
      this.#entries = []
      this.incoming = undefined
    }
    for (const entry of entries) {
      const position = entry.index - (this.#entries[0]?.index ?? entry.index)
      if (position < this.#entries.length) this.#entries.length = Math.max(0, position)
      this.#entries.push(entry)
    }
    if (hardState !== undefined) this.#hardState = hardState
  }
}

/** A `LogStorage` backed by a `MemoryDisk`. Writes become durable at the end of the current event loop turn. */
export class MemoryLogStorage implements LogStorage {
  readonly #disk: MemoryDisk
  readonly #mirror: LogMirror
  readonly #epoch: number
  #running: Promise<void> | undefined
  #isClosed = false

  constructor(disk: MemoryDisk = new MemoryDisk()) {
    this.#disk = disk
    this.#epoch = disk.epoch
    const { content } = disk
    const { snapshot } = content
    const term = Math.max(content.hardState.term, snapshot?.term ?? 0)
    const vote = term > content.hardState.term ? 0 : content.hardState.vote
    const commit = Math.max(content.hardState.commit, snapshot?.index ?? 0)
    this.#mirror = new LogMirror({ ...content, hardState: { term, vote, commit } })
  }

  get reader(): LogReader {
    return this.#mirror.reader
  }

  get snapshot(): SnapshotId | undefined {
    return this.#mirror.snapshot
  }

  write(batch: LogBatch): Promise<void> {
    this.#check()
    this.#disk.begin(batch)
    this.#running ??= this.#finishSoon()
    return this.#running
  }

  noteCommit(commit: LogIndex): void {
    const { hardState } = this.#mirror
    if (commit > hardState.commit) this.#mirror.setHardState({ ...hardState, commit })
  }

  async saveSnapshot(id: SnapshotId, content: Iterable<Uint8Array>): Promise<void> {
    this.#check()
    const bytes = Buffer.concat([...content])
    await this.#turn()
    this.#disk.saveSnapshot(id, bytes)
    this.#mirror.saved(id)
  }

  async receiveSnapshot(id: SnapshotId): Promise<SnapshotSink> {
    this.#check()
    const pieces: Uint8Array[] = []
    return {
      write: async bytes => {
        pieces.push(Buffer.from(bytes))
      },
      finish: async () => {
        await this.#turn()
        this.#disk.incoming = { id, bytes: Buffer.concat(pieces) }
      },
      abort: async () => {
        if (this.#disk.incoming?.id === id) this.#disk.incoming = undefined
      },
    }
  }

  async openSnapshot({ index, term }: EntryId): Promise<SnapshotSource | undefined> {
    const id = this.#mirror.snapshot
    if (id === undefined || id.index !== index || id.term !== term) return undefined
    const bytes = this.#disk.snapshotBytes
    return {
      id,
      totalBytes: bytes.length,
      chunks: async function* () {
        if (bytes.length > 0) yield bytes
      },
      close: async () => undefined,
    }
  }

  async compact(through: LogIndex): Promise<void> {
    this.#mirror.compact(through)
  }

  async close(): Promise<void> {
    await this.#running
    this.#isClosed = true
  }

  async #finishSoon(): Promise<void> {
    await this.#turn()
    for (const batch of this.#disk.finish()) this.#mirror.apply(batch)
    this.#running = undefined
  }

  /** Yields to the event loop. It never resolves if the simulated process has crashed meanwhile. */
  async #turn(): Promise<void> {
    await undefined
    if (this.#epoch !== this.#disk.epoch) await new Promise<never>(() => undefined)
  }

  #check(): void {
    assert(!this.#isClosed, 'the log is closed')
  }
}
