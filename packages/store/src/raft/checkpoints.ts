import { rm } from 'node:fs/promises'
import type { Logger } from '@waiter/base'
import type { KeyValueResult } from 'raft-ts'
import type { LogStorage, RaftNode, SnapshotId } from 'raft-ts/node'
import { type CheckpointFile, readCheckpoint, writeCheckpoint } from './checkpoint-file.ts'
import type { ReplicatedMap } from './replicated-map.ts'

/** A checkpoint is due when a start would have to replay this much of the snapshot and the log. */
const REPLAY_BYTES_MAX = 8 * 2 ** 20
/** A due checkpoint waits this long, which keeps it away from a start and limits how often it is written. */
const DELAY_MS = 30_000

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
    } catch (error) {
      const { code, message: cause } = error as NodeJS.ErrnoException
      if (code === 'ENOENT') return
      log.info({ file: file.path, cause }, 'cannot use the checkpoint of the store; reading the Raft snapshot instead')
      await rm(file.path, { force: true }).catch(() => undefined)
    }
  }

  follow(node: RaftNode<KeyValueResult>): void {
    this.#node = node
  }

  /** Writes a due checkpoint at once, and no later one. */
  close(): Promise<void> {
    if (this.#replayBytes >= REPLAY_BYTES_MAX) this.#write()
    this.#node = undefined
    return this.#writing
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
      .then(() => writeCheckpoint(file, checkpoint))
      .catch(err => log.warn({ err, file: file.path }, 'could not write a checkpoint; the next start will be slower'))
  }
}
