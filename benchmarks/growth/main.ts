/**
 * `npm run bench -- growth [--json] [--case token-write]`: does the cost of a unit of work grow with what there is? Measures
 * every case at one and ten times the usual size. Method and figures: README.md. The last line of `--json` is the result.
 */
import { readdirSync } from 'node:fs'
import { loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import type { GrowthCase } from './growth-case.ts'

/** How many times as much a unit of work may cost where there is ten times as much. */
const GROWTH_MAX = 1.5
const SCALES = [1, 10] as const

const { values } = parseArgs({ options: { json: { type: 'boolean' }, case: { type: 'string' } } })
const say = (line: string): void => console.error(line)

const cases = await readCases()
const chosen = cases.filter(({ name }) => values.case === undefined || values.case === name)
if (chosen.length === 0) throw new Error(`--case takes ${cases.map(({ name }) => name).join(', ')}`)

const results: Awaited<ReturnType<typeof measureCase>>[] = []
for (const each of chosen) results.push(await measureCase(each))
const passed = results.every(result => result.passed)
console.log(JSON.stringify({ cases: results, passed }, null, values.json ? undefined : 2))
process.exitCode = passed ? 0 : 1

async function readCases(): Promise<readonly GrowthCase[]> {
  const directory = new URL('cases/', import.meta.url)
  const files = readdirSync(directory).sort()
  return await Promise.all(files.map(async file => (await import(new URL(file, directory).href)).growthCase))
}

async function measureCase({ name, about, unit, measure }: GrowthCase) {
  const sizes = []
  for (const scale of SCALES) {
    say(`${name}, ${scale}x: ${about}`)
    const load = Math.round(loadavg()[0] ?? 0)
    const measured = await measure(scale, say)
    say(JSON.stringify(measured))
    sizes.push({ scale, loadBefore: load, ...measured })
  }
  const [usual, large] = sizes
  const growth = (large?.cost ?? Number.NaN) / (usual?.cost ?? Number.NaN)
  const missed = sizes.flatMap(size => size.missed ?? [])
  return { name, unit, growth: Number(growth.toFixed(2)), sizes, passed: growth <= GROWTH_MAX && missed.length === 0 }
}
