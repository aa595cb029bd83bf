/**
 * `npm run sim -- cluster [--json] [--seeds 100] [--seed 1] [--policy NAME] [--mutants] [--mutant NAME]`: routers, leaders and schedulers under
 * faults, in virtual time (README.md). `--mutants`: plants each of the bugs of mutants.ts and looks for it. The last line is
 * the result.
 */
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { POLICIES, type PolicyName } from '@waiter/scaling'
import { findFirstFailure, parseCount, parseMutant, parseOrExplain, searchMutants } from '@waiter/testkit/simulation'
import { MUTANTS, type Mutant } from './mutants.ts'
import { type SimulationResult, simulate } from './simulation.ts'

const USAGE = 'npm run sim -- cluster [--json] [--seeds 100] [--seed 1] [--policy NAME] [--mutants] [--mutant NAME]'
/** A planted bug that so many seeds do not show counts as not found. */
const MUTANT_SEEDS_MAX = 100

const { values, first, count, planted, policy } = parseOrExplain(USAGE, parseOptions) ?? process.exit(2)
const say = (line: string): void => console.error(line)

const violations: SimulationResult[] = []
const sums = { events: 0, requests: 0, injected: 0, leaderSessions: 0, stops: 0, givenUpAlive: 0 }
for (let seed = first; seed < first + count; seed++) {
  const result = await simulate({ seed, policy, mutant: planted })
  for (const key of Object.keys(sums) as (keyof typeof sums)[]) sums[key] += result[key]
  if (result.violation === undefined) continue
  violations.push(result)
  say(`seed ${seed}: ${JSON.stringify(result.violation)} ${result.faults.join(' ')}`)
}
const again = { seed: first, policy, hasDigest: true }
const isRepeatable = isDeepStrictEqual(await simulate(again), await simulate(again))
const mutants = values.mutants ? await searchMutants(MUTANTS, findMutant, say) : undefined
const result = {
  seeds: count,
  violations: violations.length,
  violationsByCheck: countByCheck(),
  violatingSeeds: violations.slice(0, 20).map(({ seed }) => seed),
  ...sums,
  isRepeatable,
  mutants,
}
console.log(JSON.stringify(result, null, values.json ? undefined : 2))
const isClean = violations.length === 0 && result.isRepeatable && (result.mutants?.missed.length ?? 0) === 0
process.exitCode = isClean || planted !== undefined ? 0 : 1

function parseOptions() {
  const { values } = parseArgs({
    options: {
      json: { type: 'boolean' },
      seeds: { type: 'string', default: '100' },
      seed: { type: 'string', default: '1' },
      policy: { type: 'string' },
      mutant: { type: 'string' },
      mutants: { type: 'boolean' },
    },
  })
  const policy = values.policy as PolicyName | undefined
  if (policy !== undefined && !Object.hasOwn(POLICIES, policy))
    throw new Error(`--policy takes ${Object.keys(POLICIES).join(', ')}`)
  const [first, count] = [parseCount('--seed', values.seed), parseCount('--seeds', values.seeds)]
  return { values, first, count, planted: parseMutant(MUTANTS, values.mutant), policy }
}

function countByCheck(): Record<string, number> {
  const counts = new Map<string, number>()
  for (const { violation } of violations) {
    const check = violation?.check ?? ''
    counts.set(check, (counts.get(check) ?? 0) + 1)
  }
  return Object.fromEntries(counts)
}

function findMutant(mutant: Mutant) {
  return findFirstFailure(MUTANT_SEEDS_MAX, seed => simulate({ seed, mutant }), mutant.shownBy)
}
