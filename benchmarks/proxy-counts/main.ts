/**
 * Instructions, allocated bytes and system calls per request of Waiter's router, a bare relay and nginx.
 *
 *     node benchmarks/proxy-counts/main.ts [--against CHECKOUT] [--only NAME]... [--shares] [--no-valgrind] [--json]
 *                                          [--protocols h1-h1|h2-h1|h2-h2] [--single]
 *
 * README.md has the method.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { medianOf } from '../load/percentile.ts'
import { findCommand } from '../proxy/contestant.ts'
import { type CountOptions, type Counts, count } from './count.ts'
import { PROTOCOLS } from './lockstep.ts'
import { canCount, INSTRUCTIONS } from './perf.ts'
import { type Cost, type Place, sumBy } from './places.ts'
import { listSubjects } from './subjects.ts'

const LARGEST_SHOWN = 25
const FIGURES = [
  ['instructions', 'instructions', 0],
  ['bytes', 'allocated bytes', 0],
  ['systemCalls', 'system calls', 2],
] as const

const { values } = parseArgs({
  allowNegative: true,
  options: {
    against: { type: 'string' },
    only: { type: 'string', multiple: true },
    protocols: { type: 'string', default: 'h1-h1' },
    shares: { type: 'boolean', default: false },
    single: { type: 'boolean', default: false },
    valgrind: { type: 'boolean', default: true },
    json: { type: 'boolean', default: false },
  },
})
const protocols = PROTOCOLS.find(one => one === values.protocols)
if (protocols === undefined) refuse(`--protocols takes ${PROTOCOLS.join(', ')}, not "${values.protocols}"`)
// The peers are set up for HTTP/1.1 only.
const known = listSubjects(values.against).filter(({ name }) => protocols === 'h1-h1' || name.includes('waiter'))
const unknown = values.only?.find(wanted => !known.some(({ name }) => name === wanted))
if (unknown !== undefined) refuse(`--only takes ${known.map(({ name }) => `"${name}"`).join(', ')}, not "${unknown}"`)
const subjects = known.filter(({ name }) => values.only?.includes(name) ?? true)
const usesValgrind = values.valgrind && (values.shares || !canCount(INSTRUCTIONS))
const missing = [
  'taskset',
  ...(usesValgrind ? ['valgrind'] : []),
  ...(values.shares ? ['wrk'] : []),
  ...(subjects.some(({ isNode }) => !isNode) ? ['nginx'] : []),
].filter(name => findCommand(name) === undefined)
if (missing.length > 0)
  refuse(`${missing.join(' and ')} not installed (apt-get install util-linux valgrind linux-perf wrk nginx-light)`)

const directory = mkdtempSync(join(tmpdir(), 'waiter-counts-'))
const options: CountOptions = {
  directory,
  cleanUp: {},
  protocols,
  isSingle: values.single,
  usesValgrind,
  hasShares: values.shares,
}
process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => void Promise.resolve(options.cleanUp.stop?.()).then(() => process.exit(1)))

const results: Record<string, Pick<Counts, (typeof FIGURES)[number][0]>> = {}
for (const subject of subjects) {
  const counts = await count(subject, options)
  const { instructions, bytes, systemCalls } = counts
  results[subject.name] = { instructions, bytes, systemCalls }
  printCounts(subject.name, counts)
  if (!values.shares || !subject.isNode) continue
  printShares('CPU samples', counts.cpuCosts, ['part'])
  printShares('instructions per request', counts.instructionCosts, ['part', 'file', 'name'])
  printShares('sampled bytes per request', counts.allocationCosts, ['part', 'name'])
}
if (values.json) console.log(JSON.stringify(results))

function printCounts(name: string, counts: Counts): void {
  console.log(`\n${name}, per request: the median, and each window`)
  for (const [key, label, digits] of FIGURES) {
    if (counts[key].length === 0) {
      console.log(`  ${label.padEnd(16)}not counted`)
      continue
    }
    const median = medianOf(counts[key])
    const ratio = medianOf(results.waiter?.[key] ?? []) / median
    const windows = counts[key].map(figure => figure.toFixed(digits)).join(', ')
    const comparison =
      name === 'waiter' || Number.isNaN(ratio) ? '' : `  waiter needs ${ratio.toFixed(3)} times as many`
    console.log(`  ${label.padEnd(16)}${median.toFixed(digits).padStart(8)}  (${windows})${comparison}`)
  }
}

function printShares(title: string, costs: readonly Cost[], keys: readonly (keyof Place)[]): void {
  const total = costs.reduce((sum, { amount }) => sum + amount, 0)
  for (const key of total === 0 ? [] : keys) {
    console.log(`\n  ${title}, by ${key}`)
    for (const [name, amount] of sumBy(costs, key).slice(0, LARGEST_SHOWN))
      console.log(`${amount.toFixed(0).padStart(10)}${((100 * amount) / total).toFixed(1).padStart(7)} %  ${name}`)
  }
}

function refuse(problem: string): never {
  process.stderr.write(`npm run bench -- proxy-counts cannot run: ${problem}\n`)
  process.exit(2)
}
