import { mkdir, open, readdir, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { findDiskShortage, ignoreAbsence, type MeasureDisk, WaiterError } from '@waiter/base'
import type { HistoryFolder } from '@waiter/protocol'

const NAME = /^[\w-]{1,100}\.v\d+$/

export interface HistoryDirectoryOptions {
  /** The first write creates this directory. */
  readonly path: string
  /** Names this process among the control processes of the host, which share the directory. */
  readonly writer: string
  readonly measureDisk?: MeasureDisk
}

/** The history files on this host's disk. They leave the same reserve for the Raft log as releases do. */
export class HistoryDirectory implements HistoryFolder {
  readonly #options: HistoryDirectoryOptions
  /** Writes take turns, so that they need one temporary file, and crashes leave no more than that. */
  #lastWrite: Promise<void> = Promise.resolve()

  constructor(options: HistoryDirectoryOptions) {
    this.#options = options
  }

  async list(): Promise<readonly string[]> {
    const names = (await readdir(this.#options.path).catch(ignoreAbsence)) ?? []
    return names.filter(name => NAME.test(name))
  }

  async read(name: string, offset: number, length: number): Promise<Buffer> {
    await using file = await open(this.#pathOf(name))
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafeSlow(length), 0, length, offset)
    return buffer.subarray(0, bytesRead)
  }

  write(name: string, content: Buffer, isDurable: boolean): Promise<void> {
    const written = this.#lastWrite.then(() => this.#write(this.#pathOf(name), content, isDurable))
    this.#lastWrite = written.catch(() => undefined)
    return written
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) await rm(this.#pathOf(name), { force: true })
  }

  async #write(target: string, content: Buffer, isDurable: boolean): Promise<void> {
    const { path, writer, measureDisk = statfs } = this.#options
    await mkdir(path, { recursive: true, mode: 0o700 })
    const shortage = findDiskShortage(await measureDisk(path), content.length)
    if (shortage !== undefined)
      throw new WaiterError(`The disk has no room for the statistics: ${shortage}.`, {
        code: 'WTR_NO_SPACE',
        status: 507,
      })
    const temporary = join(path, `${encodeURIComponent(writer)}.tmp`)
    try {
      await using file = await open(temporary, 'w', 0o600)
      await file.writeFile(content)
      if (isDurable) await file.datasync()
      await rename(temporary, target)
    } catch (error) {
      await rm(temporary, { force: true })
      throw error
    }
    if (!isDurable) return
    await using directory = await open(path)
    await directory.sync()
  }

  #pathOf(name: string): string {
    if (NAME.test(name)) return join(this.#options.path, name)
    throw new WaiterError('This is not the name of a file of statistics.', { code: 'WTR_PROTOCOL', status: 400 })
  }
}
