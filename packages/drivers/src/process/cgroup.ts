import { chownSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { attempt } from '@waiter/base'
import type { UserIdentity } from './accounts.ts'
import { readKernelFile } from './kernel-file.ts'

/** The prefix of Waiter's cgroups. Other cgroups are never touched. */
export const CGROUP_PREFIX = 'waiter-'

/** The file names in cgroup v1 and v2, and the lines of `memory.stat` that count cached files. */
const FILES = {
  1: {
    limit: 'memory.limit_in_bytes',
    peak: 'memory.max_usage_in_bytes',
    kills: 'memory.oom_control',
    used: 'memory.usage_in_bytes',
    cacheLines: /^total_(?:in)?active_file (\d+)$/gm,
  },
  2: {
    limit: 'memory.max',
    peak: 'memory.peak',
    kills: 'memory.events',
    used: 'memory.current',
    cacheLines: /^(?:in)?active_file (\d+)$/gm,
  },
} as const

/**
 * The fraction of its memory limit at which a cgroup counts as full. Linux charges pages in batches, so the peak of a
 * full cgroup is slightly below its limit.
 */
const AT_LIMIT_PART = 0.95

/** The cgroup of one instance. It contains every process that the instance starts, and limits their memory. */
export class Cgroup {
  readonly path: string
  readonly version: 1 | 2

  private constructor(path: string, version: 1 | 2) {
    this.path = path
    this.version = version
  }

  /**
   * Creates a cgroup.
   *
   * @param owner the user whose processes may enter it, if that is not Waiter's own user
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

  /** Sets the limit of a v2 cgroup again. It is lost if systemd has disabled the controller while Waiter was down. */
  static restoreLimit(path: string, limitBytes: number): void {
    if (!basename(path).startsWith(CGROUP_PREFIX) || readKernelFile(join(path, 'cgroup.type')) === '') return
    try {
      writeFileSync(join(dirname(path), 'cgroup.subtree_control'), '+memory')
      new Cgroup(path, 2).#limit(limitBytes)
    } catch {
      // `find` then finds no cgroup, and Waiter measures the instance's memory itself.
    }
  }

  /** Opens a cgroup that an earlier Waiter created. Returns null if it no longer exists. */
  static find(path: string): Cgroup | null {
    if (!basename(path).startsWith(CGROUP_PREFIX)) return null
    const version = ([1, 2] as const).find(candidate => readKernelFile(join(path, FILES[candidate].limit)) !== '')
    return version === undefined ? null : new Cgroup(path, version)
  }

  /**
   * The path of the `tasks` file of a v1 cgroup. A process joins the cgroup by writing 0 to it, which avoids the
   * system-wide kernel lock that moving another process takes.
   */
  get tasks(): string {
    return join(this.path, 'tasks')
  }

  listPids(): readonly number[] {
    return listCgroupPids(this.path)
  }

  /**
   * Returns the peak usage in bytes if Linux killed a process because this cgroup hit its limit, else null. OOM kills
   * also happen when the whole machine is out of memory, and those do not count.
   */
  readOverrun(limitBytes: number): number | null {
    const { kills, peak } = FILES[this.version]
    if (!/^oom_kill [1-9]/m.test(readKernelFile(join(this.path, kills)))) return null
    // Kernels before 5.19 do not report the peak in cgroup v2.
    const peakBytes = Number(readKernelFile(join(this.path, peak))) || limitBytes
    return peakBytes >= limitBytes * AT_LIMIT_PART ? peakBytes : null
  }

  /** Removes the cgroup. Returns false if it still contains processes. */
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

  /** Writes a setting. Returns false if this kernel does not support it. */
  #set(file: string, value: number): boolean {
    try {
      writeFileSync(join(this.path, file), String(value))
      return true
    } catch {
      return false
    }
  }
}

/** The memory that is charged to a cgroup. */
export interface CgroupMemory {
  readonly usedBytes: number
  /** The part that holds cached files. Linux reclaims it before it kills a process. */
  readonly cacheBytes: number
  /** The highest charge so far, with the cache. Kernels before 5.19 do not report it in cgroup v2. */
  readonly peakBytes: number | undefined
}

/** Returns null if the cgroup is gone, or if nothing has ever been charged to it. */
export function readCgroupMemory(path: string, version: 1 | 2): CgroupMemory | null {
  const { used, peak, cacheLines } = FILES[version]
  const usedBytes = Number(readKernelFile(join(path, used)))
  const peakBytes = Number(readKernelFile(join(path, peak))) || undefined
  if (!usedBytes && peakBytes === undefined) return null
  let cacheBytes = 0
  for (const [, bytes] of readKernelFile(join(path, 'memory.stat')).matchAll(cacheLines)) cacheBytes += Number(bytes)
  return { usedBytes, cacheBytes, peakBytes }
}

/** Lists the live processes in a cgroup and its descendants. */
export function listCgroupPids(path: string): readonly number[] {
  return listFolders(path).flatMap(folder =>
    readKernelFile(join(folder, 'cgroup.procs')).split('\n').filter(Boolean).map(Number),
  )
}

/** Moves a process into a cgroup. This takes a few milliseconds, because the kernel synchronizes with all CPUs. */
export async function moveToCgroup(path: string, pid: number): Promise<void> {
  await writeFile(join(path, 'cgroup.procs'), String(pid))
}

/** Lists the folder itself, then its subfolders. */
function listFolders(path: string): string[] {
  const folders = attempt(() => readdirSync(path, { withFileTypes: true }))?.filter(entry => entry.isDirectory())
  return folders === undefined ? [] : [path, ...folders.flatMap(({ name }) => listFolders(join(path, name)))]
}
