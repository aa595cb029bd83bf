// `npm run chaos -- fleet [--seed N] [--seeds N] [--jobs N] [--programs CHECKOUT] [--verbose]`
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findMissing, KEEPER } from '../../test/support/namespaces/keeper.ts'
import { findCheckout } from '../load/checkouts.ts'
import { judge } from './judge.ts'
import { describeRun, type SeedResult } from './report.ts'

/** A run that takes longer hangs. */
const SEED_MS_MAX = 600_000
/** The cache that the command `waiter` uses in a checkout. */
const NODE_COMPILE_CACHE = join(import.meta.dirname, '../../node_modules/.cache/node-compile')

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(randomInt(1e9)) },
    seeds: { type: 'string', default: '1' },
    jobs: { type: 'string', default: '1' },
    programs: { type: 'string' },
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

type Outcome = 'passed' | 'failed' | 'failed only in a dilemma'

/** The seed's directory stays unless it has passed, or with `--verbose`. */
async function runSeed(seed: number, program: string): Promise<Outcome> {
  const directory = mkdtempSync(join(tmpdir(), `waiter-fleet-${seed}-`))
  chmodSync(directory, 0o755)
  const env = { PATH: `${process.env.PATH}:/usr/sbin`, HOME: directory, NODE_COMPILE_CACHE }
  const main = [process.execPath, join(import.meta.dirname, 'seed-main.ts'), program, directory, String(seed)]
  const options = { env, stdio: 'inherit', timeout: SEED_MS_MAX } as const
  const [code] = await once(spawn('bash', [KEEPER, join(directory, 'pid'), ...main], options), 'exit')
  if (code !== 0) {
    console.log(`Seed ${seed} could not run. The logs are in ${directory}.`)
    return 'failed'
  }
  const result: SeedResult = JSON.parse(readFileSync(join(directory, 'result.json'), 'utf8'))
  const verdict = judge(result.history)
  const hasPassed = verdict.violations.length === 0 && result.problem === undefined
  const isDilemma = result.problem === undefined && verdict.violations.every(violation => violation.isDilemma)
  const outcome = hasPassed ? 'passed' : isDilemma ? 'failed only in a dilemma' : 'failed'
  const isKept = !hasPassed || values.verbose
  const lines = describeRun(result, verdict).slice(0, isKept ? undefined : 2)
  const title = `Seed ${seed} ${outcome}.${isKept ? ` The logs are in ${directory}.` : ''}`
  console.log([title, ...lines].join('\n  '))
  if (!isKept) rmSync(directory, { recursive: true })
  return outcome
}

const [first, count, jobs] = [readNumber('seed', 0), readNumber('seeds', 1), readNumber('jobs', 1)]
const missing = findMissing(['ip', 'unshare', 'iptables-restore', 'haproxy'], [])
if (missing !== undefined) refuse(`Cannot run: ${missing}.`)
const { findProgram } = await import(join(findCheckout(values.programs), 'scripts/lib/programs.mjs'))
const program: string = findProgram('cli')

console.log(`Seeds ${first} to ${first + count - 1}`)
const seeds = Array.from({ length: count }, (_, index) => first + index).values()
const outcomes: { readonly seed: number; readonly outcome: Outcome }[] = []
const work = async (): Promise<void> => {
  for (const seed of seeds) outcomes.push({ seed, outcome: await runSeed(seed, program) })
}
await Promise.all(Array.from({ length: jobs }, work))
for (const [outcome, group] of Map.groupBy(outcomes, ({ outcome }) => outcome))
  console.log(`${group.length} of ${count} seeds ${outcome}: ${group.map(({ seed }) => seed).join(', ')}`)
process.exitCode = outcomes.every(({ outcome }) => outcome === 'passed') ? 0 : 1
