/**
 * `npm run bench -- differential [--cases 2000] [--seed 1] [--json]`: the same odd requests through Waiter, HAProxy and nginx;
 * every difference must be explained by a rule.
 *
 * `npm run bench -- differential --mutations 100000 [--seed 1] [--first 0] [--json]`: Node, nginx and HAProxy must find the same
 * messages in what Waiter forwards of mutated requests and responses.
 *
 * See README.md. Code 1 when something is not explained or not the same.
 */
import { parseArgs } from 'node:util'
import { renderMutationResult } from './mutations/report.ts'
import { runMutations } from './mutations/run.ts'
import { renderReport, renderUnexplained } from './report.ts'
import { runDifferential } from './run.ts'

const CASES_MAX = 100_000
const MUTATIONS_MAX = 10_000_000

const { values } = parseArgs({
  options: {
    cases: { type: 'string', default: '2000' },
    mutations: { type: 'string' },
    first: { type: 'string', default: '0' },
    seed: { type: 'string', default: '1' },
    json: { type: 'boolean', default: false },
  },
})
const seed = readNumber('seed', values.seed, { min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER })
const print = (line: string): void => void process.stderr.write(`${line}\n`)
const startedAtMs = performance.now()
if (values.mutations === undefined) await compareCases(readNumber('cases', values.cases, { min: 1, max: CASES_MAX }))
else {
  const first = readNumber('first', values.first, { min: 0, max: MUTATIONS_MAX })
  await tryMutations(first, readNumber('mutations', values.mutations, { min: 1, max: MUTATIONS_MAX }))
}

function readNumber(name: string, text: string, { min, max }: { min: number; max: number }): number {
  const number = /^-?\d+$/.test(text) ? Number(text) : Number.NaN
  if (number >= min && number <= max) return number
  print(`--${name} takes a whole number from ${min} to ${max}`)
  process.exit(2)
}

async function compareCases(cases: number): Promise<void> {
  const result = await runDifferential({ cases, seed, print })
  process.stdout.write(`${renderReport(result)}\n`)
  const unexplained = renderUnexplained(result.findings)
  for (const line of [...result.faults, ...unexplained]) process.stdout.write(`${line}\n`)
  const isMissingPeer = !result.peers.includes('HAProxy')
  if (isMissingPeer) print('HAProxy is not installed (apt-get install haproxy): nothing was compared with it')
  const { peers, findings, faults, unrouted, flawsByProxy } = result
  printJson({
    cases,
    seed,
    peers,
    differences: findings.length,
    unexplained: unexplained.length,
    faults: faults.length,
    unrouted,
    flaws: Object.fromEntries(flawsByProxy),
  })
  process.exitCode = unexplained.length + faults.length > 0 || isMissingPeer ? 1 : 0
}

async function tryMutations(first: number, count: number): Promise<void> {
  const result = await runMutations({ seed, first, count, print })
  process.stdout.write(`${renderMutationResult(result, seed)}\n`)
  printJson({ ...result, seed, failures: result.failures.length })
  process.exitCode = result.failures.length > 0 ? 1 : 0
}

function printJson(summary: object): void {
  if (!values.json) return
  const seconds = Math.round((performance.now() - startedAtMs) / 1000)
  process.stdout.write(`${JSON.stringify({ ...summary, seconds })}\n`)
}
