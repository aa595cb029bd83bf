import {
  close,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { attempt } from '../tolerate.ts'
import { type ReserveShare, withReserve } from './disk-reserve.ts'
import { flushPath } from './open-file.ts'
import { type System, THIS_SYSTEM } from './systems.ts'

export interface ReplaceOptions {
  /** The permissions of the new file, regardless of the umask. */
  readonly mode: number
  /** Whether to fsync, so that the new content survives a power loss. */
  readonly isDurable: boolean
  /** How much of the host's reserve `replaceFile` may use on a full disk. Default: none. */
  readonly reserve?: ReserveShare
  readonly system?: System
}

/** Replaces a file atomically: readers see the old content or all of the new one. A failed write keeps the old file. */
export function replaceFile(path: string, content: string | Uint8Array, options: ReplaceOptions): void {
  const replace = (): void => {
    using replacement = new FileReplacement(path, options)
    replacement.write(content)
    replacement.commit()
  }
  if (options.reserve === undefined) replace()
  else withReserve(options.reserve, replace)
}

/**
 * The steps of {@link replaceFile}, for content that arrives in pieces. The pieces go to a temporary file, which `commit`
 * renames. Declare it with `using`: the temporary file is removed unless it was committed.
 */
export class FileReplacement implements Disposable {
  readonly #path: string
  readonly #temporary: string
  readonly #options: ReplaceOptions
  readonly #descriptor: number
  #isCommitted = false

  constructor(path: string, options: ReplaceOptions) {
    this.#path = path
    this.#options = options
    // Include the pid, because several processes may replace the same file.
    this.#temporary = `${path}.${process.pid}.tmp`
    this.#descriptor = createAnew(this.#temporary, options.mode)
  }

  /**
   * Writes all of `piece`, or throws. A plain `writeSync` is not enough: on a nearly full disk it writes only a part,
   * without an error.
   */
  write(piece: string | Uint8Array): void {
    writeFileSync(this.#descriptor, piece)
  }

  commit(): void {
    const { mode, isDurable, system = THIS_SYSTEM } = this.#options
    fchmodSync(this.#descriptor, mode)
    if (isDurable) fsyncSync(this.#descriptor)
    // Keep the old file open across the rename, and close it in the thread pool. Linux frees a file's blocks when its
    // last reference goes, so the rename itself could otherwise block the event loop on the disk.
    const old = system.replacesOpenFiles ? openIfPresent(this.#path) : undefined
    try {
      renameSync(this.#temporary, this.#path)
      this.#isCommitted = true
    } finally {
      if (old !== undefined) close(old, () => undefined)
    }
    if (isDurable && system.syncsDirectories) flushPath(dirname(this.#path))
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor)
    if (!this.#isCommitted) rmSync(this.#temporary, { force: true })
  }
}

/** Creates a file, in place of any that an earlier process with the same pid has left. */
function createAnew(path: string, mode: number): number {
  try {
    return openSync(path, 'wx', mode)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    rmSync(path, { force: true })
    return openSync(path, 'wx', mode)
  }
}

function openIfPresent(path: string): number | undefined {
  return existsSync(path) ? attempt(() => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)) : undefined
}
