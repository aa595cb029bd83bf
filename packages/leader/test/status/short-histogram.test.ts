import { NO_ENTRIES } from '@waiter/base'
import { LATENCY_BUCKETS } from '@waiter/services'
import t from 'tap'
import { RouterLoad } from '../../src/services/router-load.ts'
import { TrafficTotals } from '../../src/services/traffic-totals.ts'

t.test('histograms without their empty ends add up while they grow, and after a router has begun anew', async t => {
  const [totals, load] = [new TrafficTotals(), new RouterLoad()]
  const report = (...counts: number[]): void => {
    const latencyCounts = Array.from({ length: LATENCY_BUCKETS }, (_, bucket) => counts[bucket] ?? 0)
    const finished = counts.reduce((sum, count) => sum + count, 0)
    const row = { outstanding: 0, waiting: 0, total: finished, finished, failed: 0, latencyCounts, instances: [] }
    totals.absorb(load, row, 0)
    load.update(row, NO_ENTRIES, 0)
  }
  report(0, 2)
  const earlier = totals.copy()
  report(1, 2, 0, 3)
  t.strictSame(totals.since(earlier).latencyCounts, [1, 0, 0, 3])
  report(1)
  report(1, 0, 0, 1)
  t.strictSame(totals.latencyCounts, [1, 2, 0, 4])
  t.strictSame(new TrafficTotals().latencyCounts, [], 'the shared empty histogram is unchanged')
})
