import t from 'tap'
import { StalenessTracker } from '../../src/versions/staleness-tracker.ts'

t.test('only new requests to a superseded version start its successor', async t => {
  const service = { staleness: { sinceMs: 8_000 }, isWithdrawn: false, lastUsedMs: 0 }
  const tracker = new StalenessTracker()
  for (const [lastUsedMs, nowMs, expected, story] of [
    [7_000, 8_000, false, 'a request before the write'],
    [10_000, 10_000, true, 'the first request'],
    [11_000, 11_000, false, 'another one right after it'],
    [11_000, 90_000, false, 'a review after the successor has gone idle'],
    [95_000, 95_000, true, 'a new request'],
  ]) {
    service.lastUsedMs = lastUsedMs
    t.equal(tracker.wantsSuccessor(service, nowMs, 5_000), expected, story)
  }
})
