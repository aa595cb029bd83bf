import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import type { ProcessEntry, ProcessSnapshot } from './process-table.ts'

/**
 * The limit on file descriptors inspected per process. The inherited ones, which matter here, have the lowest numbers.
 */
const FILES_MAX = 256
/**
 * Matches the `fdinfo` of a file that is open for writing. The last octal digit of `flags` is 0 for read-only files.
 */
const FOR_WRITING = /^flags:\s*\d*[1-3]$/m
const REAL_USER = /^Uid:\s*(\d+)/m

/** Returns the instance working directory that an orphaned process is using, or null if it uses none. */
export type ReadWorkplace = (entry: ProcessEntry) => string | null

/**
 * Finds the instance directory that an orphan uses. The orphan must run as the directory's owner, and have it as its
 * working directory or have a file there open for writing. This identifies daemons that have dropped their session and
 * environment.
 *
 * Each process is checked only once, so later changes of its working directory have no effect.
 */
export class Workplaces {
  readonly #sandboxOf: (path: string) => string | null
  readonly #known = new Map<number, { readonly startTicks: number; readonly sandbox: string | null }>()

  /** @param sandboxOf returns the instance directory that contains a path */
  constructor(sandboxOf: (path: string) => string | null) {
    this.#sandboxOf = sandboxOf
  }

  readonly read: ReadWorkplace = ({ pid, startTicks }) => {
    const known = this.#known.get(pid)
    if (known?.startTicks === startTicks) return known.sandbox
    const sandbox = this.#find(pid)
    this.#known.set(pid, { startTicks, sandbox })
    return sandbox
  }

  /** Forgets processes that have ended. */
  prune(snapshot: ProcessSnapshot): void {
    for (const pid of this.#known.keys()) if (!snapshot.has(pid)) this.#known.delete(pid)
  }

  #find(pid: number): string | null {
    try {
      const sandbox = this.#sandboxOf(readlinkSync(`/proc/${pid}/cwd`)) ?? this.#findWritten(pid)
      if (sandbox === null) return null
      const uid = REAL_USER.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]
      return Number(uid) === statSync(sandbox).uid ? sandbox : null
    } catch {
      return null // gone, or another user's
    }
  }

  #findWritten(pid: number): string | null {
    for (const file of readdirSync(`/proc/${pid}/fd`).slice(0, FILES_MAX)) {
      const sandbox = this.#sandboxOf(readlinkSync(`/proc/${pid}/fd/${file}`))
      if (sandbox !== null && FOR_WRITING.test(readFileSync(`/proc/${pid}/fdinfo/${file}`, 'latin1'))) return sandbox
    }
    return null
  }
}
