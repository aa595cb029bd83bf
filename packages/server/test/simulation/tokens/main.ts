/**
 * `npm run sim -- tokens`: token writes, requests and faults in a whole cluster, in virtual time (../README.md). The last
 * line is the result.
 */
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { findFirstFailure, parseCount, parseMutant, parseOrExplain, searchMutants } from '@waiter/testkit/simulation'
import { FEATURES, type Feature, TOKENS } from './mix.ts'
import { simulateTokens } from './simulate-tokens.ts'
import { TOKEN_MUTANTS, type TokenMutant } from './token-mutants.ts'

const USAGE =
  'npm run sim -- tokens [--json] [--seeds 100] [--seed 1] [--tokens NAME,NAME] [--features NAME,NAME] [--trace] [--mutants] [--mutant NAME]'
/** A planted bug that this many seeds do not show counts as not found. */
const MUTANT_SEEDS_MAX = 100

const { values, first, count, planted, choice } = parseOrExplain(USAGE, parseOptions) ?? process.exit(2)
const say = (line: string): void => console.error(line)

const violatingSeeds: number[] = []
const sums: Record<string, number> = {}
let isRepeatable = true
for (let seed = first; seed < first + count; seed++) {
  const lines: string[] = []
  const trace = values.trace ? (line: string) => void lines.push(line) : undefined
  const options = { seed, ...choice, trace, mutant: planted, hasDigest: seed === first && !values.trace }
  const outcome = await simulateTokens(options)
  if (options.hasDigest) isRepeatable = isDeepStrictEqual(outcome, await simulateTokens(options))
  const { counts, violation, mix, faults } = outcome
  // Of several seeds, only those with a violation are traced.
  if (count === 1 || violation !== undefined) for (const line of lines) say(line)
  for (const [key, value] of Object.entries(counts)) sums[key] = (sums[key] ?? 0) + value
  if (violation === undefined) continue
  violatingSeeds.push(seed)
  say(`seed ${seed}: ${JSON.stringify(violation)} ${mix} ${faults.join(' ')}`)
}
const mutants = values.mutants ? await searchMutants(TOKEN_MUTANTS, findMutant, say) : undefined
const violations = violatingSeeds.length
const result = { seeds: count, violations, violatingSeeds: violatingSeeds.slice(0, 20), ...sums, isRepeatable, mutants }
console.log(JSON.stringify(result, null, values.json ? undefined : 2))
const isClean = violations === 0 && isRepeatable && (mutants?.missed.length ?? 0) === 0
process.exitCode = isClean || planted !== undefined ? 0 : 1

function parseOptions() {
  const { values } = parseArgs({
    options: {
      json: { type: 'boolean' },
      seeds: { type: 'string', default: '100' },
      seed: { type: 'string', default: '1' },
      tokens: { type: 'string' },
      features: { type: 'string' },
      trace: { type: 'boolean' },
      mutant: { type: 'string' },
      mutants: { type: 'boolean' },
    },
  })
  const tokens = values.tokens?.split(',')
  const names = Object.keys(TOKENS)
  if (tokens?.some(token => !names.includes(token))) throw new Error(`--tokens takes ${names.join(', ')}`)
  const features = values.features?.split(',').filter(Boolean) as Feature[] | undefined
  if (features?.some(name => !FEATURES.includes(name))) throw new Error(`--features takes ${FEATURES.join(', ')}`)
  const [first, count] = [parseCount('--seed', values.seed), parseCount('--seeds', values.seeds)]
  return { values, first, count, planted: parseMutant(TOKEN_MUTANTS, values.mutant), choice: { tokens, features } }
}

function findMutant(mutant: TokenMutant) {
  return findFirstFailure(MUTANT_SEEDS_MAX, seed => simulateTokens({ seed, mutant }), mutant.shownBy)
}
