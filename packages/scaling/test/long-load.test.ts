import t from 'tap'
import { LongLoad } from '../src/learner/long-load.ts'
import type { RouteWork } from '../src/learner/observation.ts'

const STEADY = { arrivals: 10, answers: 10, inFlightSeconds: 60, quickestSeconds: 4, streams: 0, waiting: 0 }

function observe(load: LongLoad, seconds: number, changes = {}, isHurt = false): number {
  for (let second = 0; second < seconds; second++)
    load.observe({ ...STEADY, ...changes } as RouteWork, 1, { isHurt, isStruggling: false })
  return Math.round(load.inFlight)
}

for (const [story, changes, want] of [
  ['long requests that keep up are a long load', {}, 60],
  ['quick requests are no long load', { inFlightSeconds: 5 }, 0],
  ['streams are no long load', { streams: 58 }, 0],
  ['a flood that grows is no long load', { arrivals: 20 }, 0],
  ['a flood that drains is no long load', { answers: 20 }, 0],
] as const)
  t.test(`H7 ${story}`, async t => t.equal(observe(new LongLoad(), 10, changes), want))

t.test('H7 a long load that the instances no longer bear is forgotten', async t => {
  const load = new LongLoad()
  t.strictSame([observe(load, 10), observe(load, 90, {}, true), observe(load, 1, {}, true)], [60, 60, 0])
})
