import { assert } from '@waiter/base'
import type { LogIndex } from '../types.ts'
import { ByteReader, BytesCutOff, type ByteWriter, encodeText, MalformedBytes } from './bytes.ts'
import type { KeyValueEntry } from './key-value-machine.ts'
import type { SessionTable } from './session-table.ts'

/*
 * The encoding of the replicated map: format number, applied index, version, digest, entry count, entries, sessions.
 */

/** The format number at the start of an encoded state. */
export const SNAPSHOT_FORMAT = 1

/** A snapshot is encoded in pieces. A piece is emitted once it has this many bytes. */
const PIECE_BYTES = 256 * 1024
/**
 * A value longer than this is emitted as a snapshot piece of its own, which avoids copying it into the shared buffer.
 */
const OWN_PIECE_CHARS = 64 * 1024

/** Yields the head that `writer` holds, then the entries and sessions. Entries are encoded lazily. */
export function* encodeEntries(
  writer: ByteWriter,
  entries: readonly KeyValueEntry[],
  sessions: Uint8Array,
): Generator<Uint8Array> {
  for (const { key, value, version } of entries) {
    writer.text(key)
    if (value.length >= OWN_PIECE_CHARS) {
      const bytes = encodeText(value)
      yield writer.varint(bytes.length).take()
      yield bytes
    } else writer.text(value)
    writer.varint(version)
    if (writer.length >= PIECE_BYTES) yield writer.take()
  }
  yield writer.raw(sessions).finish()
}

/** The content of an encoded state. */
export interface DecodedState {
  readonly applied: LogIndex
  readonly version: number
  readonly digest: number
  readonly entries: Map<string, KeyValueEntry>
  readonly sessions: SessionTable
}

/** Decodes a state from pieces of any size. It buffers no more input than one entry needs. */
export class SnapshotDecoder {
  readonly #createSessions: () => SessionTable
  readonly #packEntry: (entry: KeyValueEntry) => KeyValueEntry
  readonly #entries = new Map<string, KeyValueEntry>()
  #head: Pick<DecodedState, 'applied' | 'version' | 'digest'> | undefined
  #entriesLeft = 0
  /** The input that has not been decoded yet, because its item is incomplete. */
  #rest: Uint8Array = new Uint8Array(0)

  constructor(createSessions: () => SessionTable, packEntry: (entry: KeyValueEntry) => KeyValueEntry) {
    this.#packEntry = packEntry
    this.#createSessions = createSessions
  }

  /** @throws {MalformedBytes} when the bytes are damaged */
  push(piece: Uint8Array): void {
    const bytes = joined(this.#rest, piece)
    const reader = new ByteReader(bytes)
    let understood = 0
    while (this.#head === undefined || this.#entriesLeft > 0) {
      if (!this.#readNext(reader)) break
      understood = reader.position
    }
    this.#rest = bytes.subarray(understood)
  }

  /** @throws {MalformedBytes} if the input is incomplete */
  finish(): DecodedState {
    const reader = new ByteReader(this.#rest)
    if (this.#head === undefined || this.#entriesLeft > 0) {
      this.#readOne(reader)
      throw new MalformedBytes(`${this.#entriesLeft} entries are missing`)
    }
    const sessions = this.#createSessions()
    sessions.decode(reader)
    assert(reader.isAtEnd, 'bytes left over after a snapshot')
    return { ...this.#head, entries: this.#entries, sessions }
  }

  /** Decodes the next item. Returns false if the input ends before the item does. */
  #readNext(reader: ByteReader): boolean {
    try {
      this.#readOne(reader)
      return true
    } catch (error) {
      if (error instanceof BytesCutOff) return false
      throw error
    }
  }

  #readOne(reader: ByteReader): void {
    if (this.#head === undefined) {
      const format = reader.varint()
      assert(format === SNAPSHOT_FORMAT, `snapshot format ${format} is not known: was it written by a newer release?`)
      const head = { applied: reader.varint(), version: reader.varint(), digest: reader.varint() }
      this.#entriesLeft = reader.varint()
      this.#head = head
      return
    }
    const key = reader.text()
    this.#entries.set(key, this.#packEntry({ key, value: reader.text(), version: reader.varint() }))
    this.#entriesLeft--
  }
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  if (first.length === 0) return second
  const both = new Uint8Array(first.length + second.length)
  both.set(first)
  both.set(second, first.length)
  return both
}
