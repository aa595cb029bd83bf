/** The rows `step` and `trace`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { POLICIES, scaleSpecOf } from '@waiter/scaling'
import { simulate, summarizeWaits, type Workload, WorkloadBuilder } from '@waiter/scaling/simulator'
import { computeEffectiveDescription, createServicesConfig } from '@waiter/services'
import { percentileOf } from '../load/percentile.ts'
import { type Contestant, type PrepareRow, withElections, withServices } from './bench.ts'
import { sumPodUse } from './pod-seconds.ts'
import { arriveEvenly, send } from './traffic.ts'
import { combineRounds, type Figures, takeTurns } from './turns.ts'

const STEP = { rate: 200, workMs: 100 }
/** A turn of `step` begins when earlier turns have at most this many pods left. Terminating pods still use the nodes. */
const LEFT_PODS_MAX = 6
/** The replays of a trace begin this far apart, so that the systems do not start their pods at the same moments. */
const STAGGER_MS = 15_000

export const prepareStep: PrepareRow = async bench => {
  const contestants = await withServices(bench, [...bench.defaults, ...bench.limited], bench.rounds)
  const all = contestants.flatMap(({ services }) => services)
  const listPods = () => all.flatMap(({ prefix }) => bench.pods.of(prefix))
  const measure = async () => {
    const beganMs = performance.now()
    const row = await takeTurns(contestants, bench.rounds, async ({ label, services }, round) => {
      await bench.pods.until('earlier turns to scale down', () => listPods().length <= LEFT_PODS_MAX)
      const service = services[round]!
      const { latenciesMs, errors } = await send(
        service,
        arriveEvenly(STEP.rate, bench.seconds, STEP.workMs),
        bench.signal,
      )
      const at = (percent: number): number => percentileOf(latenciesMs, percent)
      const underLoad = sumPodUse(bench.pods.livesOf(service.prefix), beganMs, performance.now())
      const figures = { errors, p50Ms: at(50), p95Ms: at(95), p99Ms: at(99), podSecondsUnderLoad: underLoad.podSeconds }
      // A later turn may overload the cluster, so that the row fails.
      console.error(`${label}: ${JSON.stringify({ ...figures, peakPods: underLoad.peakPods })}`)
      return figures
    })
    await bench.pods.until('all services to return to zero', () => listPods().length === 0)
    for (const { label, services } of contestants) {
      const uses = services.map(({ prefix }) => ({ ...sumPodUse(bench.pods.livesOf(prefix), beganMs, Infinity) }))
      row[label] = { ...row[label], ...combineRounds(uses) }
    }
    await bench.remove(all)
    return row
  }
  return () => withElections(bench.defaults[0], measure)
}

/** Returns the first seconds of a workload, as the requests of one service. */
export function cutWorkload({ services }: Workload, seconds: number): Workload {
  const builder = new WorkloadBuilder()
  for (const { starts, durations } of services)
    for (const [index, start] of starts.entries()) if (start < seconds) builder.add('', start, durations[index]!)
  return builder.build()
}

export function prepareTrace(workload: Workload): PrepareRow {
  const { starts, durations } = workload.services[0]!
  const arrivals = Array.from(starts, (start, index) => ({
    atMs: start * 1_000,
    workMs: Math.round(durations[index]! * 1_000),
  }))
  return async bench => {
    const contestants = await withServices(bench, [...bench.defaults, ...bench.limited], 1)
    const replay = async (contestant: (typeof contestants)[number], index: number) => {
      const service = contestant.services[0]!
      await sleep(index * STAGGER_MS)
      const beganMs = performance.now()
      const { waitsMs, errors } = await send(service, arrivals, bench.signal)
      const { podSeconds, starts, peakPods } = sumPodUse(bench.pods.livesOf(service.prefix), beganMs, performance.now())
      await bench.remove([service])
      const waits = Float64Array.from(waitsMs, ms => ms / 1_000)
      return [
        [
          contestant.label,
          { requests: arrivals.length, errors, podSeconds, starts, peakPods, ...figuresOfWaits(waits) },
        ],
        predict(workload, contestant, waits[0] ?? 0),
      ] as const
    }
    return async () => Object.fromEntries((await Promise.all(contestants.map(replay))).flat())
  }
}

function predict(workload: Workload, { label, system, settings }: Contestant, startSeconds: number): [string, Figures] {
  const description = computeEffectiveDescription(system.simulatedAs(settings), createServicesConfig())
  const name = description['scaling-policy'] as keyof typeof POLICIES
  const spec = { ...scaleSpecOf(description, { isStale: false }), minInstances: 0 }
  const setup = { policy: POLICIES[name], spec, startSeconds, startSpread: 0, idleTimeoutSeconds: 1_800, seed: 1 }
  const { instanceSeconds, starts, waits } = simulate(workload, setup)
  return [`${label}: simulated ${name}`, { podSeconds: instanceSeconds, starts, ...figuresOfWaits(waits) }]
}

function figuresOfWaits(waits: Float64Array): Figures {
  const { mean, p95, p99 } = summarizeWaits(waits)
  return { meanWaitMs: mean * 1_000, p95WaitMs: p95 * 1_000, p99WaitMs: p99 * 1_000 }
}
