import type { StartedWaiter } from '@waiter/testkit'
import type { Census } from './census.ts'
import type { Clients } from './clients.ts'

const COLUMNS = ['second', 'arrivals', 'timely', 'failed', 'left', 'instances', 'at them', 'waiting']
const METRICS_MS_MAX = 900

interface Traced {
  readonly waiter: StartedWaiter
  readonly census: Census
  readonly clients: Clients
  now(): number
}

/** Prints a line each second until it is disposed. The last two columns are the routers' counts, or NaN if one is too busy. */
export function startTrace({ waiter, census, clients, now }: Traced): Disposable {
  const print = (cells: readonly (string | number)[]) =>
    console.error(cells.map(cell => `${cell}`.padStart(10)).join(''))
  let seen = { arrived: 0, outcomes: 0 }
  print(COLUMNS)
  const timer = setInterval(async () => {
    const outcomes = clients.outcomes.slice(seen.outcomes)
    const counts = ['timely', 'failed', 'left'].map(kind => outcomes.filter(outcome => outcome.kind === kind).length)
    const own = [Math.round(now()), clients.arrived - seen.arrived, ...counts, census.countRunning()]
    seen = { arrived: clients.arrived, outcomes: clients.outcomes.length }
    const metrics = await readMetrics(waiter)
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

async function readMetrics(waiter: StartedWaiter): Promise<string | undefined> {
  const signal = AbortSignal.timeout(METRICS_MS_MAX)
  const answers = waiter.ports.map(port => waiter.request({ port, path: '/metrics?format=prometheus', signal }))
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
