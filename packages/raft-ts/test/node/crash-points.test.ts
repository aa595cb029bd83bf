import { openInWorker } from '@waiter/testkit/worker'
import t from 'tap'
import type { CrashReport } from './support/crash-points.ts'

const call = openInWorker(new URL('support/crash-points.ts', import.meta.url))

t.test('D2 D6 a second power failure during recovery loses nothing', async t => {
  const { calls, violations } = await call<CrashReport>('failPowerTwice')
  t.strictSame(violations, [])
  t.ok(calls > 50, `${calls} places`)
})

t.test('D2 D6 a node that crashes at any disk call recovers, agrees and has lost nothing', async t => {
  const { calls, atStart, violations } = await call<CrashReport>('crashAtEachCall')
  t.strictSame(violations, [])
  t.ok(calls > atStart + 50, `${calls} places`)
})
