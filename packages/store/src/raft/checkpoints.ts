import { rm, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { findDiskShortage, type Logger } from '@waiter/base'
import type { KeyValueResult } from 'raft-ts'
import type { LogStorage, RaftNode, SnapshotId } from 'raft-ts/node'
import { type CheckpointFile, readCheckpoint, removeUnfinished, writeCheckpoint } from './checkpoint-file.ts'
import type { ReplicatedMap } from './replicated-map.ts'

/** A checkpoint is due when a start would have to replay this much of the snapshot and the log. */
const REPLAY_BYTES_MAX = 8 * 2 ** 20
/** A due checkpoint waits this long, which keeps it away from a start and limits how often it is written. */
const DELAY_MS = 30_000
/** A checkpoint needs room for this many snapshots, because the store has grown, and the next snapshot must fit too. */
const ROOM_SNAPSHOTS = 4
const ROOM_BYTES_MIN = 64 * 2 ** 20

export interface CheckpointsOptions {
  readonly file: CheckpointFile
  readonly machine: ReplicatedMap
  readonly storage: LogStorage
  readonly log: Logger
}

/** Starts a member from its checkpoint, and keeps that file recent. A failure only makes the next start slower. */
export class Checkpoints {
  readonly #options: CheckpointsOptions
  #node: RaftNode<KeyValueResult> | undefined
  /** The last log entry in the file. It is undefined if there is no usable file. */
  #savedIndex: number | undefined
  #replayBytes = 0
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> = Promise.resolve()

  constructor(options: CheckpointsOptions) {
    this.#options = options
    options.machine.onReplayBytes = bytes => {
      this.#replayBytes += bytes
      if (this.#replayBytes >= REPLAY_BYTES_MAX) this.#timer ??= setTimeout(() => this.#write(), DELAY_MS).unref()
    }
  }

  /** Loads the checkpoint if the log has its last entry. A replay up to there would then give the same state. */
  async load(): Promise<void> {
    const { file, machine, storage, log } = this.#options
    const fits = ({ index, term }: SnapshotId): boolean =>
      index >= (storage.snapshot?.index ?? 0) && storage.reader.term(index) === term
    try {
      machine.recover(await readCheckpoint(file, machine.packer, fits))
      this.#savedIndex = machine.recovered?.applied
    } catch (error) {
      const { code, message: cause } = error as NodeJS.ErrnoException
      if (code === 'ENOENT') return
      log.info({ file: file.path, cause }, 'cannot use the checkpoint of the store; reading the Raft snapshot instead')
    }
  }

  /** Call it when the node has started. Until then, a rejected checkpoint may be the only intact copy of the data. */
  follow(node: RaftNode<KeyValueResult>): Promise<void> {
    this.#node = node
    node.subscribe(({ kind }) => {
      if (kind === 'snapshotCreated' || kind === 'snapshotReceived') this.#removeUnusable()
    })
    this.#removeUnusable()
    return this.#writing
  }

  /** Writes a due checkpoint at once, and no later one. */
  close(): Promise<void> {
    if (this.#replayBytes >= REPLAY_BYTES_MAX) this.#write()
    this.#node = undefined
    return this.#writing
  }

  /** A file that no start can use would only keep deleted tokens and secrets on the disk. */
  #removeUnusable(): void {
    const { file, storage, log } = this.#options
    this.#writing = this.#writing
      .then(async () => {
        const isUsable = this.#savedIndex !== undefined && this.#savedIndex >= (storage.snapshot?.index ?? 0)
        if (!isUsable) await rm(file.path, { force: true })
        await removeUnfinished(file)
      })
      .catch(err => log.warn({ err, file: file.path }, 'could not remove an unusable checkpoint'))
  }

  async #requireRoom(): Promise<void> {
    const { file, storage } = this.#options
    const { path, measureDisk = statfs } = file
    const snapshot = storage.snapshot && (await storage.openSnapshot(storage.snapshot))
    await snapshot?.close()
    const bytes = Math.max(ROOM_BYTES_MIN, ROOM_SNAPSHOTS * (snapshot?.totalBytes ?? 0))
    const shortage = findDiskShortage(await measureDisk(dirname(path)), bytes)
    if (shortage !== undefined) throw new Error(`The disk is nearly full: ${shortage}.`)
  }

  #write(): void {
    const { file, machine, storage, log } = this.#options
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#node === undefined) return
    const { applied: index, conf } = this.#node
    const term = storage.reader.term(index)
    // The node, its log and its state machine disagree while a snapshot is being installed.
    if (term === undefined || index !== machine.map.applied) return
    this.#replayBytes = 0
    const checkpoint = machine.checkpoint({ index, term, conf })
    this.#writing = this.#writing
      .then(async () => {
        await this.#requireRoom()
        await writeCheckpoint(file, checkpoint)
        this.#savedIndex = index
      })
      .catch(err => log.warn({ err, file: file.path }, 'could not write a checkpoint; the next start will be slower'))
  }
}
