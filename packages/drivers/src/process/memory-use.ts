import { readFile } from 'node:fs/promises'
import { KIB, type Millis } from '@waiter/base'
import type { Cgroup } from './cgroup.ts'
import { hasProcess, type ProcessEntry, type ProcessStat } from './process-table.ts'

/**
 * How long an exact measurement of an instance's memory is reused. It is expensive, and shared memory changes slowly.
 */
const LOOK_MS_MIN = 10_000
/**
 * Matches the lines of `/proc/PID/smaps_rollup` that count towards a process's memory use: its proportional share of
 * anonymous, shared and swapped memory, in KiB.
 */
const OWN_KIB = /^(?:Pss_Anon|Pss_Shmem|SwapPss): +(\d+) kB$/gm
/**
 * Matches the total `Pss`, the fallback for older kernels that do not separate anonymous memory from the page cache.
 */
const ALL_KIB = /^Pss: +(\d+) kB$/m

/**
 * The memory use of a process, from its `smaps_rollup`. A page that n processes share counts as 1/n. Mapped files do
 * not count: they are cache, which Linux reclaims when memory is short.
 */
export function parseOwnBytes(smapsRollup: string): number {
  let kib = 0
  const own = [...smapsRollup.matchAll(OWN_KIB)]
  for (const [, text] of own) kib += Number(text)
  if (!smapsRollup.includes('\nPss_Anon:')) kib += Number(ALL_KIB.exec(smapsRollup)?.[1] ?? 0)
  return kib * KIB
}

/** Detects when the processes of one instance together exceed its memory limit. */
export class MemoryUse {
  readonly #cgroup: Cgroup | null
  #isHeld = false
  #sharedBytes = 0
  #lookedAtMs = Number.NEGATIVE_INFINITY

  constructor(cgroup: Cgroup | null) {
    this.#cgroup = cgroup
  }

  /**
   * Returns the bytes that the processes use if they exceed the limit, else null. Under a cgroup limit Linux does the
   * killing, and may kill only one of several processes.
   *
   * @param list finds the processes. It is called only if they must be measured, because it may scan the whole host.
   */
  async findOveruse(
    list: () => Promise<readonly ProcessEntry[]>,
    limitBytes: number,
    nowMs: Millis,
  ): Promise<number | null> {
    // If the cgroup has processes, the kernel enforces the memory limit. If the instance failed to join its cgroup at
    // startup, only the measurement below enforces it.
    this.#isHeld ||= (this.#cgroup?.listPids().length ?? 0) > 0
    if (this.#isHeld) return this.findKill(limitBytes)
    const usedBytes = await this.measure(await list(), limitBytes, nowMs)
    return usedBytes > limitBytes ? usedBytes : null
  }

  /** Returns the memory use at the time of an OOM kill, or null if there was none. */
  findKill(limitBytes: number): number | null {
    return this.#cgroup?.readOverrun(limitBytes) ?? null
  }

  /**
   * Returns the sum of resident memory if that is within the limit. It is cheap, but counts shared pages once per
   * process. Otherwise returns the exact use, which is expensive to compute and may be cached.
   */
  async measure(entries: readonly ProcessEntry[], limitBytes: number, nowMs: Millis): Promise<number> {
    let residentBytes = 0
    for (const entry of entries) residentBytes += entry.rssBytes
    if (residentBytes <= limitBytes) return residentBytes
    const likelyBytes = residentBytes - this.#sharedBytes
    if (likelyBytes <= limitBytes && nowMs - this.#lookedAtMs < LOOK_MS_MIN) return likelyBytes
    const usedBytes = await sumOwnBytes(entries)
    this.#sharedBytes = residentBytes - usedBytes
    this.#lookedAtMs = nowMs
    return usedBytes
  }
}

/** Measures exactly how much memory these processes use together. */
export async function sumOwnBytes(entries: readonly ProcessStat[]): Promise<number> {
  return (await Promise.all(entries.map(readOwnBytes))).reduce((sum, bytes) => sum + bytes, 0)
}

async function readOwnBytes({ pid, rssBytes }: ProcessStat): Promise<number> {
  try {
    return parseOwnBytes(await readFile(`/proc/${pid}/smaps_rollup`, 'latin1'))
  } catch (error) {
    // A process that has exited uses no memory. If the file is unreadable because the process has changed its user,
    // fall back to its resident memory.
    const { code } = error as NodeJS.ErrnoException
    return code === 'ESRCH' || (code === 'ENOENT' && !hasProcess(pid)) ? 0 : rssBytes
  }
}
