import t from 'tap'
import { decisionGapMs } from '../src/scaling/decision-gap.ts'

t.test('a service with many routers is decided less often, except in a surge', async t => {
  for (const [routers, outstanding, gapMs] of [
    [3, 100, 100],
    [10, 100, 100],
    [50, 125, 500],
    [50, 126, 100],
    [300, 0, 1_000],
  ]) {
    const definition = { effective: { 'concurrency-level': 10 } }
    const service = { subscribers: { size: routers }, requested: 10, definition, loads: { outstanding } }
    t.equal(decisionGapMs(service, { decisionFloorMs: 100, decisionIntervalMs: 1_000 }), gapMs)
  }
})
