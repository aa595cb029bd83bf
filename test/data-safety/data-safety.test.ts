import t from 'tap'
import { MAY_ISOLATE } from '../support/other-user.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { findJournalFaults } from './journal.ts'
import { runSeeds } from './run-seeds.ts'

/** They share one host. The first has a fixed directory, the second has links, and the third has several instances. */
const SEEDS = [20, 21, 22]

t.setTimeout(TEST_MS_MAX)

t.test('the journal shows migrations that were repeated, skipped or not alone', async t => {
  const check = (...lines: string[]) => [...findJournalFaults(lines, true)]
  t.strictSame(check('begin 1', 'retry', 'begin 1', 'end 1', 'serve 1'), [])
  t.strictSame(check('begin 1', 'end 1', 'retry', 'begin 1', 'overlap 2 serve', 'serve 2'), [
    'The migration of code 1 ran twice.',
    '"serve" of code 2 ran beside a migration or a single instance.',
    'Code 2 served without its migration.',
  ])
})

t.test(
  'no write is lost in random sequences',
  { skip: !MAY_ISOLATE && 'needs root', timeout: TEST_MS_MAX },
  async t => {
    const results = await runSeeds(SEEDS, { jobs: 1 })
    t.equal(results.length, SEEDS.length)
    for (const { seed, faults, transcript } of results)
      t.strictSame(faults, [], `npm run chaos -- data --seed ${seed}`, { steps: transcript.join('\n') })
  },
)
