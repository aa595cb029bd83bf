import { openInWorker } from '@waiter/testkit/worker'
import t from 'tap'
import { MUTANTS } from './simulation/mutants.ts'
import type { simulateByName } from './simulation/worker.ts'

const call = openInWorker(new URL('simulation/worker.ts', import.meta.url))
const simulate: typeof simulateByName = (...args) => call('simulateByName', ...args)

/** Hundreds of them: `npm run sim -- cluster`. */
const SEEDS = process.env.TEST_LONG ? 20 : 4
const MUTANT_SEEDS = 8
/** A bug that the first seeds do not show has seeds of its own. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  'hasty-leader': 3,
  'returned-early': 5,
  'lost-release': 5,
  'no-borrowing': 2,
  impatient: 3,
  'no-fence': 37,
  'any-term': 2,
  'struck-off-is-believed': 392,
  'silence-is-health': 44,
  'endless-wait': 4,
  'no-final-report': 12,
  'no-repeated-load': 2,
}

t.test('a whole cluster under faults keeps its promises (simulation/README.md)', async t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violation, faults, requests } = await simulate({ seed })
    t.strictSame(violation, undefined, `seed ${seed}: ${requests} requests, ${faults.join(' ')}`)
  }
})

t.test('the invariants also hold with the adaptive policy', async t => {
  for (let seed = 1; seed <= SEEDS / 2; seed++)
    t.strictSame((await simulate({ seed, policy: 'adaptive' })).violation, undefined, `seed ${seed}`)
})

for (const mutant of MUTANTS) {
  t.test(`planted and found by "${mutant.shownBy}": ${mutant.story}`, async t => {
    const first = FIRST_SEEDS[mutant.name] ?? 1
    const seen: unknown[] = []
    for (let seed = first; !seen.includes(mutant.shownBy) && seed < first + MUTANT_SEEDS; seed++)
      seen.push((await simulate({ seed }, mutant.name)).violation?.check)
    t.ok(seen.includes(mutant.shownBy), `${mutant.name}, by seed ${first + seen.length - 1}`, { seen })
  })
}

t.test('the same seed reproduces every event, message and grant', async t => {
  const [once, again] = [await simulate({ seed: 5, hasDigest: true }), await simulate({ seed: 5, hasDigest: true })]
  t.strictSame(once, again)
  t.not((await simulate({ seed: 6, hasDigest: true })).digest, once.digest, 'and another one something else')
})
