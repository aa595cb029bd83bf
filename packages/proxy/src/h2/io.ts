/** The transport of an HTTP/2 connection: a socket, or a fake in tests. */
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
  /** Closes the transport immediately, without further callbacks. */
  destroy(): void
}

/** A low-resolution timer, such as `WheelTimer`. */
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
