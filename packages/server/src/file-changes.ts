import { stat } from 'node:fs/promises'

/**
 * Notices changes of files by polling, which also sees a symlink that gets a new target. A writer may take several
 * steps, so a change counts once the files are the same in two checks in a row.
 */
export class FileChanges {
  readonly #files: readonly string[]
  /** The stamp of the files when they were last reported as changed. */
  #reported: string
  /** The stamp of the files at the last check. */
  #seen: string

  private constructor(files: readonly string[], stamp: string) {
    this.#files = files
    this.#reported = stamp
    this.#seen = stamp
  }

  /** Call this before the first read of the files, so that no change is missed. */
  static async open(files: readonly string[]): Promise<FileChanges> {
    return new FileChanges(files, await stampOf(files))
  }

  /** Whether a check has seen a change that is not reported yet. */
  get isPending(): boolean {
    return this.#seen !== this.#reported
  }

  /** Returns true once for each change. It never rejects: a missing file is a change like any other. */
  async check(): Promise<boolean> {
    const stamp = await stampOf(this.#files)
    const isSettled = stamp === this.#seen
    this.#seen = stamp
    if (!isSettled || stamp === this.#reported) return false
    this.#reported = stamp
    return true
  }
}

async function stampOf(files: readonly string[]): Promise<string> {
  const stamps = await Promise.all(
    files.map(async file => {
      try {
        const { ino, size, mtimeNs, ctimeNs } = await stat(file, { bigint: true })
        return `${ino} ${size} ${mtimeNs} ${ctimeNs}`
      } catch (error) {
        return String((error as NodeJS.ErrnoException).code)
      }
    }),
  )
  return stamps.join(' | ')
}
