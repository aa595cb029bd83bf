/**
 * `npm run bench -- standby [--traces DIR] [--next DIR] [--rounds 10] [--idle-seconds 60]`: how much waiting standby saves,
 * in simulation and live. Method: README.md. The last line is the result, as JSON. It exits with 1 if a goal is missed.
 */
import { parseArgs } from 'node:util'
import { createDjango, createNext } from './applications.ts'
import { simulateCurve } from './curve.ts'
import { runLive } from './live.ts'

const { values } = parseArgs({
  options: {
    traces: { type: 'string' },
    next: { type: 'string' },
    rounds: { type: 'string', default: '10' },
    'idle-seconds': { type: 'string', default: '60' },
  },
})
const [rounds, idleSeconds] = [Number(values.rounds), Number(values['idle-seconds'])]
if (values.traces === undefined && values.next === undefined)
  fail('give --traces DIR for the simulation, --next DIR for the live run, or both; see benchmarks/standby/README.md')
if (!(Number.isInteger(rounds) && rounds >= 1 && rounds <= 100 && idleSeconds >= 0 && idleSeconds <= 3_600))
  fail('--rounds takes 1 to 100, and --idle-seconds 0 to 3600')

const goals: Record<string, boolean> = {}
const simulated = values.traces === undefined ? undefined : await simulate(values.traces).catch(fail)
const live = values.next === undefined ? undefined : await measure(values.next).catch(fail)
console.table(goals)
console.log(toJson({ goals, simulated, live }))
process.exitCode = Object.values(goals).every(Boolean) ? 0 : 1

async function simulate(traces: string) {
  const curve = await simulateCurve(traces)
  const waitAt = (share: string): number => curve.points.find(({ budget }) => budget === share)!.meanWait
  goals['a third of the memory halves the mean wait'] = waitAt('1/3') <= waitAt('none') / 2
  console.log(`${curve.requests} requests to ${curve.functions} functions`)
  console.table(JSON.parse(toJson(curve.points)))
  return curve
}

async function measure(nextFolder: string) {
  using next = createNext(nextFolder)
  using django = createDjango()
  const { answers, ...run } = await runLive([django, next], rounds, idleSeconds)
  const times = [django, next].map(({ name }) => {
    const timesFrom = (from: string): number[] =>
      answers
        .flatMap(answer => (answer.application === name && answer.from === from ? [answer.ms] : []))
        .sort((a, b) => a - b)
    const [cold, standby] = [timesFrom('cold'), timesFrom('standby')]
    const [coldMs = Number.NaN, standbyMs = Number.NaN] = [cold, standby].map(all => all[all.length >> 1])
    goals[`${name} answers from standby in a tenth of its cold start`] = standbyMs <= coldMs / 10
    return { name, cold: cold.length, coldMs, standby: standby.length, standbyMs, standbyMsMax: standby.at(-1) }
  })
  const failed = answers.filter(({ status }) => status !== 200).length
  goals['standby stays within the budget'] = Math.max(run.peak.reportedMb, run.peak.measuredMb) <= run.budgetMb
  goals['no request fails'] = failed === 0
  console.table(JSON.parse(toJson(times)))
  return { ...run, requests: answers.length, failed, times }
}

function toJson(data: unknown): string {
  return JSON.stringify(data, (_, value) => (typeof value === 'number' ? Number(value.toFixed(3)) : value))
}

function fail(error: Error | string): never {
  console.error(typeof error === 'string' ? error : error.message)
  process.exit(2)
}
