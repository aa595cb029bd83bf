import type { LogIndex } from '../types.ts'
import { ByteReader, ByteWriter, MalformedBytes } from './bytes.ts'

/** The id of a client session: the log index of the command that opened it, so it is unique. 0 means no session. */
export type SessionId = LogIndex

/** The commands of the replicated map. */
export type KeyValueCommand =
  /** Opens a session. It is safe to retry, because a duplicate session is eventually evicted as unused. */
  | { readonly kind: 'openSession' }
  /** Closes a session and discards its cached results. */
  | { readonly kind: 'closeSession'; readonly session: SessionId }
  | WriteCommand
  | WriteAllCommand

/** Writes or deletes one key. */
export interface WriteCommand extends SessionCommand, KeyWrite {
  readonly kind: 'write'
}

/** Writes or deletes several keys atomically. Nothing changes if any key has an unexpected version (rule K10). */
export interface WriteAllCommand extends SessionCommand {
  readonly kind: 'writeAll'
  /** One or more writes, each to a different key. */
  readonly writes: readonly KeyWrite[]
}

/** The session data that makes a command safe to retry. */
interface SessionCommand {
  /** The session, or 0 for none. A command without a session could be applied twice, so it must not be retried. */
  readonly session: SessionId
  /** The command's sequence number, unique within its session. A retry uses the same number. */
  readonly sequence: number
  /** The lowest sequence number that the client may still retry. Results of earlier commands can be discarded. */
  readonly firstPending: number
}

/** A write of one key. */
export interface KeyWrite {
  readonly key: string
  /** The version that the key must have. 0 means that it must not exist, and undefined accepts any version. */
  readonly expected: number | undefined
  /** The new value, or undefined to delete the key. */
  readonly value: string | undefined
}

const OPEN = 1
const CLOSE = 2
const WRITE = 3
const WRITE_ALL = 4
const HAS_EXPECTED = 1
const HAS_VALUE = 2

/** Encodes a command as the data of a log entry. */
export function encodeCommand(command: KeyValueCommand): Uint8Array {
  const writer = new ByteWriter()
  if (command.kind === 'openSession') return writer.varint(OPEN).finish()
  if (command.kind === 'closeSession') return writer.varint(CLOSE).varint(command.session).finish()
  writer.varint(command.kind === 'write' ? WRITE : WRITE_ALL)
  writer.varint(command.session).varint(command.sequence).varint(command.firstPending)
  if (command.kind === 'write') encodeWrite(writer, command)
  else {
    writer.varint(command.writes.length)
    for (const write of command.writes) encodeWrite(writer, write)
  }
  return writer.finish()
}

function encodeWrite(writer: ByteWriter, { key, expected, value }: KeyWrite): void {
  const flags = (expected === undefined ? 0 : HAS_EXPECTED) + (value === undefined ? 0 : HAS_VALUE)
  writer.text(key).varint(flags)
  if (expected !== undefined) writer.varint(expected)
  if (value !== undefined) writer.text(value)
}

function decodeWrite(reader: ByteReader): KeyWrite {
  const key = reader.text()
  const flags = reader.varint()
  const expected = (flags & HAS_EXPECTED) === 0 ? undefined : reader.varint()
  const value = (flags & HAS_VALUE) === 0 ? undefined : reader.text()
  return { key, expected, value }
}

/**
 * Decodes the output of `encodeCommand`.
 *
 * @throws {MalformedBytes} if the data is not a valid command
 */
export function decodeCommand(data: Uint8Array): KeyValueCommand {
  const reader = new ByteReader(data)
  const tag = reader.varint()
  if (tag === OPEN) return { kind: 'openSession' }
  if (tag === CLOSE) return { kind: 'closeSession', session: reader.varint() }
  if (tag !== WRITE && tag !== WRITE_ALL)
    throw new MalformedBytes(`unknown command ${tag}: was it written by a newer release?`)
  const session = reader.varint()
  const sequence = reader.varint()
  const firstPending = reader.varint()
  if (tag === WRITE) return { kind: 'write', session, sequence, firstPending, ...decodeWrite(reader) }
  const writes: KeyWrite[] = []
  for (let left = reader.varint(); left > 0; left--) writes.push(decodeWrite(reader))
  return { kind: 'writeAll', session, sequence, firstPending, writes }
}
