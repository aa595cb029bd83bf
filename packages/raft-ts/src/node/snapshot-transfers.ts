import { crc32c } from '@waiter/base'
import { type MsgSnap, NO_DATA } from '../index.ts'
import { RaftNodeError } from './errors.ts'
import type { LogStorage, SnapshotId, SnapshotSource } from './log-storage.ts'
import type { SnapshotChunk, Transport } from './transport.ts'

/** The part of a node that a transfer uses. */
export interface TransferContext {
  readonly storage: LogStorage
  readonly transport: Transport
  /** A transfer that takes longer is aborted. */
  readonly timeoutTicks: number
  /** A transfer that makes no progress for this long is aborted, because the peer may have failed silently. */
  readonly stallTicks: number
  /** Larger snapshots are rejected before they use disk space. */
  readonly maxSnapshotBytes: number
}

interface Transfer {
  readonly abort: AbortController
  readonly deadlineTick: number
  /** The tick of the last progress. */
  movedTick: number
}

/** The running snapshot transfers: at most one to each peer, which the core ensures, and at most one incoming. */
export class SnapshotTransfers {
  readonly #context: TransferContext
  /** The active transfers in both directions. */
  readonly #moving = new Set<Transfer>()
  #incoming: SnapshotId | undefined
  #tick = 0

  constructor(context: TransferContext) {
    this.#context = context
  }

  get isIdle(): boolean {
    return this.#moving.size === 0
  }

  tick(): void {
    this.#tick++
    for (const { abort, deadlineTick, movedTick } of this.#moving) {
      if (deadlineTick <= this.#tick) abort.abort(failed('It took too long.'))
      else if (this.#tick - movedTick >= this.#context.stallTicks) abort.abort(failed('Nothing moved for too long.'))
    }
  }

  abortAll(): void {
    for (const { abort } of this.#moving) abort.abort(failed('This node is stopping.'))
  }

  /** Sends the snapshot that `message` refers to. Rejects if the transfer fails. */
  async send(message: MsgSnap): Promise<void> {
    const { storage, transport } = this.#context
    const source = await storage.openSnapshot(message.snapshot)
    if (source === undefined) throw failed(`The one at entry ${message.snapshot.index} was replaced by a newer one.`)
    const transfer = this.#begin()
    try {
      const chunks = this.#watched(chunksOf(source), transfer)
      await transport.sendSnapshot(withoutContent(message), chunks, transfer.abort.signal)
    } finally {
      this.#moving.delete(transfer)
      await source.close()
    }
  }

  /**
   * Writes an incoming snapshot to disk. No other is accepted until `done`, because the core may be about to install
   * it.
   *
   * @returns a handle that discards the snapshot if the core rejects it
   */
  async receive(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>): Promise<{ discard(): Promise<void> }> {
    if (this.#incoming !== undefined) throw failed('Another one is being received.')
    const { index, term, conf } = message.snapshot
    this.#incoming = { index, term, conf }
    const transfer = this.#begin()
    try {
      const sink = await this.#context.storage.receiveSnapshot(this.#incoming)
      try {
        const pieces = checked(this.#watched(chunks, transfer), this.#context.maxSnapshotBytes)
        for await (const bytes of pieces) await sink.write(bytes)
        await sink.finish()
      } catch (error) {
        await sink.abort()
        throw error
      }
      return { discard: () => sink.abort() }
    } catch (error) {
      this.done()
      throw error
    } finally {
      this.#moving.delete(transfer)
    }
  }

  /** Called when the received snapshot has been installed or discarded. */
  done(): void {
    this.#incoming = undefined
  }

  #begin(): Transfer {
    const deadlineTick = this.#tick + this.#context.timeoutTicks
    const transfer = { abort: new AbortController(), deadlineTick, movedTick: this.#tick }
    this.#moving.add(transfer)
    return transfer
  }

  // Records the progress of each chunk, and stops waiting for chunks once the transfer is aborted.
  async *#watched(chunks: AsyncIterable<SnapshotChunk>, transfer: Transfer): AsyncGenerator<SnapshotChunk> {
    const { signal } = transfer.abort
    const iterator = chunks[Symbol.asyncIterator]()
    const { promise: givenUp, reject } = Promise.withResolvers<never>()
    givenUp.catch(() => undefined)
    const onAbort = (): void => reject(signal.reason)
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    try {
      for (;;) {
        const next = await Promise.race([iterator.next(), givenUp])
        if (next.done === true) return
        transfer.movedTick = this.#tick
        yield next.value
      }
    } finally {
      signal.removeEventListener('abort', onAbort)
      // Close the chunk iterator without awaiting the result: if the iterator is stuck waiting for a chunk, `return()`
      // would hang too.
      iterator.return?.().catch(() => undefined)
    }
  }
}

async function* chunksOf(source: SnapshotSource): AsyncGenerator<SnapshotChunk> {
  const { totalBytes } = source
  let offset = 0
  for await (const bytes of source.chunks()) {
    yield { offset, bytes, crc32c: crc32c(bytes), totalBytes }
    offset += bytes.length
  }
  if (offset === 0) yield { offset: 0, bytes: NO_DATA, crc32c: crc32c(NO_DATA), totalBytes: 0 }
}

// Passes the chunks on, and throws unless they are in order, intact and complete.
async function* checked(chunks: AsyncIterable<SnapshotChunk>, maxBytes: number): AsyncGenerator<Uint8Array> {
  let offset = 0
  let total: number | undefined
  for await (const chunk of chunks) {
    total ??= chunk.totalBytes
    if (total > maxBytes) throw failed(`It has ${total} bytes, more than the limit of ${maxBytes}.`)
    if (chunk.totalBytes !== total || chunk.offset !== offset) throw failed(`A piece is missing at byte ${offset}.`)
    if (crc32c(chunk.bytes) !== chunk.crc32c) throw failed(`The piece at byte ${offset} is damaged.`)
    offset += chunk.bytes.length
    if (offset > total) throw failed('It is longer than announced.')
    yield chunk.bytes
  }
  if (total === undefined || offset !== total)
    throw failed(`It ended at byte ${offset} of ${total ?? 'an unknown total'}.`)
}

function withoutContent(message: MsgSnap): MsgSnap {
  return { ...message, snapshot: { ...message.snapshot, data: NO_DATA } }
}

function failed(why: string): RaftNodeError {
  return new RaftNodeError(`The snapshot was not transferred. ${why}`, { code: 'RAFT_SNAPSHOT_FAILED' })
}
