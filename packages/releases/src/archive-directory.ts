import { createHash, randomUUID } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, rename, rm, stat, statfs, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { findDiskShortage, ignoreAbsence, type MeasureDisk, MIB, WaiterError } from '@waiter/base'
import { hashOf, type ReleaseId } from '@waiter/services/release-record'
import { signArchive } from './download.ts'
import { releaseUnavailable } from './errors.ts'
import type { Bytes } from './read-archive.ts'
import { toReleaseId } from './release-id.ts'

/** The free space is checked again after this many bytes, because others write to the disk too. */
const CHECK_EVERY_BYTES = MIB
/** A large archive is synced in steps, because one long sync would also delay the syncs of the Raft log. */
const SYNC_EVERY_BYTES = 16 * MIB
const PIECE_BYTES = 256 * 1024
const ARCHIVE_NAME = /^([0-9a-f]{64})\.tar\.gz$/

/** An archive that is on disk under a temporary name. Disposing of it removes it, unless it was committed. */
export interface StagedArchive extends AsyncDisposable {
  readonly id: ReleaseId
  readonly bytes: number
  /** The signature that allows its download. */
  readonly signature: string
  read(): Bytes
  /** Gives the file its final name, durably. */
  commit(): Promise<void>
}

export interface ArchiveDirectoryOptions {
  readonly path: string
  /** The name of this process among those that share the directory. It stays the same after a restart. */
  readonly writer: string
  /** Measures the disk. Tests replace it. */
  readonly measureDisk?: MeasureDisk
}

/** The archives of one host. A file has its final name only if it is complete, synced, and named after its hash. */
export class ArchiveDirectory {
  readonly #options: ArchiveDirectoryOptions

  private constructor(options: ArchiveDirectoryOptions) {
    this.#options = options
  }

  /** Removes the temporary files that an earlier process of this writer has left. */
  static async open(options: ArchiveDirectoryOptions): Promise<ArchiveDirectory> {
    const directory = new ArchiveDirectory(options)
    for (const name of await directory.#listNames())
      if (name.startsWith(`.${options.writer}.`)) await rm(join(options.path, name), { force: true })
    return directory
  }

  pathOf(id: ReleaseId): string {
    return join(this.#options.path, `${hashOf(id)}.tar.gz`)
  }

  /** Lists the releases whose archive is here. */
  async list(): Promise<ReadonlySet<ReleaseId>> {
    const hashes = (await this.#listNames()).flatMap(name => ARCHIVE_NAME.exec(name)?.[1] ?? [])
    return new Set(hashes.map(hash => `sha256:${hash}`))
  }

  /** Returns true if the archive is here and has the right hash. It then counts as just written, for `sweep`. */
  async confirm(id: ReleaseId): Promise<boolean> {
    try {
      await utimes(this.pathOf(id), new Date(), new Date())
      await finished(Readable.from(this.read(id)).resume())
      return true
    } catch {
      return false
    }
  }

  /** Reads an archive. If its hash turns out to be wrong, the file is removed, so that it is downloaded again. */
  async *read(id: ReleaseId): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256')
    try {
      for await (const piece of readFile(this.pathOf(id))) {
        hash.update(piece)
        yield piece
      }
    } catch (error) {
      throw releaseUnavailable(`This host cannot read the release ${id}: ${(error as Error).message}.`, error)
    }
    if (toReleaseId(hash) === id) return
    await rm(this.pathOf(id), { force: true })
    throw releaseUnavailable(`This host's copy of the release ${id} was damaged, and has been removed.`)
  }

  /**
   * Writes an archive to a temporary file. Nothing remains after an error.
   *
   * @param expectedBytes the size if it is known, so that an archive without room is refused at once
   * @throws WaiterError WTR_NO_SPACE, or the error of `archive`
   */
  async stage(archive: Bytes, expectedBytes = 0): Promise<StagedArchive> {
    const { path: directory, writer } = this.#options
    const path = join(directory, `.${writer}.${randomUUID()}.tmp`)
    const remove = (): Promise<void> => rm(path, { force: true })
    await this.#onDisk(mkdir(directory, { recursive: true, mode: 0o700 }))
    await this.#requireRoom(expectedBytes)
    try {
      await using file = await this.#onDisk(open(path, 'wx', 0o600))
      const { id, bytes, signature } = await this.#write(file, archive)
      const commit = async (): Promise<void> => {
        await utimes(path, new Date(), new Date())
        await rename(path, this.pathOf(id))
        await using parent = await open(directory, 'r')
        await parent.sync()
      }
      return {
        id,
        bytes,
        signature,
        read: () => readFile(path),
        commit: () => this.#onDisk(commit()),
        [Symbol.asyncDispose]: remove,
      }
    } catch (error) {
      await remove()
      throw error
    }
  }

  /**
   * Removes the archives that are not kept, and abandoned temporary files, if they were last written before a time.
   *
   * @returns how many such files remain because they are younger
   */
  async sweep(
    isKept: (id: ReleaseId) => boolean,
    before: { archivesMs: number; temporaryMs: number },
  ): Promise<number> {
    let young = 0
    for (const name of await this.#listNames()) {
      const hash = ARCHIVE_NAME.exec(name)?.[1]
      if (hash === undefined ? !name.endsWith('.tmp') : isKept(`sha256:${hash}`)) continue
      const path = join(this.#options.path, name)
      const writtenMs = (await stat(path).catch(ignoreAbsence))?.mtimeMs ?? 0
      if (writtenMs < (hash === undefined ? before.temporaryMs : before.archivesMs)) await rm(path, { force: true })
      else young += 1
    }
    return young
  }

  async #write(file: FileHandle, archive: Bytes): Promise<Pick<StagedArchive, 'id' | 'bytes' | 'signature'>> {
    const hash = createHash('sha256')
    let bytes = 0
    for await (const piece of archive) {
      const crosses = (step: number): boolean => Math.floor((bytes + piece.length) / step) > Math.floor(bytes / step)
      if (crosses(CHECK_EVERY_BYTES)) await this.#requireRoom(piece.length)
      // Unlike `write`, `writeFile` continues after a partial write. It writes at the current position.
      await this.#onDisk(file.writeFile(piece))
      if (crosses(SYNC_EVERY_BYTES)) await this.#onDisk(file.datasync())
      hash.update(piece)
      bytes += piece.length
    }
    await this.#onDisk(file.sync())
    const signature = signArchive(hash)
    return { id: toReleaseId(hash), bytes, signature }
  }

  async #requireRoom(bytes: number): Promise<void> {
    const { path, measureDisk = statfs } = this.#options
    const shortage = findDiskShortage(await this.#onDisk(measureDisk(path)), bytes)
    if (shortage !== undefined) throw this.#noSpace(`the disk is full (${shortage})`)
  }

  async #onDisk<T>(step: Promise<T>): Promise<T> {
    try {
      return await step
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      throw this.#noSpace(code === 'ENOSPC' || code === 'EDQUOT' ? 'the disk is full' : message, error)
    }
  }

  #noSpace(why: string, cause?: unknown): WaiterError {
    const { path, writer } = this.#options
    return new WaiterError(`${writer} cannot store the release in ${path}: ${why}. Make room there, and try again.`, {
      code: 'WTR_NO_SPACE',
      status: 507,
      cause,
    })
  }

  async #listNames(): Promise<readonly string[]> {
    return (await readdir(this.#options.path).catch(ignoreAbsence)) ?? []
  }
}

/** Opens the file only when the first piece is asked for, so that an unused result holds no descriptor. */
async function* readFile(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { highWaterMark: PIECE_BYTES })
}
