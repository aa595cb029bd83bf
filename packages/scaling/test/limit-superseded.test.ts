import t from 'tap'
import { limitSuperseded } from '../src/limit-superseded.ts'

const NEVER = Number.POSITIVE_INFINITY
const INPUT = { outstanding: 0, concurrencyLevel: 2, keepsSizeUntilMs: 60, keepsOneUntilMs: 300, isOutlived: false }

t.test('O1 O2 O3 O4 a superseded version shrinks to one instance, and then to zero', async t => {
  for (const [changes, instancesMax, untilMs] of [
    [{ nowMs: 59 }, undefined, 60],
    [{ nowMs: 60 }, 1, 300],
    [{ nowMs: 60, outstanding: 3 }, 2, 300],
    [{ nowMs: 300 }, 0, NEVER],
    [{ nowMs: 300, outstanding: 1 }, 1, NEVER],
    [{ nowMs: 0, isOutlived: true }, 0, NEVER],
    [{ nowMs: 0, isOutlived: true, outstanding: 1 }, 1, NEVER],
  ] as const)
    t.strictSame(limitSuperseded({ ...INPUT, ...changes }), { instancesMax, untilMs }, JSON.stringify(changes))
})
