import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Workload } from '@waiter/scaling/simulator'
import type { ServiceDescription } from '@waiter/services'
import { backendCommand, type StartedWaiter } from '../../packages/testkit/src/index.ts'
import type { Life } from './backend.ts'

const START_MS = 3_000

export interface Replay {
  readonly waits: Float64Array
  readonly instanceSeconds: number
  readonly starts: number
  /** The mean time from the start of a process to its first health check. */
  readonly startSeconds: number
}

/** Sends the requests of a workload with one service to a new token, each at its time. */
export async function replay(
  waiter: StartedWaiter,
  workload: Workload,
  parameters: ServiceDescription,
): Promise<Replay> {
  const file = join(waiter.dataDirectory, 'lives.jsonl')
  const cmd = `${backendCommand(join(import.meta.dirname, 'backend.ts'))} '${file}' ${START_MS}`
  const call = async (request: Parameters<StartedWaiter['request']>[0]): Promise<string> => {
    const { status, text } = await waiter.request({
      ...request,
      headers: { 'x-waiter-token': 'replay', ...request.headers },
    })
    if (status !== 200) throw new Error(`Waiter answered ${status}: ${text}`)
    return text
  }
  const body = JSON.stringify({ cmd, cpus: 0.1, mem: 256, version: '1', ...parameters })
  await call({ method: 'POST', path: '/token?token=replay', body })
  const { starts, durations } = workload.services[0]!
  const send = async (start: number, index: number): Promise<number> => {
    await sleep(start * 1_000)
    const sentAtMs = Date.now()
    const port = waiter.ports[index % waiter.ports.length]!
    return (
      (Number(await call({ port, headers: { 'x-work-ms': String(durations[index]! * 1_000) } })) - sentAtMs) / 1_000
    )
  }
  const waits = Float64Array.from(await Promise.all(Array.from(starts, send)))
  await waiter.request({ method: 'DELETE', path: `/apps/${await call({ path: '/service-id' })}` })
  const lives = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map(line => JSON.parse(line) as Life)
  const startsMs = lives.flatMap(life => (life.readyAtMs === undefined ? [] : life.readyAtMs - life.startedAtMs))
  return {
    waits,
    instanceSeconds: lives.reduce((sum, life) => sum + life.endedAtMs - life.startedAtMs, 0) / 1_000,
    starts: lives.length,
    startSeconds: startsMs.reduce((sum, ms) => sum + ms, 0) / startsMs.length / 1_000,
  }
}
