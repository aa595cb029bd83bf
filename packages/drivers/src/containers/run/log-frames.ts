/** Each piece of a container's output follows a head with its stream and its length. */
const HEAD_BYTES = 8
const LENGTH_AT = 4
const STDERR = 2
/** Both engines split long lines into pieces of at most 16 KiB. */
const FRAME_BYTES_MAX = 1024 * 1024
const SPACE = 0x20

export type StreamName = 'stdout' | 'stderr'

/** A piece of output, and the second in which it was written. Podman 4 tells no finer time. */
export interface LogFrame {
  readonly stream: StreamName
  readonly second: number
  readonly bytes: Buffer
}

/** How far each stream has been copied: the second of its last piece, and the number of pieces in that second. */
export type LogPosition = Readonly<Record<StreamName, readonly [second: number, count: number]>>

export const LOG_START: LogPosition = { stdout: [0, 0], stderr: [0, 0] }

/**
 * Splits the answer of `GET /containers/NAME/logs?timestamps=true` into pieces. `rest` is an incomplete one.
 *
 * @throws Error if the bytes have another format
 */
export function splitFrames(buffer: Buffer): { readonly frames: readonly LogFrame[]; readonly rest: Buffer } {
  const { pieces, rest } = splitPieces(buffer)
  const frames = pieces.flatMap(({ stream, payload }) => {
    const space = payload.indexOf(SPACE)
    const second = Math.floor(Date.parse(payload.toString('latin1', 0, Math.max(0, space))) / 1_000)
    // A piece without a time is an error message of the engine.
    return Number.isNaN(second) ? [] : [{ stream, second, bytes: payload.subarray(space + 1) }]
  })
  return { frames, rest }
}

interface Piece {
  readonly stream: StreamName
  readonly payload: Buffer
}

/** Like `splitFrames`, for pieces without a time. */
export function splitPieces(buffer: Buffer): { readonly pieces: readonly Piece[]; readonly rest: Buffer } {
  const pieces: Piece[] = []
  let at = 0
  while (buffer.length - at >= HEAD_BYTES) {
    const length = buffer.readUInt32BE(at + LENGTH_AT)
    if (length > FRAME_BYTES_MAX) throw new Error(`a piece of a container's output has ${length} bytes`)
    const end = at + HEAD_BYTES + length
    if (end > buffer.length) break
    pieces.push({ stream: buffer[at] === STDERR ? 'stderr' : 'stdout', payload: buffer.subarray(at + HEAD_BYTES, end) })
    at = end
  }
  return { pieces, rest: buffer.subarray(at) }
}

/** Drops the pieces that an earlier connection has delivered, because the engine can only resume at a whole second. */
export class LogCursor {
  position: LogPosition
  /** The number of pieces to skip in the last second of each stream. A stream is absent once it has a new piece. */
  readonly #repeated: Map<StreamName, number>

  constructor(position: LogPosition) {
    this.position = position
    this.#repeated = new Map([
      ['stdout', position.stdout[1]],
      ['stderr', position.stderr[1]],
    ])
  }

  /** The second from which to ask. One stream may lag a moment behind the other. */
  get since(): number {
    return Math.max(0, this.position.stdout[0] - 1, this.position.stderr[0] - 1)
  }

  /** Returns whether the piece is new, and counts it if so. */
  take({ stream, second }: LogFrame): boolean {
    const [last, count] = this.position[stream]
    const repeated = this.#repeated.get(stream)
    if (repeated !== undefined && second < last) return false
    if (repeated !== undefined && second === last && repeated > 0) {
      this.#repeated.set(stream, repeated - 1)
      return false
    }
    this.#repeated.delete(stream)
    this.position = { ...this.position, [stream]: [second, second === last ? count + 1 : 1] }
    return true
  }
}
