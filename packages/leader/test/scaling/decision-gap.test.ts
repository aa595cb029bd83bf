import t from 'tap'
import { decisionGapMs, nextDecisionAtMs } from '../../src/scaling/decision-gap.ts'

t.test('a service with many routers is scaled less often, except in a surge', async t => {
  for (const [routers, outstanding, gapMs] of [
    [3, 100, 100],
    [10, 100, 100],
    [50, 125, 500],
    [50, 126, 100],
    [300, 0, 1_000],
  ]) {
    const service = { subscribers: { size: routers }, requested: 10, level: 10, loads: { outstanding } }
    t.equal(decisionGapMs(service, { decisionFloorMs: 100, decisionIntervalMs: 1_000 }), gapMs)
  }
})

t.test('services with many routers get different decision times', async t => {
  for (const [routers, hash, lastMs, nextMs] of [
    [3, 300, 5_000, 5_100],
    [100, 300, 5_000, 5_700],
    [100, 800, 5_000, 5_200],
    [100, 800, 5_230, 6_200],
    [100, 800, 5_190, 5_290],
  ]) {
    const service = { hash, subscribers: { size: routers }, requested: 1, level: 1, loads: { outstanding: 1 } }
    t.equal(nextDecisionAtMs(service, lastMs, { decisionFloorMs: 100, decisionIntervalMs: 1_000 }), nextMs)
  }
})
