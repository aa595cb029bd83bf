import { setTimeout as sleep } from 'node:timers/promises'
import type { StartedWaiter } from '@waiter/testkit'
import { controlPidOf, untilLed } from '../../test/support/control-nodes.ts'
import { medianOf } from '../load/percentile.ts'
import { nameOf } from './population.ts'
import { readCpuMs } from './read-process.ts'

const ROUNDS = 3
/** Work that a process has put off counts if it comes within this time. */
const AFTERMATH_MS = 10_000

export interface FailoverCosts {
  /** The CPU time of the routers and of the control processes that survive. */
  readonly failoverCpuMs: number
  /** The CPU time of the control process that replaces the killed one. */
  readonly rejoinCpuMs: number
}

/** Kills the leader of a cluster several times, and returns the median costs. */
export async function measureFailovers(waiter: StartedWaiter): Promise<FailoverCosts> {
  const listPids = () => [...waiter.processes('router'), ...waiter.processes('control')].map(({ pid }) => pid)
  const sumCpuMs = (pids: readonly number[]): number => pids.reduce((sum, pid) => sum + readCpuMs(pid), 0)
  const failovers: number[] = []
  const rejoins: number[] = []
  await sleep(AFTERMATH_MS)
  for (let round = 0; round < ROUNDS; round++) {
    const { leaderId, term } = await untilLed(waiter)
    const killed = controlPidOf(waiter, leaderId)
    const survivors = listPids().filter(pid => pid !== killed)
    const beforeMs = sumCpuMs(survivors)
    process.kill(killed, 'SIGKILL')
    await wake(waiter, nameOf(round))
    await untilLed(waiter, term)
    await sleep(AFTERMATH_MS)
    failovers.push(sumCpuMs(survivors) - beforeMs)
    rejoins.push(sumCpuMs(listPids().filter(pid => !survivors.includes(pid))))
  }
  return { failoverCpuMs: Math.round(medianOf(failovers)), rejoinCpuMs: Math.round(medianOf(rejoins)) }
}

export async function wake(waiter: StartedWaiter, token: string): Promise<void> {
  const { status, text } = await waiter.request({ path: '/', headers: { host: token } })
  if (status !== 200) throw new Error(`the service answered ${status}: ${text}`)
}
