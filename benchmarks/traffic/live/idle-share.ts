import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

/** Waits for this time, and returns the share of it in which the machine's cores were idle. */
export async function measureIdleShare(ms: number): Promise<number> {
  const before = readTimes()
  await sleep(ms)
  const after = readTimes()
  return (after.idle - before.idle) / (after.all - before.all)
}

function readTimes(): { readonly idle: number; readonly all: number } {
  const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0)
  const times = cpus().map(cpu => cpu.times)
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap(Object.values)) }
}
