/** A service with a measured level doubles only after its last doubling has added answers. */
import t from 'tap'
import { Doubling } from '../src/learner/doubling.ts'
import { answered, factsOf, repeat, routeAfter } from './observations.ts'
import { runThrice, within } from './world.ts'

/** A phase has so many healthy and requested instances, and answers in a second. */
type Phase = readonly [seconds: number, healthy: number, requested: number, perSecond: number, waiting?: number]

const FOUR: Phase = [2, 4, 4, 100]

const CASES: readonly (readonly [name: string, phases: readonly Phase[], most: number])[] = [
  ['four instances need no comparison', [[0.1, 1, 1, 10]], 4],
  ['a service without a queue may double', [[0.1, 10, 10, 100, 0]], 20],
  ['the first measure allows a doubling', [FOUR], 8],
  ['answers beside starts are no measure', [[10, 4, 8, 100]], 4],
  ['one start that never ends stops no growth', [[2, 4, 5, 100]], 8],
  ['twice the answers allow the next doubling', [FOUR, [2, 8, 8, 200]], 16],
  ['the end of the starts is no gain', [FOUR, [5, 4, 8, 50], [5, 8, 8, 110]], 8],
  ['a doubling without a gain is tried again later', [FOUR, [80, 8, 8, 100]], 16],
  ['the end of the queue ends the comparison', [FOUR, [2, 8, 8, 100], [0.1, 8, 8, 100, 0]], 16],
]

for (const [name, phases, most] of CASES)
  t.test(`H10 ${name}`, async t => {
    const doubling = new Doubling()
    for (const [seconds, healthy, requested, perSecond, waiting = 900] of phases) {
      const facts = factsOf([routeAfter(1, answered(perSecond / 10, 0.1, { waiting }))], { healthy, requested })
      repeat(seconds, () => doubling.observe(facts))
    }
    t.equal(doubling.most, most)
  })

t.test('H10 full cores that no platform reports end the growth', async t => {
  const application = { cpuSeconds: 0.015, startCpuSeconds: 0.4 }
  const runs = runThrice({ application, load: [{ seconds: 40, rate: 250 }] }, { hostKind: 'kubernetes' })
  for (const { instancesMax } of runs) within(t, instancesMax, [2, 16], 'instances')
})
