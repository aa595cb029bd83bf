import { FAILURE_KINDS, latencyBucket } from '@waiter/services'
import t from 'tap'
import { isUnknownSession } from '../src/request/unknown-session.ts'
import { completed, type World, world } from './support/request-world.ts'

const bucketsOf = (w: World) => (w.runtime.loadRow().delayCounts ?? []).flatMap((count, at) => (count > 0 ? at : []))

t.test('the delay includes the queue, and ends with the head of the answer', async t => {
  const w = world(t)
  const fake = w.request()
  w.nowMs += 4_000
  w.assign({ a: 1 })
  w.nowMs += 30
  fake.targets[0]?.onResponseHead?.(200, () => undefined, 0)
  w.nowMs += 60_000
  fake.end(completed(200))
  t.strictSame(bucketsOf(w), [latencyBucket(4_030)])
})

t.test('a client that leaves the queue has waited, too', async t => {
  const w = world(t)
  const fake = w.request()
  w.nowMs += 3_000
  fake.leave()
  t.strictSame(bucketsOf(w), [latencyBucket(3_000)])
})

t.test('an unknown session is told from other client errors', async t => {
  for (const [status, query, isMcp, expected] of [
    [400, 'EIO=4&transport=polling&sid=x', false, true],
    [400, 'EIO=4&transport=polling', false, false],
    [400, 'sid=x', false, false],
    [400, null, false, false],
    [403, 'EIO=4&sid=x', false, false],
    [404, null, true, true],
    [400, null, true, false],
    [404, null, false, false],
  ] as const)
    t.equal(isUnknownSession(status, { query, has: () => isMcp }), expected, `${status} ${query} ${isMcp}`)
})

t.test('an unknown session is reported, but is no failure of the instance', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  w.request({ path: '/socket.io/?EIO=4&sid=x' }).end(completed(400))
  const { failureCounts, failed } = w.runtime.loadRow()
  t.strictSame([failureCounts?.[FAILURE_KINDS.indexOf('unknown-session')], failed], [1, 0])
})
