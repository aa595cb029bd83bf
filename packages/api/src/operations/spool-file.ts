import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { WaiterError } from '@waiter/base'

/** Only the owner may read the file, because tokens can contain secrets. */
const MODE = 0o600
const PIECE_BYTES = 256 * 1024

/**
 * Buffers bytes on disk, to be written once and read any number of times. The file is unlinked, so nothing remains
 * however the process ends.
 */
export class SpoolFile {
  readonly #file: FileHandle
  readonly #directory: string
  #bytes = 0

  private constructor(file: FileHandle, directory: string) {
    this.#file = file
    this.#directory = directory
  }

  /** @throws WaiterError WTR_NO_SPACE if no file can be created in the directory */
  static async create(directory: string): Promise<SpoolFile> {
    const path = join(directory, `.spool-${randomUUID()}`)
    try {
      const file = await open(path, 'wx+', MODE)
      await unlink(path)
      return new SpoolFile(file, directory)
    } catch (error) {
      throw noSpace(directory, error)
    }
  }

  /** @throws WaiterError WTR_NO_SPACE if the write fails */
  async write(bytes: Uint8Array): Promise<void> {
    try {
      await this.#file.appendFile(bytes)
      this.#bytes += bytes.length
    } catch (error) {
      throw noSpace(this.#directory, error)
    }
  }

  /** Reads the whole file from the start. Each chunk is a separate buffer. */
  async *read(): AsyncGenerator<Buffer> {
    for (let at = 0; at < this.#bytes;) {
      const piece = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, this.#bytes - at))
      const { bytesRead } = await this.#file.read(piece, 0, piece.length, at)
      if (bytesRead === 0) throw new Error('a spool file is shorter than what was written')
      at += bytesRead
      yield piece.subarray(0, bytesRead)
    }
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

function noSpace(directory: string, cause: unknown): WaiterError {
  const why = cause instanceof Error ? cause.message : String(cause)
  return new WaiterError(
    `A snapshot is kept in ${directory} while it is taken or restored, and that failed: ${why}. Make room there, and try again.`,
    { code: 'WTR_NO_SPACE', status: 507, cause },
  )
}
