import { openInWorker } from '@waiter/testkit/worker'
import t from 'tap'
import { TOKEN_MUTANTS } from '../packages/server/test/simulation/tokens/token-mutants.ts'
import type { simulateByName } from '../packages/server/test/simulation/tokens/worker.ts'

const call = openInWorker(new URL('../packages/server/test/simulation/tokens/worker.ts', import.meta.url))
const simulate: typeof simulateByName = (...args) => call('simulateByName', ...args)

/** `npm run sim -- tokens` runs hundreds. */
const SEEDS = process.env.TEST_LONG ? 20 : 1
/** A change of the product can move a bug to another seed, so the search goes on for this many. */
const MUTANT_SEEDS = 40
/** The first seed that shows each planted bug, if it is not seed 1. `npm run sim -- tokens --mutants` prints them. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  'no-rollout-record': 4,
  'deletion-unseen': 25,
  'holder-forgotten': 12,
  'always-on-unseen': 16,
}

t.test('tokens keep their promises under writes and faults (packages/server/test/simulation)', async t => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violation, faults, counts } = await simulate({ seed })
    t.strictSame(violation, undefined, `seed ${seed}: ${counts.calls} calls, ${faults.join(' ')}`)
  }
})

t.test('sessions keep their instance under updates and faults', async t => {
  for (let seed = 1; seed <= SEEDS; seed++)
    t.strictSame((await simulate({ seed, tokens: ['sticky'] })).violation, undefined, `seed ${seed}`)
})

for (const mutant of TOKEN_MUTANTS) {
  t.test(`the check "${mutant.shownBy}" finds a planted bug: ${mutant.story}`, async t => {
    const first = FIRST_SEEDS[mutant.name] ?? 1
    const seen: unknown[] = []
    for (let seed = first; !seen.includes(mutant.shownBy) && seed < first + MUTANT_SEEDS; seed++)
      seen.push((await simulate({ seed }, mutant.name)).violation?.check)
    t.ok(seen.includes(mutant.shownBy), `${mutant.name}, by seed ${first + seen.length - 1}`, { seen })
  })
}

t.test('the same seed reproduces every event and message', async t => {
  const options = { seed: 1, tokens: ['single'], hasDigest: true }
  t.strictSame(await simulate(options), await simulate(options))
})
