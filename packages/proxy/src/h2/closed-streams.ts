/** The ways in which a closed HTTP/2 stream may have ended. This decides how late frames for it are handled. */
export const Ended = {
  /** The stream is no longer tracked, or the peer skipped its id. */
  UNKNOWN: 0,
  /** Both sides ended the stream, or the peer reset it. The peer must not send more frames on it. */
  BY_PEER: 1,
  /** We reset the stream. Frames that were in flight are ignored. */
  BY_US: 2,
} as const

const REMEMBERED_MAX = 256

/** Tracks recently closed streams, so that late frames are handled as RFC 9113 §5.1 requires. */
export class ClosedStreams {
  readonly #endedByPeer = new Ring()
  readonly #resetByUs = new Ring()

  record(streamId: number, how: typeof Ended.BY_PEER | typeof Ended.BY_US): void {
    if (how === Ended.BY_US) this.#resetByUs.add(streamId)
    else this.#endedByPeer.add(streamId)
  }

  howEnded(streamId: number): number {
    if (this.#resetByUs.has(streamId)) return Ended.BY_US
    return this.#endedByPeer.has(streamId) ? Ended.BY_PEER : Ended.UNKNOWN
  }
}

class Ring {
  #ids: Int32Array | null = null
  #next = 0

  add(id: number): void {
    if (this.#ids === null) this.#ids = new Int32Array(REMEMBERED_MAX)
    this.#ids[this.#next] = id
    this.#next = (this.#next + 1) % REMEMBERED_MAX
  }

  has(id: number): boolean {
    return this.#ids?.includes(id) ?? false
  }
}
