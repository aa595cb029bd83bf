import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A line of `pause-probe.mjs`. */
interface Pause {
  readonly pid: number
  readonly atMs: number
  readonly pauseMs: number
  /** The main thread ran for this long. */
  readonly ranMs: number
  /** The thread could have run for this long, but had no core. */
  readonly waitedMs: number
}

/** Returns the environment in which Waiter's processes write their pauses to this file. */
export function probePauses(file: string): Record<string, string> {
  return { NODE_OPTIONS: `--import="${join(import.meta.dirname, 'pause-probe.mjs')}"`, PAUSE_PROBE_FILE: file }
}

/** Returns the pauses of these processes since a time, with the longest first. */
export function readPauses(file: string, pids: readonly number[], sinceMs: number): readonly Pause[] {
  return readFileSync(file, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line): Pause => JSON.parse(line))
    .filter(({ pid, atMs }) => pids.includes(pid) && atMs >= sinceMs)
    .sort((a, b) => b.pauseMs - a.pauseMs)
}

/** The thread has slept for the rest of a pause: it waited for the disk, or for another thread. */
export function describePause({ pid, pauseMs, ranMs, waitedMs }: Pause): Record<string, number> {
  const parts = { pauseMs, ranMs, waitedForCoreMs: waitedMs, sleptMs: Math.max(0, pauseMs - ranMs - waitedMs) }
  return { pid, ...Object.fromEntries(Object.entries(parts).map(([name, ms]) => [name, Math.round(ms)])) }
}
