/** Which instances stay after a trouble, and which count as useful. */
import { type Handover, RESERVE_SECONDS, type ScaleSpec, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { narrow } from '../simulation/narrow.ts'
import { Reserve } from '../src/learner/reserve.ts'
import { UsefulInstances } from '../src/learner/useful-instances.ts'
import { answered, CALM, factsOf, NONE, pass, repeat, routeAfter } from './observations.ts'
import { within } from './world.ts'

const FOUR = { healthy: 4 }

function recall(handover: Handover | undefined): ServiceLearner {
  const learner = new ServiceLearner()
  learner.recall({ ...handover })
  return learner
}

t.test('H10 a reserve goes by halves, and ends within two minutes', async t => {
  const reserve = new Reserve()
  t.equal(reserve.instances, 0)
  reserve.keep(64)
  const counts = Array.from({ length: 120 }, () => {
    reserve.observe({ seconds: 1, outstanding: 500 })
    return reserve.instances
  })
  t.strictSame([[...new Set(counts)].slice(0, 3), counts.at(-1)], [[64, 32, 16], 0])
})

t.test('H10 a reserve keeps no instance that would get no request', async t => {
  const reserve = new Reserve()
  reserve.keep(64)
  repeat(45, () => reserve.observe({ seconds: 0.1, outstanding: 3 }))
  t.equal(reserve.instances, 3)
})

t.test('H10 handovers do not renew a reserve', async t => {
  let learner = recall({ reserve: 64 })
  const many = [answered(100, 0.1)]
  for (let turn = 0; turn < 5; turn++) {
    learner = pass(turn === 0 ? learner : recall(learner.learned), RESERVE_SECONDS / 4.5, many, FOUR)
    t.strictSame([learner.reserve > 0, learner.isSpread], [turn < 4, turn < 4], `turn ${turn}`)
  }
  t.strictSame([learner.learned, learner.nextSeconds], [undefined, NONE])
})

t.test('H10 a decision is due until the reserve has faded', async t => {
  const learner = pass(recall({ reserve: 4 }), 5, [CALM], FOUR)
  within(t, learner.nextSeconds, [0.1, 5], 'seconds')
  t.strictSame([pass(learner, 60, [], FOUR).reserve, learner.nextSeconds], [0, NONE])
})

t.test('H10 the simulator gets the reserve as a floor, within the maximum', async t => {
  const learner = pass(recall({ reserve: 4 }), 1, [CALM], FOUR)
  const floorOf = (maxInstances: number) => narrow(learner, { minInstances: 0, maxInstances } as ScaleSpec).minInstances
  t.strictSame([10, 3].map(floorOf), [4, 3])
})

t.test('H10 further instances count as useful after a calm time, or if they add answers', async t => {
  for (const [name, answers, waiting, isGuessed, isCut, expected] of [
    ['a calm time', 10, 0, false, false, 8],
    ['a queue with the same answers', 10, 900, false, false, 2],
    ['a queue with four times the answers', 40, 900, false, false, 8],
    ['they run because of a step', 40, 0, true, false, 2],
    ['a cut may have added the answers', 40, 900, false, true, 2],
  ] as const) {
    const useful = new UsefulInstances()
    const [before, after] = [routeAfter(1, CALM), routeAfter(1, answered(answers, 0.1, { waiting }))]
    repeat(10, () => useful.observe(factsOf([before], { healthy: 2 }), false, false))
    repeat(6, () => useful.observe(factsOf([after], { healthy: 8 }), isGuessed, isCut))
    t.equal(useful.count, expected, name)
  }
})
