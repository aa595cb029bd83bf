import { write, writeFileSync } from 'node:fs'

/** The limit on output buffered for a slow disk or reader. Further lines are dropped. */
const WAITING_CHARS_MAX = 4 * 1024 * 1024
/** The delay before retrying a write to a full pipe. */
const RETRY_MS = 100

/**
 * Writes lines to a descriptor, such as stderr, in the background, and flushes the rest when the process exits. An error, such as a full
 * disk, drops lines. It never crashes the process or delays its exit.
 */
export class BackgroundWriter {
  readonly #fd: number
  #lines: string[] = []
  #waitingChars = 0
  /** The chunk that is being written. */
  #chunk: Buffer | undefined

  constructor(fd: number) {
    this.#fd = fd
    process.on('exit', this.#onExit)
  }

  write(line: string): void {
    if (this.#waitingChars + line.length > WAITING_CHARS_MAX) return
    this.#lines.push(line)
    this.#waitingChars += line.length
    if (this.#chunk === undefined) this.#writeNext()
  }

  #writeNext(): void {
    this.#chunk = this.#takeLines()
    if (this.#chunk !== undefined) this.#writeChunk(this.#chunk)
  }

  #takeLines(): Buffer | undefined {
    if (this.#lines.length === 0) return undefined
    const chunk = Buffer.from(this.#lines.join(''))
    this.#lines = []
    this.#waitingChars = 0
    return chunk
  }

  #writeChunk(chunk: Buffer): void {
    write(this.#fd, chunk, (error, count) => {
      if (error?.code === 'EAGAIN') setTimeout(() => this.#writeChunk(chunk), RETRY_MS)
      else if (error === null && count < chunk.length) this.#writeChunk(chunk.subarray(count))
      else this.#writeNext()
    })
  }

  /** Flushes the buffered lines at exit. A write that is already in progress completes on its own. */
  readonly #onExit = (): void => {
    const rest = this.#takeLines()
    try {
      if (rest !== undefined) writeFileSync(this.#fd, rest)
    } catch {
      // Drop the lines: the disk is full, or the reader has closed the pipe.
    }
  }
}
