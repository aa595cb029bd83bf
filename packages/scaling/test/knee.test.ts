import t from 'tap'
import { Knee } from '../src/learner/knee.ts'
import { NONE } from './observations.ts'
import { within } from './world.ts'

/** Gives the belief samples of a second, which dip and surge around `inFlight`. */
function teach(belief: Knee, knee: number, inFlight: number, rounds = 6): Knee {
  let base = 1
  for (let round = 0; round < rounds; round++)
    for (const count of [1, 0.4, 1, 1.7].map(factor => factor * inFlight)) {
      const factor = belief.learn(count, Math.max(1, count / knee) / base, 0.05, 1)
      belief.rebase(factor)
      base *= factor
    }
  return belief
}

t.test('H5 dips and surges show the knee', async t => {
  for (const knee of [2, 4, 20, 100, 1_000])
    within(t, teach(new Knee(4 * knee), knee, 1.3 * knee).quantile(0.5) / knee, [0.7, 1.4], `a knee of ${knee}`)
})

t.test('H5 the belief follows a knee that moves', async t => {
  for (const knee of [5, 80]) {
    const belief = teach(teach(new Knee(80), 20, 26), knee, 1.3 * knee)
    within(t, belief.quantile(0.5) / knee, [0.7, 1.4], `from 20 to ${knee}`)
  }
})

t.test('H6 no knee is near if latency does not depend on the requests in flight', async t => {
  for (const inFlight of [10, 100])
    within(t, teach(new Knee(inFlight), NONE, inFlight).quantile(0.2), [inFlight, NONE], `${inFlight} in flight`)
})

t.test('H5 doubt gives all knees a chance again', async t => {
  const belief = teach(new Knee(80), 20, 26)
  within(t, belief.quantile(0.9), [15, 30], 'before')
  belief.doubt(1)
  t.equal(belief.quantile(0.9), NONE)
  within(t, belief.quantile(0.1), [1, 5], 'after')
})
