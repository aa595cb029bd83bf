import type { CountedCalls } from '@waiter/services'
import t from 'tap'
import { describeCalls } from '../src/reports/calls.ts'

const VERSIONS = new Map([
  ['shop-1', { token: 'shop', version: '1' }],
  ['shop-2', { token: 'shop', version: '2' }],
])
const counted = (changes: Partial<CountedCalls>): CountedCalls => ({
  callerId: 'shop-1',
  callee: 'api',
  version: '7',
  ...{ requests: 1, errors: 0, starting: 0, full: 0, waitMsMax: 0 },
  ...changes,
})

t.test('sums the counts of all routers for each caller, callee and tag', async t => {
  const links = [
    { caller: 'shop', callee: 'api' },
    { caller: 'shop', callee: 'mail' },
  ]
  const counts = [
    counted({ requests: 5, errors: 1 }),
    counted({ callerId: 'shop-2', caller: 'shop', version: '8', errors: 1 }),
    counted({ tag: 'v1', version: '3' }),
    counted({ callerId: 'stopped', caller: 'task' }),
  ]
  t.strictSame(
    describeCalls(links, counts, id => VERSIONS.get(id)).map(call => Object.values(call)),
    [
      ['shop', 'api', null, ['1', '2'], ['7', '8'], 6, 2],
      ['shop', 'api', 'v1', ['1'], ['3'], 1, 0],
      ['shop', 'mail', null, [], [], 0, 0],
      ['task', 'api', null, [], ['7'], 1, 0],
    ],
  )
})

t.test('names the callee for which calls wait, by the more frequent cause', async t => {
  const waitOf = (...counts: Partial<CountedCalls>[]) =>
    describeCalls([], counts.map(counted), id => VERSIONS.get(id))[0]?.wait
  t.match(waitOf({ starting: 2, waitMsMax: 3_200 }, { full: 1, waitMsMax: 400 }), {
    cause: 'callee-starting',
    reason: 'In the last minute, 3 calls of shop waited up to 3.2 s for api, which was starting.',
    command: 'waiter explain api',
  })
  t.match(waitOf({ full: 1, waitMsMax: 400, tag: 'v1' }), {
    cause: 'callee-full',
    reason: 'for api (v1), whose instances',
  })
})
