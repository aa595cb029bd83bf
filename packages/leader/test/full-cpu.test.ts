import t from 'tap'
import { observeCapacity } from '../src/scaling/observe-capacity.ts'

t.test('H14 full cores count unless an instance is being replaced', async t => {
  for (const [filledCores, expiredHealthy, expected] of [
    [2, 0, { cores: 2, begun: 3 }],
    [2, 1, undefined],
    [0, 0, undefined],
  ]) {
    const seen = []
    const service = {
      loads: { work: { take: () => ({}) }, isWorkKnown: true },
      scaler: { policyName: 'adaptive', secondsSinceDecision: () => 1 },
      definition: { effective: { 'auto-tune': true } },
      capacity: { control: 'level', observe: ({ fullCpu }) => seen.push(fullCpu) },
      obstacles: { filledCores },
      successions: new Map(),
    }
    observeCapacity(service, { healthy: 2, requested: 6, scheduled: 3, expiredHealthy, expiredUnhealthy: 0 }, {}, 0)
    t.strictSame(seen, [expected])
  }
})
