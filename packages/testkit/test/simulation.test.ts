import t from 'tap'
import { findFirstFailure, runRepeatably, searchMutants } from '../src/simulation/index.ts'

t.test('a repeated seed fails if its traces differ', async t => {
  let runs = 0
  const checkOf = (seed: number, trace: () => number) =>
    runRepeatably(10, () => ({ seed, traceHash: trace(), violation: undefined })).violation?.check
  t.strictSame(
    [checkOf(10, () => 1), checkOf(9, () => runs++), checkOf(10, () => runs++)],
    [undefined, undefined, 'determinism'],
  )
})

t.test('the mutant search counts a bug as found only if the expected check fails', async t => {
  const run = (seed: number) => ({ seed, violation: seed < 3 ? undefined : { check: 'a', message: '', atMs: 5 } })
  const lines: string[] = []
  const totals = await searchMutants(
    [{ name: 'a' }, { name: 'b' }],
    ({ name }) => findFirstFailure(3, run, name),
    line => lines.push(line),
  )
  t.strictSame(totals, { planted: 2, found: 1, slowestSeed: 3, missed: ['b'] })
  t.strictSame(lines, ['mutant a: found by seed 3 (a at 5 ms)', 'mutant b: NOT FOUND'])
})
