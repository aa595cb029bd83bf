/** The transport below a connection: a socket, or what a test puts in its place. */
export interface Http2Io {
  /**
   * Sends `chunks` in order, in one system call if possible. Returns true if the kernel has taken everything, so that
   * the memory can be reused at once. Otherwise the write owns the memory until `onTaken` is called, or forever if the
   * transport cannot report that.
   */
  write(chunks: readonly Buffer[], onTaken: () => void): boolean
  /** Octets given to `write` and not yet taken by the kernel. */
  readonly writableLength: number
  /** Sends FIN after the written data. */
  endWriting(): void
  /** Closes at once; nothing is reported back. */
  destroy(): void
}

/** A coarse timer; `WheelTimer` is one. */
export interface Http2Timer {
  arm(delayMs: number): void
  disarm(): void
  release(): void
}

/** The clock and timers of a connection. */
export interface Http2Clock {
  nowMs(): number
  createTimer(onTimeout: () => void): Http2Timer
}
