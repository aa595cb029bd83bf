import t from 'tap'
import { estimateQuantileMs, LATENCY_BUCKETS, latencyBucket } from '../src/index.ts'

t.test('the mean sharpens the quantiles of similar latencies, and leaves those of different ones alone', async t => {
  const rows = [
    { latencies: [501, 502, 503, 504], expected: [500, 510] },
    { latencies: [505, 506, 507, 530], expected: [510, 720] },
    { latencies: [370, 370, 370, 370], expected: [370, 510] },
    { latencies: [400, 440, 480, 9_000], expected: [460, 11_000] },
  ]
  for (const { latencies, expected } of rows) {
    const counts = Array.from(
      { length: LATENCY_BUCKETS },
      (_, at) => latencies.filter(ms => latencyBucket(ms) === at).length,
    )
    const meanMs = latencies.reduce((sum, ms) => sum + ms) / latencies.length
    t.strictSame(
      [0.5, 0.99].map(quantile => estimateQuantileMs(counts, quantile, meanMs)),
      expected,
      String(latencies),
    )
  }
})
