import { readdirSync } from 'node:fs'
import { attempt, NS_PER_MS } from '@waiter/base'
import { readKernelFile } from '../kernel-file.ts'
import type { ProcessStat } from '../process-table.ts'

const MS_PER_TICK = 10

/** The demand of a group of processes for the CPU since they started. */
export interface CpuActivity {
  readonly cpuMs: number
  /** Whether a thread is running or waits for a core at this moment. */
  readonly isRunnable: boolean
}

export function readCpuActivity(processes: readonly ProcessStat[]): CpuActivity {
  let ticks = 0
  for (const { cpuTicks, childTicks } of processes) ticks += cpuTicks + childTicks
  const isRunnable = processes.some(({ pid }) =>
    listThreads(pid).some(thread => /\) R [^)]*$/.test(readKernelFile(`/proc/${pid}/task/${thread}/stat`))),
  )
  return { cpuMs: ticks * MS_PER_TICK, isRunnable }
}

/** Returns how long the living threads of these processes have waited for a core. It is 0 if Linux does not say. */
export function readCpuWaitMs(processes: readonly ProcessStat[]): number {
  let waitNs = 0
  for (const { pid } of processes)
    for (const thread of listThreads(pid))
      waitNs += Number(readKernelFile(`/proc/${pid}/task/${thread}/schedstat`).split(' ')[1] ?? 0)
  return waitNs / NS_PER_MS
}

/** Returns no thread if the process has exited. */
export function listThreads(pid: number): readonly number[] {
  return attempt(() => readdirSync(`/proc/${pid}/task`).map(Number)) ?? []
}
