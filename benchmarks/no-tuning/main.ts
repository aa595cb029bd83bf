/**
 * `npm run bench -- no-tuning [--case NAME] [--contestant NAME] [--nodes 1] [--kubernetes] [--held-out] [--search]
 * [--seconds N] [--seed 1] [--trace] [--plot FILE] [--json]`: whether a service without settings answers as well as with
 * the best fixed ones. Method: README.md. Progress goes to stderr.
 */
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Scenario } from '@waiter/scaling/simulator'
import { CASES } from './cases.ts'
import { chooseBest, readSearch, type Settings, writeSearch } from './fixed-settings.ts'
import { type Goal, hasFallenBehind, judge } from './goals.ts'
import { HELD_OUT_CASES } from './held-out-cases.ts'
import { createLocalPlatform } from './local-platform.ts'
import type { Platform } from './platform.ts'
import { type Course, drawPlot } from './plot.ts'
import { type Result, requirePrograms, runCase, serverOf } from './run-case.ts'
import { fitTo, secondsOf } from './timeline.ts'

const CONTESTANTS = ['default', 'kpa', 'fixed']
const SECONDS_MAX = 300

const { values } = parseArgs({
  options: {
    case: { type: 'string', multiple: true },
    contestant: { type: 'string', multiple: true },
    nodes: { type: 'string', default: '1' },
    kubernetes: { type: 'boolean', default: false },
    'held-out': { type: 'boolean', default: false },
    search: { type: 'boolean', default: false },
    seconds: { type: 'string' },
    seed: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
    plot: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
})
const options = { nodes: Number(values.nodes), seed: Number(values.seed), isTraced: values.trace }
const seconds = values.seconds === undefined ? undefined : Number(values.seconds)
if (options.nodes !== 1 && options.nodes !== 3) throw new Error('--nodes must be 1 or 3')
if (values.kubernetes && (options.nodes !== 1 || values.search))
  throw new Error('--kubernetes takes neither --nodes nor --search')
if (!Number.isInteger(options.seed)) throw new Error('--seed must be a whole number')
if (seconds !== undefined && !(seconds >= 1 && seconds <= SECONDS_MAX))
  throw new Error(`--seconds must be from 1 to ${SECONDS_MAX}`)
const cases = values['held-out'] ? HELD_OUT_CASES : CASES
const settingsFile = join(import.meta.dirname, values['held-out'] ? 'held-out-settings.json' : 'fixed-settings.json')
const contestants = choose('contestant', CONTESTANTS)
const caseNames = choose(
  'case',
  cases.map(({ name }) => name),
)
const scenarios = cases
  .filter(({ name }) => caseNames.includes(name))
  .map(scenario => (seconds === undefined ? scenario : fitTo(scenario, seconds)))
if (values.plot !== undefined && (scenarios.length !== 1 || values.search))
  throw new Error('--plot needs one --case, and no --search')
for (const scenario of scenarios) requirePrograms(scenario)
using cluster = values.kubernetes ? await connectCluster() : undefined
const platform = cluster ?? createLocalPlatform(options.nodes)

const runs: ({ case: string; contestant: string } & Result)[] = []
const courses: Course[] = []
const goals: ({ case: string } & Goal)[] = []
for (const scenario of scenarios) {
  if (values.search) await search(scenario)
  else await compare(scenario)
}
if (values.plot !== undefined) writeFileSync(values.plot, drawPlot(courses))
const behind = runs.filter(hasFallenBehind).map(run => `${run.case} (${run.contestant})`)
const passed = behind.length === 0 && goals.every(goal => goal.isMet || goal.isAim)
const place = values.kubernetes ? { kubernetes: true } : { nodes: options.nodes }
if (values.json) console.log(toJson({ ...place, seed: options.seed, seconds, runs, goals, behind, passed }))
else {
  console.table(JSON.parse(toJson(runs)))
  for (const goal of goals) {
    const verdict = goal.isMet ? 'met' : goal.isAim ? 'missed, but only an aim' : 'MISSED'
    console.log(`${goal.case}: ${goal.name}: ${Number(goal.value.toFixed(3))} (${goal.bound}): ${verdict}`)
  }
  if (behind.length > 0) console.log(`The generator fell behind, so these runs do not count: ${behind.join(', ')}.`)
}
process.exitCode = passed ? 0 : 1

/** Outside the test cluster, its modules refuse to load. */
async function connectCluster(): Promise<Platform & Disposable> {
  const module = await import('./cluster-platform.ts')
  return await module.connectCluster(new Set(scenarios.map(serverOf)))
}

async function compare(scenario: Scenario): Promise<void> {
  const results = new Map<string, Result>()
  for (const contestant of contestants)
    results.set(contestant, await run(scenario, contestant, settingsOf(contestant, scenario)))
  const untuned = results.get('default')
  if (untuned === undefined) return
  goals.push(...judge(scenario.name, untuned, results.get('fixed')).map(goal => ({ case: scenario.name, ...goal })))
}

/** Runs each candidate once, and stores the figures unless the generator fell behind. */
async function search(scenario: Scenario): Promise<void> {
  const tried = []
  for (const [index, { settings }] of readSearch(settingsFile, scenario.name).candidates.entries())
    tried.push({ settings, result: await run(scenario, `candidate ${index + 1}`, asFixed(settings)) })
  if (tried.some(({ result }) => hasFallenBehind(result))) return
  const setting = `${Math.round(secondsOf(scenario))} s, with --nodes ${options.nodes} and --seed ${options.seed}`
  writeSearch(settingsFile, scenario.name, {
    method: `--search ran each candidate once for ${setting}, on ${availableParallelism()} cores.`,
    candidates: tried.map(({ settings, result }) => ({
      settings,
      timely: result.timely,
      instanceSeconds: Math.round(result.instanceSeconds),
    })),
  })
}

async function run(scenario: Scenario, contestant: string, settings: Settings): Promise<Result> {
  console.error(`${scenario.name}, ${contestant}: ${JSON.stringify(settings)}`)
  const { seconds: course, ...result } = await runCase(scenario, settings, { ...options, platform })
  courses.push({ name: contestant, seconds: course })
  console.error(`  ${toJson(result)}`)
  runs.push({ case: scenario.name, contestant, ...result })
  return result
}

function settingsOf(contestant: string, { name }: Scenario): Settings {
  if (contestant === 'fixed') return asFixed(chooseBest(readSearch(settingsFile, name).candidates).settings)
  return contestant === 'kpa' ? { 'scaling-policy': 'kpa' } : {}
}

function asFixed(settings: Settings): Settings {
  return { ...settings, 'auto-tune': false }
}

/** Returns the values of an option that may be repeated, or all known values if it is missing. */
function choose(option: 'case' | 'contestant', known: readonly string[]): readonly string[] {
  const chosen = values[option] ?? known
  if (chosen.every(name => known.includes(name))) return chosen
  throw new Error(`--${option} must be one of ${known.join(', ')}`)
}

function toJson(value: unknown): string {
  return JSON.stringify(value, (_, each) => (typeof each === 'number' ? Number(each.toFixed(3)) : each))
}
