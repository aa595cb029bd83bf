// `npm run chaos -- data [--seed N] [--seeds N] [--checkout DIR] [--jobs N] [--verbose]`
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { MAY_ISOLATE } from '../support/other-user.ts'
import { runSeeds, type SeedResult } from './run-seeds.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '0' },
    seeds: { type: 'string', default: '1' },
    jobs: { type: 'string', default: '3' },
    checkout: { type: 'string' },
    verbose: { type: 'boolean', default: false },
  },
})

function refuse(reason: string): never {
  console.error(reason)
  process.exit(2)
}

function readNumber(name: 'seed' | 'seeds' | 'jobs', least: number): number {
  const number = Number(values[name])
  return Number.isInteger(number) && number >= least
    ? number
    : refuse(`--${name} must be a whole number from ${least}.`)
}

function report(results: readonly SeedResult[], directory: string): void {
  for (const { seed, faults, transcript } of results) {
    console.log(`Seed ${seed} ${faults.length === 0 ? 'passed.' : `failed. Waiter's log is in ${directory}.`}`)
    if (faults.length > 0 || values.verbose) console.log(transcript.join('\n'))
  }
}

if (!MAY_ISOLATE) refuse('This test needs root, and the right to create namespaces.')
const seeds = Array.from({ length: readNumber('seeds', 1) }, (_, index) => readNumber('seed', 0) + index)
const checkout = values.checkout && resolve(values.checkout)
const results = await runSeeds(seeds, { checkout, jobs: readNumber('jobs', 1), report })

const totals = new Map<string, number>()
for (const [name, count] of results.flatMap(({ counts }) => Object.entries(counts)))
  totals.set(name, (totals.get(name) ?? 0) + count)
const points = [...totals.keys()].filter(name => name.startsWith('crash before '))
for (const name of points) totals.delete(name)
if (points.length > 0) totals.set('places in the code at which a move crashed', points.length)
console.log(
  Array.from(totals, ([name, count]) => `${name}: ${count}`)
    .sort()
    .join(', '),
)
const failed = results.filter(({ faults }) => faults.length > 0)
for (const { seed, faults } of failed) for (const fault of faults) console.log(`--seed ${seed}: ${fault}`)
console.log(`${results.length - failed.length} seeds passed, ${failed.length} failed`)
process.exitCode = failed.length === 0 ? 0 : 1
