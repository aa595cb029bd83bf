import { openInWorker } from '@waiter/testkit/worker'
import t from 'tap'
import type { AftermathReport } from './support/crash-aftermaths.ts'

const call = openInWorker(new URL('support/crash-aftermaths.ts', import.meta.url))

t.test('D1 D2 D3 D4 D6 D10 a power failure at any disk call loses nothing, whichever writes survive', async t => {
  const { calls, ways, seen, tried, violations } = await call<AftermathReport>('tryAftermaths')
  t.comment(`${calls} calls, ${ways} aftermaths, ${seen} of them different, ${tried} to the nodes`)
  t.strictSame(violations, [])
  t.ok(calls >= 200 && ways > 10_000 && tried > 200, `${ways} aftermaths of ${calls} calls`)
})
