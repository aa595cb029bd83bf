/** The goals of `npm run sim -- verdicts`, on fewer seeds. */
import { createPrng } from '@waiter/base'
import t from 'tap'
import { GROUPS } from '../../../benchmarks/verdicts/mix.ts'
import { RULES, type Rule } from '../../../benchmarks/verdicts/rules.ts'
import { simulate } from '../../../benchmarks/verdicts/simulate.ts'

const SEEDS = 300

function countWithdrawn(group: 'good' | 'bad', rule: Rule): number {
  const outcomes = Array.from({ length: SEEDS }, (_, index) => {
    const random = createPrng(index + 1)
    return simulate(GROUPS[group](random), rule, random.below(2 ** 31))
  })
  return outcomes.filter(({ withdrawnAtMs }) => withdrawnAtMs !== undefined).length
}

t.test('at most 1 of 100 good versions is withdrawn, and at least 95 of 100 bad ones are', async t => {
  const [good, bad] = [countWithdrawn('good', RULES.current), countWithdrawn('bad', RULES.current)]
  t.ok(good <= SEEDS * 0.01 && bad >= SEEDS * 0.95, `${good} good and ${bad} bad ones of ${SEEDS}`)
})

t.test('the mix is hard enough to fail the rule of 0.3.0', async t => {
  const [good, bad] = [countWithdrawn('good', RULES['0.3.0']), countWithdrawn('bad', RULES['0.3.0'])]
  t.ok(good > SEEDS * 0.05 && bad < SEEDS * 0.95, `${good} good and ${bad} bad ones of ${SEEDS}`)
})
