import { chownSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { UserIdentity } from './accounts.ts'

/** The prefix of Waiter's cgroups. Other cgroups are never touched. */
export const CGROUP_PREFIX = 'waiter-'

/** Versions 1 and 2 of the cgroup file system have other files for the same things. */
const FILES = {
  1: {
    limit: 'memory.limit_in_bytes',
    peak: 'memory.max_usage_in_bytes',
    kills: 'memory.oom_control',
  },
  2: {
    limit: 'memory.max',
    peak: 'memory.peak',
    kills: 'memory.events',
  },
} as const

/** Linux charges some pages at a time: the peak is a little below the limit when there is no room for more. */
const AT_LIMIT_PART = 0.95

/** The cgroup of one instance: holds every process that it starts, whatever that does, and limits their memory. */
export class Cgroup {
  readonly path: string
  readonly version: 1 | 2

  private constructor(path: string, version: 1 | 2) {
    this.path = path
    this.version = version
  }

  /**
   * Makes one.
   *
   * @param owner whose processes may enter it, when they are not of Waiter's own user
   */
  static create(path: string, version: 1 | 2, limitBytes: number, owner: UserIdentity | null = null): Cgroup {
    const cgroup = new Cgroup(path, version)
    mkdirSync(path)
    try {
      cgroup.#limit(limitBytes)
      if (version === 1 && owner !== null) chownSync(cgroup.tasks, owner.uid, owner.gid)
    } catch (cause) {
      cgroup.remove()
      throw cause
    }
    return cgroup
  }

  /** One that an earlier Waiter made; null when it is gone. */
  static find(path: string): Cgroup | null {
    if (!basename(path).startsWith(CGROUP_PREFIX)) return null
    const version = ([1, 2] as const).find(candidate => read(join(path, FILES[candidate].limit)) !== '')
    return version === undefined ? null : new Cgroup(path, version)
  }

  /** Version 1: a process enters by writing 0 to this file. That takes no lock of the whole machine. */
  get tasks(): string {
    return join(this.path, 'tasks')
  }

  /** All living processes in it, and in cgroups that they made within. */
  listPids(): readonly number[] {
    return listFolders(this.path).flatMap(folder =>
      read(join(folder, 'cgroup.procs')).split('\n').filter(Boolean).map(Number),
    )
  }

  /**
   * The most that it used, in bytes, if Linux has killed one of its processes because it was at its limit; null if not.
   * Processes are killed as well when the whole machine is out of memory.
   */
  readOverrun(limitBytes: number): number | null {
    const { kills, peak } = FILES[this.version]
    if (!/^oom_kill [1-9]/m.test(read(join(this.path, kills)))) return null
    // Kernels before 5.19 do not tell the peak of version 2.
    const peakBytes = Number(read(join(this.path, peak))) || limitBytes
    return peakBytes >= limitBytes * AT_LIMIT_PART ? peakBytes : null
  }

  /** False while something runs in it. */
  remove(): boolean {
    try {
      for (const folder of listFolders(this.path).reverse()) rmdirSync(folder)
      return true
    } catch (cause) {
      return (cause as NodeJS.ErrnoException).code === 'ENOENT'
    }
  }

  #limit(bytes: number): void {
    writeFileSync(join(this.path, FILES[this.version].limit), String(bytes))
    // Memory above the limit must not go to swap, where it is not counted.
    if (this.version === 2) {
      this.#set('memory.swap.max', 0)
      this.#set('memory.oom.group', 1)
    } else if (!this.#set('memory.memsw.limit_in_bytes', bytes)) this.#set('memory.swappiness', 0)
  }

  /** False when this kernel does not have it. */
  #set(file: string, value: number): boolean {
    try {
      writeFileSync(join(this.path, file), String(value))
      return true
    } catch {
      return false
    }
  }
}

/** Moves a process into a cgroup. That takes some milliseconds, because Linux waits for all processors. */
export async function moveToCgroup(path: string, pid: number): Promise<void> {
  await writeFile(join(path, 'cgroup.procs'), String(pid))
}

/** Lists the folder itself, then its subfolders. */
function listFolders(path: string): string[] {
  try {
    const entries = readdirSync(path, { withFileTypes: true })
    return [path, ...entries.filter(entry => entry.isDirectory()).flatMap(({ name }) => listFolders(join(path, name)))]
  } catch {
    return []
  }
}

/** Empty when there is no such file. */
function read(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
