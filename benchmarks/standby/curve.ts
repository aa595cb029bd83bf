import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { DEFAULT_START_SPREAD, simulate, summarizeWaits } from '@waiter/scaling/simulator'
import { readRows } from '../../packages/cli/src/simulate/csv.ts'
import { setupOf } from '../../packages/cli/src/simulate/variants.ts'
import { meanOf } from '../scaling/cases.ts'
import { loadWorkload } from '../scaling/workloads.ts'

const TRACE = 'azure-functions-2019/invitro_100'
const REQUESTS_PER_DAY_MAX = 300
const START_SECONDS = 5
const SEEDS = [1, 2, 3]
/** The budgets, as shares of the memory that one instance of every function needs. */
const SHARES = { none: 0, '1/20': 1 / 20, '1/10': 0.1, '1/5': 0.2, '1/3': 1 / 3, '1/2': 0.5, '2/3': 2 / 3, full: 1 }

/** Simulates the rarely used functions of the trace with each budget. The figures are means over the seeds. */
export async function simulateCurve(traces: string) {
  const memory = new Map(readColumn(traces, 'mem', 'AverageAllocatedMb').map(([app, memMb]) => [app, Number(memMb)]))
  const apps = readColumn(traces, 'inv', 'HashApp')
  // The name of a service is its line in the trace, whose first line is the header.
  const memMbOf = (name: string): number => memory.get(apps[Number(name) - 2]![0])!
  const definition = { name: TRACE, slots: 1, file: `${TRACE}_inv.csv.gz`, durationSecondsMax: 60 }
  const workloads = []
  for (const seed of SEEDS) {
    const { services: all, seconds } = await loadWorkload(definition, traces, seed)
    const services = all.filter(({ starts }) => starts.length <= REQUESTS_PER_DAY_MAX)
    workloads.push({ seed, services, seconds, requests: services.reduce((sum, { starts }) => sum + starts.length, 0) })
  }
  const { services, requests } = workloads[0]!
  const fullMb = services.reduce((sum, { name }) => sum + memMbOf(name), 0)
  if (Number.isNaN(fullMb)) throw new Error(`${TRACE}_mem.csv.gz lacks some of the functions`)
  const setup = { ...setupOf('adaptive', {}), startSeconds: START_SECONDS, startSpread: DEFAULT_START_SPREAD }
  const points = []
  for (const [budget, share] of Object.entries(SHARES)) {
    const budgetMb = Math.floor(share * fullMb)
    const standby = share === 0 ? undefined : { budgetMb, memMbOf }
    const runs = workloads.map(workload => {
      const run = simulate(workload, { ...setup, seed: workload.seed, standby })
      return { ...run, ...summarizeWaits(run.waits), seconds: workload.seconds }
    })
    points.push({
      budget,
      budgetMb,
      meanWait: meanOf(runs.map(({ mean }) => mean)),
      coldShare: meanOf(runs.map(({ coldStarts }) => coldStarts / requests)),
      meanStandbyMb: meanOf(runs.map(run => (run.standby?.memMbSeconds ?? 0) / run.seconds)),
      activeHours: meanOf(runs.map(({ instanceSeconds }) => instanceSeconds / 3_600)),
    })
  }
  return { functions: services.length, requests, fullMb, points }
}

/** Returns the app and one column of each row in a file of the trace. */
function readColumn(traces: string, file: 'inv' | 'mem', column: string): readonly (readonly [string, string])[] {
  const text = gunzipSync(readFileSync(join(traces, `${TRACE}_${file}.csv.gz`))).toString()
  const [header = [], ...rows] = readRows(text).map(({ cells }) => cells)
  return rows.map(cells => [cells[header.indexOf('HashApp')]!, cells[header.indexOf(column)]!])
}
