import { dealPermits } from '@waiter/slots'
import * as fc from 'fast-check'
import t from 'tap'

const NOW = 100_000
const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
const holder = (inFlight: number, waiting: number, permits = 0, raisedAtMs = 0) => ({
  inFlight,
  waiting,
  permits,
  raisedAtMs,
})

for (const [sentence, limit, holders, expected] of [
  ['G5 a limit is shared by demand', 8, [holder(0, 30), holder(0, 10)], [6, 2]],
  ['G5 a router may get no permit', 1, [holder(0, 5), holder(0, 5)], [1, 0]],
  ['G5 permits that nobody needs are spread', 7, [holder(1, 0), holder(0, 0), holder(0, 0)], [3, 2, 2]],
  ['G5 a spare permit stays where it is', 1, [holder(0, 0), holder(0, 0, 1, 5)], [0, 1]],
  ['G5 a spare permit goes to a request', 1, [holder(0, 1), holder(0, 0, 1, NOW)], [1, 0]],
  ['G5 a holder keeps its permit for a turn', 1, [holder(0, 5), holder(1, 5, 1, NOW - 900)], [0, 1]],
  [
    'G5 then it loses it, but nobody gets it while it is in use',
    1,
    [holder(0, 5), holder(1, 5, 1, NOW - 1_100)],
    [0, 0],
  ],
  [
    'G5 a holder that was never raised gives way too',
    2,
    [holder(0, 5, 1), holder(0, 5, 1), holder(0, 5, 0, 9)],
    [1, 0, 1],
  ],
  ['G5 a cut waits for the requests in flight', 4, [holder(20, 0, 20), holder(0, 20)], [2, 0]],
  ['G5 without routers nothing is dealt', 4, [], []],
] as const)
  t.test(sentence, async t => t.strictSame(dealPermits(limit, holders, NOW), expected))

t.test('G5 the permits never exceed the limit, and a permit in use is not dealt twice', async t => {
  const count = fc.nat(12)
  const holders = fc.array(
    fc.tuple(count, count, count, fc.nat(NOW)).map(figures => holder(...figures)),
    { maxLength: 12 },
  )
  const property = fc.property(fc.integer({ min: 1, max: 60 }), holders, (limit, all) => {
    const dealt = dealPermits(limit, all, NOW)
    const hasRisen = dealt.some((permits, at) => permits > Math.max(all[at]!.permits, all[at]!.inFlight))
    const taken = sum(dealt.map((permits, at) => Math.max(permits, all[at]!.inFlight)))
    return (
      dealt.every(permits => Number.isInteger(permits) && permits >= 0) &&
      sum(dealt) <= limit &&
      (!hasRisen || taken <= limit)
    )
  })
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 500 }))
})

for (let routers = 1; routers <= 12; routers++)
  t.test(`G5 ${routers} busy routers take turns at 2 permits, which are mostly in use`, async t => {
    const [tickMs, requestMs, ticks] = [100, 700, 600]
    const all = Array.from({ length: routers }, () => ({ ...holder(0, 10, 1), endsAtMs: [] as number[], served: 0 }))
    let most = 0
    for (let nowMs = NOW; nowMs < NOW + ticks * tickMs; nowMs += tickMs) {
      const dealt = dealPermits(2, all, nowMs)
      for (const [at, one] of all.entries()) {
        if (dealt[at]! > one.permits) one.raisedAtMs = nowMs
        one.permits = dealt[at]!
        one.endsAtMs = one.endsAtMs.filter(endMs => endMs > nowMs)
        for (; one.endsAtMs.length < one.permits; one.served++) one.endsAtMs.push(nowMs + requestMs)
        one.inFlight = one.endsAtMs.length
      }
      most = Math.max(most, sum(all.map(({ inFlight }) => inFlight)))
    }
    const [served, possible] = [all.map(one => one.served), (2 * ticks * tickMs) / requestMs]
    t.equal(most, 2)
    t.ok(sum(served) > 0.85 * possible, `${sum(served)} of ${possible}`)
    t.ok(Math.min(...served) > possible / routers / 2, `each gets its part: ${served}`)
  })
