// `npm run test:containers`; ../README.md describes it.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { parseArgs } from 'node:util'
import { ROOT } from '../../../scripts/lib/install.mjs'
import { ensureBuilt } from '../../../scripts/lib/programs.mjs'
import { findTests } from '../../../scripts/lib/test-plan.mjs'
import { cgroupOf } from '../../support/namespaces/keeper.ts'
import { findCgroups, readMachineState } from '../../support/namespaces/machine-state.ts'
import { findObstacle, runWithEngine } from './isolated.ts'
import { ENGINES, type EngineKind, parseEngine } from './layout.ts'

process.chdir(ROOT)
const options = { engine: { type: 'string' }, jobs: { type: 'string', default: '3' } } as const
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const files: string[] = (positionals.length > 0 ? positionals : ['test/containers']).flatMap(findTests)
const counts = { passed: 0, failed: 0 }
const kinds = (values.engine === undefined ? ENGINES : [parseEngine(values.engine)]).filter(canRun)
const waiting = files.flatMap(file => kinds.map(kind => ({ kind, file })))

if (waiting.length > 0) await testAndCompareMachine()
console.log(`${process.uptime().toFixed(0)} s`)
console.log(`${counts.passed} passed, ${counts.failed} failed`)
process.exit(counts.failed === 0 ? 0 : 1)

function canRun(kind: EngineKind): boolean {
  const obstacle = findObstacle(kind)
  if (obstacle === undefined) return true
  if (process.env['TEST_ALL_PROGRAMS'] !== undefined) fail(`the start of ${kind}`, obstacle)
  else console.log(`skipped the tests on ${kind}: ${obstacle} (see test/containers/README.md)`)
  return false
}

async function testAndCompareMachine(): Promise<void> {
  if (!ensureBuilt()) return fail('the build', 'cannot build dist/')
  const before = readMachineState()
  const changes = new Set<string>()
  const work = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const cgroup = await runFile(next.kind, next.file)
      // The engines of the other jobs are still running.
      for (const change of [...readMachineState().difference(before), ...findCgroups(cgroup)]) changes.add(change)
    }
  }
  await Promise.all(Array.from({ length: Math.max(1, Number(values.jobs) || 1) }, work))
  if (changes.size > 0) return fail('the machine is as it was', [...changes].join('\n'))
  counts.passed += 1
  console.log('passed the machine is as it was')
}

/** Runs one file with an engine of its own, and returns the name of the cgroup that it had. */
async function runFile(kind: EngineKind, file: string): Promise<string> {
  const keeper = runWithEngine(kind, [process.execPath, 'scripts/test.mjs', file], 'pipe')
  const ended = once(keeper, 'exit')
  let hasFailures = false
  for await (const line of createInterface({ input: keeper.stdout as Readable })) {
    const [isCount, passed = 0, failed = 0] = /^(\d+) passed, (\d+) failed$/.exec(line) ?? []
    counts.passed += Number(passed)
    counts.failed += Number(failed)
    hasFailures ||= Number(failed) > 0
    if (isCount === undefined && !/^\d+ s, \d+ s of CPU$/.test(line))
      console.log(line.replace(/^(passed|FAILED) /, `$1 on ${kind}: `))
  }
  const [code, signal] = await ended
  if (code !== 0 && !hasFailures) fail(`on ${kind}: ${file}`, `it ended with ${code ?? signal}`)
  return cgroupOf(keeper)
}

function fail(title: string, reason: string): void {
  counts.failed += 1
  console.log(`FAILED ${title}: ${reason}`)
}
