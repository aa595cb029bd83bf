import { close, fstat, mkdir, open, read, rename, stat, write, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { exceedsShare, hasErrorCode, ignoreAbsence, type Logger } from '@waiter/base'
import type { LogFileStats } from '@waiter/router'

/** The maximum size of one disk write. */
const CHUNK_BYTES = 512 * 1024
/** By default, a flush starts at once when this many bytes are buffered. */
const FLUSH_BYTES = 256 * 1024
/** Smaller amounts are flushed after this delay. */
const FLUSH_MS = 100
/** Limits the bytes that wait for the disk. Further lines are dropped and counted. */
const QUEUE_BYTES_MAX = 8 * 1024 * 1024
const QUEUE_CHUNKS_MAX = QUEUE_BYTES_MAX / CHUNK_BYTES
/** With so many chunks waiting, the disk is behind, and each service's bytes are counted. */
const BEHIND_CHUNKS = 2
/** The limit on chunks that are kept for reuse. */
const SPARES_MAX = 2
/** The retry delay after a disk error. */
const RETRY_MS = 1_000
/** How often to check whether the file was moved away. */
const IDENTITY_CHECK_MS = 5_000
const NEWLINE = 0x0a
/** Transient write errors, after which the file does not have to be reopened. */
const FULL_DISK: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EAGAIN', 'EINTR'])

interface FileFacts {
  readonly bytes: number
  readonly id: string
  readonly endsWithLine: boolean
  /** Devices and pipes are not rotated. */
  readonly isSpecial?: boolean
}

/** The file operations that the log uses. Tests inject faults here. */
export interface LogFileSystem {
  open(path: string, mode: number): Promise<number>
  close(fd: number): Promise<void>
  write(fd: number, bytes: Uint8Array, offset: number, length: number): Promise<number>
  describe(fd: number): Promise<FileFacts>
  /** Returns the identity of the file now at this path, or undefined if there is none. */
  identify(path: string): Promise<string | undefined>
  rename(from: string, to: string): Promise<void>
}

export interface LogFileOptions {
  readonly path: string
  /** The size at which the file is rotated: it is renamed to `.1`, the previous `.1` to `.2`, and so on. */
  readonly bytesMax: number
  /** The number of files to keep, including the current one. */
  readonly filesMax: number
  /** The permissions of new files, before the umask. By default only the owner has access. */
  readonly mode?: number
  /** A flush starts at once when this many bytes are buffered. */
  readonly flushBytes?: number
  /**
   * The logger to which the request log reports its write failures. If it is set, the number of dropped lines is also
   * recorded in the request log's own file. Without it, neither is reported.
   */
  readonly log?: Logger
  readonly nowMs: () => number
  readonly files?: LogFileSystem
}

interface Chunk {
  readonly bytes: Buffer
  used: number
  lines: number
  /** How many bytes have already been written to disk. */
  sent: number
  /** The bytes that each service has added while the disk was behind. */
  shares: Map<string, number> | undefined
}

/**
 * A rotating log file that never blocks a request: lines are buffered and written in batches in the background. If the disk is
 * slow or fails, lines are dropped, first those of the service that has most of the buffer. The statistics count them.
 */
export class LogFile {
  readonly #options: LogFileOptions
  readonly #files: LogFileSystem
  readonly #flushBytes: number
  readonly #queue: Chunk[] = []
  readonly #spares: Chunk[] = []
  #chunk: Chunk = newChunk()
  #fd: number | undefined
  #fileId = ''
  #fileBytes = 0
  #isSpecial = false
  #isInSystemCall = false
  #checkedAtMs = 0
  #timer: NodeJS.Timeout | undefined
  #retryTimer: NodeJS.Timeout | undefined
  #writing: Promise<void> | undefined
  #isClosed = false
  #writtenLines = 0
  #droppedLines = 0
  #reportedDrops = 0
  #failures = 0
  #problem: string | null = null

  constructor(options: LogFileOptions) {
    this.#options = options
    this.#files = options.files ?? systemFiles
    this.#flushBytes = options.flushBytes ?? FLUSH_BYTES
  }

  stats(): LogFileStats {
    return {
      path: this.#options.path,
      writtenLines: this.#writtenLines,
      droppedLines: this.#droppedLines,
      queuedBytes: this.#queue.reduce((sum, { used, sent }) => sum + used - sent, this.#chunk.used),
      failures: this.#failures,
      problem: this.#problem,
    }
  }

  /**
   * Buffers lines for writing.
   *
   * @param bytes whole lines; they are copied, so the caller may reuse the buffer
   * @param serviceId the service towards whose share of the buffer the lines count
   */
  append(bytes: Buffer, length: number, serviceId?: string): void {
    if (this.#chunk.used + length > CHUNK_BYTES && (length > CHUNK_BYTES || this.#isClosed || !this.#seal())) {
      this.#droppedLines += 1
      return
    }
    if (this.#queue.length >= BEHIND_CHUNKS && serviceId !== undefined && !this.#takeShare(serviceId, length)) {
      this.#droppedLines += 1
      return
    }
    const chunk = this.#chunk
    bytes.copy(chunk.bytes, chunk.used, 0, length)
    chunk.used += length
    chunk.lines += 1
    if (chunk.used >= this.#flushBytes) this.#flush()
    else this.#timer ??= this.#startTimer()
  }

  /** Counts bytes towards a service's share. Returns false if that is used up. */
  #takeShare(serviceId: string, length: number): boolean {
    const chunk = this.#chunk
    const inChunk = chunk.shares?.get(serviceId) ?? 0
    const held = this.#queue.reduce((sum, { shares }) => sum + (shares?.get(serviceId) ?? 0), inChunk)
    const free = (QUEUE_CHUNKS_MAX - this.#queue.length + 1) * CHUNK_BYTES - chunk.used
    if (exceedsShare(held, free)) return false
    chunk.shares ??= new Map()
    chunk.shares.set(serviceId, inChunk + length)
    return true
  }

  /** Flushes and closes the file. Lines that cannot be written now are lost. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    // A write in progress may not include the last lines, so wait for it and then flush again.
    await this.#writing
    clearTimeout(this.#retryTimer)
    this.#retryTimer = undefined
    this.#flush()
    await this.#writing
    await this.#closeFile()
  }

  /** Writes the buffered lines synchronously. Call it only when the process exits. */
  flushAtExit(): void {
    const { path, mode = FILE_MODE } = this.#options
    // Skip the first queued chunk if its write system call is in progress, because that call will still complete.
    const chunks = [...this.#queue.slice(this.#isInSystemCall ? 1 : 0), this.#chunk]
    const rest = Buffer.concat(chunks.map(({ bytes, sent, used }) => bytes.subarray(sent, used)))
    try {
      if (rest.length > 0) writeFileSync(this.#fd ?? path, rest, { flag: 'a', mode })
    } catch {
      // The disk is full, or the directory is gone.
    }
  }

  #startTimer(): NodeJS.Timeout {
    const timer = setTimeout(() => {
      this.#timer = undefined
      this.#flush()
    }, FLUSH_MS)
    timer.unref()
    return timer
  }

  /** Queues the current chunk. Returns false if the queue is full. */
  #seal(): boolean {
    if (this.#queue.length >= QUEUE_CHUNKS_MAX) return false
    this.#queue.push(this.#chunk)
    this.#chunk = this.#spares.pop() ?? newChunk()
    return true
  }

  #flush(): void {
    if (this.#writing !== undefined || this.#retryTimer !== undefined) return
    if (this.#queue.length === 0 && this.#chunk.used === 0) return
    this.#writing = this.#writeAll().finally(() => {
      this.#writing = undefined
      if (this.#chunk.used > 0) this.#timer ??= this.#startTimer()
    })
  }

  async #writeAll(): Promise<void> {
    try {
      for (;;) {
        if (this.#queue.length === 0 && (this.#chunk.used === 0 || !this.#seal())) break
        const chunk = this.#queue[0]!
        await this.#writeChunk(chunk)
        this.#queue.shift()
        this.#writtenLines += chunk.lines
        this.#recycle(chunk)
        this.#recovered()
        // Stop if only a partly filled chunk remains. The next flush writes it together with later lines.
        if (this.#chunk.used < this.#flushBytes && this.#queue.length === 0 && !this.#isClosed) break
      }
    } catch (error) {
      await this.#fail(error as NodeJS.ErrnoException)
    }
  }

  async #writeChunk(chunk: Chunk): Promise<void> {
    await this.#makeReady(chunk.used - chunk.sent)
    while (chunk.sent < chunk.used) {
      this.#isInSystemCall = true
      try {
        const count = await this.#files.write(this.#fd!, chunk.bytes, chunk.sent, chunk.used - chunk.sent)
        chunk.sent += count
        this.#fileBytes += count
      } finally {
        this.#isInSystemCall = false
      }
    }
  }

  /** Ensures that a file is open and has room for `bytes`. */
  async #makeReady(bytes: number): Promise<void> {
    const { path, bytesMax, nowMs } = this.#options
    if (this.#fd !== undefined && nowMs() - this.#checkedAtMs >= IDENTITY_CHECK_MS) {
      this.#checkedAtMs = nowMs()
      if ((await this.#files.identify(path)) !== this.#fileId) await this.#closeFile()
    }
    if (this.#fd === undefined) await this.#openFile()
    if (this.#isSpecial || this.#fileBytes === 0 || this.#fileBytes + bytes <= bytesMax) return
    await this.#closeFile()
    await this.#rotate()
    await this.#openFile()
  }

  async #openFile(): Promise<void> {
    const fd = await this.#files.open(this.#options.path, this.#options.mode ?? FILE_MODE)
    this.#fd = fd
    const { bytes, id, endsWithLine, isSpecial = false } = await this.#files.describe(fd)
    this.#fileBytes = bytes
    this.#fileId = id
    this.#isSpecial = isSpecial
    this.#checkedAtMs = this.#options.nowMs()
    // Terminate a partial line left by a killed process, so that it does not merge with our first line.
    if (!endsWithLine) this.#fileBytes += await this.#files.write(fd, Uint8Array.of(NEWLINE), 0, 1)
  }

  async #closeFile(): Promise<void> {
    const fd = this.#fd
    this.#fd = undefined
    if (fd !== undefined) await this.#files.close(fd).catch(() => undefined)
  }

  async #rotate(): Promise<void> {
    const { path, filesMax } = this.#options
    for (let age = filesMax - 1; age >= 1; age--) {
      const from = age === 1 ? path : `${path}.${age - 1}`
      await this.#files.rename(from, `${path}.${age}`).catch(ignoreAbsence)
    }
  }

  /** Handles a write error. The chunk stays at the head of the queue, and new lines queue behind it up to the limit. */
  async #fail(error: NodeJS.ErrnoException): Promise<void> {
    const code = error.code ?? error.message
    this.#failures += 1
    if (this.#problem !== code)
      this.#options.log?.warn({ err: error, path: this.#options.path }, 'could not write the request log')
    this.#problem = code
    if (!FULL_DISK.has(code)) {
      await this.#closeFile()
      const chunk = this.#queue[0]
      // Rewind to a line boundary, so that the next file starts with a whole line.
      if (chunk !== undefined && chunk.sent > 0) chunk.sent = chunk.bytes.lastIndexOf(NEWLINE, chunk.sent - 1) + 1
    }
    if (this.#isClosed) {
      this.#droppedLines += this.#queue.reduce((sum, { lines }) => sum + lines, this.#chunk.lines)
      this.#queue.length = 0
      this.#chunk = newChunk()
      return
    }
    this.#retryTimer = setTimeout(() => {
      this.#retryTimer = undefined
      this.#flush()
    }, RETRY_MS)
    this.#retryTimer.unref()
  }

  #recovered(): void {
    if (this.#problem !== null) this.#options.log?.info({ path: this.#options.path }, 'request log writes have resumed')
    this.#problem = null
    const lost = this.#droppedLines - this.#reportedDrops
    if (lost === 0 || this.#isClosed || this.#options.log === undefined) return
    this.#reportedDrops = this.#droppedLines
    const notice = { 'request-type': 'log-lines-dropped', dropped: lost, 'dropped-total': this.#droppedLines }
    const line = Buffer.from(`${JSON.stringify(notice)}\n`)
    this.append(line, line.length)
  }

  #recycle(chunk: Chunk): void {
    chunk.used = 0
    chunk.lines = 0
    chunk.sent = 0
    chunk.shares = undefined
    if (this.#spares.length < SPARES_MAX) this.#spares.push(chunk)
  }
}

function newChunk(): Chunk {
  return { bytes: Buffer.allocUnsafeSlow(CHUNK_BYTES), used: 0, lines: 0, sent: 0, shares: undefined }
}

const FILE_MODE = 0o600
const DIRECTORY_MODE = 0o700
const openFile = promisify(open)
const closeFile = promisify(close)
const statFile = promisify(stat)
const statOpenFile = promisify(fstat)
const readFile = promisify(read)
const writeFile = promisify(write)
const renameFile = promisify(rename)
const makeOneDirectory = promisify(mkdir)

/** Creates a directory and its parents. Node's `recursive` loops forever if mkdir fails with ENOENT, as in /proc. */
async function makeDirectory(path: string, mayNeedParent = true): Promise<void> {
  try {
    await makeOneDirectory(path, { mode: DIRECTORY_MODE })
  } catch (error) {
    if (hasErrorCode(error, 'EEXIST')) return
    if (!hasErrorCode(error, 'ENOENT') || !mayNeedParent) throw error
    await makeDirectory(dirname(path))
    await makeDirectory(path, false)
  }
}

const idOf = ({ dev, ino }: { dev: number; ino: number }): string => `${dev}:${ino}`

const systemFiles: LogFileSystem = {
  open: async (path, mode) => {
    await makeDirectory(dirname(path))
    return await openFile(path, 'a+', mode)
  },
  close: fd => closeFile(fd),
  write: async (fd, bytes, offset, length) => (await writeFile(fd, bytes, offset, length, null)).bytesWritten,
  describe: async fd => {
    const status = await statOpenFile(fd)
    const { size } = status
    if (size === 0) return { bytes: 0, id: idOf(status), endsWithLine: true, isSpecial: !status.isFile() }
    const { buffer } = await readFile(fd, Buffer.alloc(1), 0, 1, size - 1)
    return { bytes: size, id: idOf(status), endsWithLine: buffer[0] === NEWLINE }
  },
  identify: path => statFile(path).then(idOf, () => undefined),
  rename: (from, to) => renameFile(from, to),
}
