import { request } from '@waiter/testkit'
import type { Clients } from './clients.ts'
import { countRunning, type Stage } from './platform.ts'

const COLUMNS = ['second', 'arrivals', 'timely', 'failed', 'left', 'instances', 'at them', 'waiting']
const METRICS_MS_MAX = 900

interface Traced {
  readonly stage: Stage
  readonly clients: Clients
  now(): number
}

/** Prints a line each second until it is disposed. The last two columns are the routers' counts, or NaN if one is too busy. */
export function startTrace({ stage, clients, now }: Traced): Disposable {
  const print = (cells: readonly (string | number)[]) =>
    console.error(cells.map(cell => `${cell}`.padStart(10)).join(''))
  let seen = { arrived: 0, outcomes: 0 }
  print(COLUMNS)
  const timer = setInterval(async () => {
    const outcomes = clients.outcomes.slice(seen.outcomes)
    const counts = ['timely', 'failed', 'left'].map(kind => outcomes.filter(outcome => outcome.kind === kind).length)
    const own = [Math.round(now()), clients.arrived - seen.arrived, ...counts, countRunning(stage)]
    seen = { arrived: clients.arrived, outcomes: clients.outcomes.length }
    const metrics = await readMetrics(stage)
    const waiting = sumGauge(metrics, 'waiter_requests_waiting')
    print([...own, sumGauge(metrics, 'waiter_requests_outstanding') - waiting, waiting])
  }, 1_000)
  return { [Symbol.dispose]: () => clearInterval(timer) }
}

/** Prints what the leader has logged about scaling since the load began. */
export function printDecisions(log: string, beganAtMs: number): void {
  for (const line of log.match(/^\{.*"msg":"scaling (?:up|down)".*\}$/gm) ?? []) {
    const { time, to, victims, reason } = JSON.parse(line)
    const change = victims === undefined ? `up to ${to}` : `down by ${victims.length}`
    if (time >= beganAtMs)
      console.error(`${((time - beganAtMs) / 1_000).toFixed(1).padStart(8)} s  ${change}: ${reason}`)
  }
}

async function readMetrics({ routers, url, key }: Stage): Promise<string | undefined> {
  const signal = AbortSignal.timeout(METRICS_MS_MAX)
  const headers = { host: new URL(url).host, ...(key !== undefined && { authorization: `Bearer ${key}` }) }
  const answers = routers.map(router => request({ ...router, path: '/metrics?format=prometheus', headers, signal }))
  return await Promise.all(answers).then(
    all => all.map(({ text }) => text).join('\n'),
    () => undefined,
  )
}

function sumGauge(metrics: string | undefined, name: string): number {
  if (metrics === undefined) return Number.NaN
  const samples = [...metrics.matchAll(new RegExp(`^${name}\\{.*\\} (\\S+)$`, 'gm'))]
  return samples.reduce((sum, sample) => sum + Number(sample[1]), 0)
}
