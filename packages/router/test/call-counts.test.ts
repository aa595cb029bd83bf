import type { Descriptor } from '@waiter/services'
import t from 'tap'
import { CallCounts } from '../src/metrics/call-counts.ts'

const API = {
  serviceId: 'api-7',
  tokens: [{ token: 'api' }],
  discovery: {},
  effective: { version: '7' },
} as unknown as Descriptor
const SHOP = { serviceId: 'shop-1', caller: 'shop' }

t.test('counts calls, errors and long waits for a minute', async t => {
  const counts = new CallCounts()
  counts.note(SHOP, API, { isError: true, cause: 'starting', waitedMs: 900 }, 1_000)
  counts.note(SHOP, API, { isError: false, cause: 'full', waitedMs: 20 }, 2_000)
  counts.note(SHOP, API, { isError: false, cause: 'full', waitedMs: 300 }, 30_000)
  const pair = { callerId: 'shop-1', caller: 'shop', callee: 'api', tag: undefined, version: '7' }
  const first = { ...pair, requests: 2, errors: 1, starting: 1, full: 0, waitMsMax: 900 }
  const second = { ...pair, requests: 1, errors: 0, starting: 0, full: 1, waitMsMax: 300 }
  t.strictSame(counts.list(59_000), [first, second])
  t.strictSame(counts.list(60_000), [second])
  t.strictSame(counts.list(90_000), [])
})
