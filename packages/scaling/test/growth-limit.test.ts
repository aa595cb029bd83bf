import t from 'tap'
import { Growth } from '../src/capacity/growth.ts'
import { limitGrowth } from '../src/capacity/growth-limit.ts'
import { seenOf } from './observations.ts'

t.test('H13 a service grows beyond what its arrivals need only while requests wait', async t => {
  const estimate = { baseSeconds: 0.05, instancesFor: () => ({ low: 4, high: 4 }), room: {}, usefulInstances: {} }
  const facts = {
    estimate,
    arrivals: {},
    growth: new Growth(8),
    pulse: {},
    level: 1,
    filled: 2,
    sinceBacklogSeconds: 60,
  }
  const limitOf = (healthy, waiting) =>
    limitGrowth({ ...facts, seen: seenOf({ healthy, requested: healthy, waiting }) })
  t.strictSame(limitOf(5, 0), { atMost: 6, cause: 'enough' })
  t.strictSame(limitOf(8, 0), { atMost: 8, cause: 'enough' })
  t.equal(limitOf(8, 1).cause, 'step')
})

t.test('H7 with auto-tune, a first start allows fewer instances, and clients that leave justify none', async t => {
  const facts = { arrivals: { steady: 0, lasting: 0 }, requestSeconds: 0, growth: new Growth(1), pulse: {}, level: 1 }
  const afterThreeSeconds = control =>
    limitGrowth({ ...facts, coldSeconds: 3, seen: seenOf({ control, healthy: 0, waiting: 999 }) }).atMost
  t.strictSame(['level', 'ceiling'].map(afterThreeSeconds), [4, 16])
  const instancesFor = rate => ({ low: rate / 10, high: rate / 10 })
  const estimate = { instancesFor, room: { high: 4 }, usefulInstances: {} }
  const busy = { ...facts, estimate, arrivals: { lasting: 60 }, growth: new Growth(4) }
  const seen = seenOf({ healthy: 4, requested: 4, waiting: 160 })
  t.strictSame(
    [0, 40].map(left => limitGrowth({ ...busy, seen, pulse: { left } }).atMost),
    [12, 8],
  )
})

t.test('H7 a burst counts once, although it is both arrivals and a queue', async t => {
  const seen = seenOf({ control: 'ceiling', concurrencyLevel: 1, pending: 1, waiting: 600 })
  const arrivals = { steady: 0, lasting: 300, peak: 300 }
  const times = { requestSeconds: 0.05, coldSeconds: 0.3, sinceBacklogSeconds: 0, now: 1 }
  const limit = limitGrowth({ seen, arrivals, ...times, growth: new Growth(1), pulse: {}, level: 1 })
  t.equal(limit.atMost, Math.ceil(1.3 * 300 * 0.05))
  const held = { ...seen, requested: 4, held: 2 }
  t.equal(limitGrowth({ seen: held, arrivals, ...times, growth: new Growth(1), pulse: {}, level: 1 }).atMost, 16)
})

t.test('H7 a start goes on when its request moves from the router into a busy instance', async t => {
  const estimate = { baseSeconds: 1, instancesFor: () => ({ low: 4, high: 4 }), room: { high: 4 }, usefulInstances: {} }
  const facts = { estimate, arrivals: {}, growth: new Growth(2), pulse: {}, level: 1, sinceBacklogSeconds: 2 }
  const limitOf = (pending, waiting) =>
    limitGrowth({ ...facts, seen: seenOf({ healthy: 4, requested: 5, pending, waiting }) }).atMost
  t.strictSame([limitOf(4, 1), limitOf(5, 0), limitOf(4, 0)], [5, 5, 4])
})
