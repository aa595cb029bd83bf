import { RECORDS_AT_ONCE } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import t, { type Test } from 'tap'
import { MANY_SERVICES } from '../../src/state/common-beat.ts'
import { service } from '../support/leader-world.ts'
import { begin, type World } from '../support/scaling-world.ts'

const calm = service('calm', { 'concurrency-level': 4 })

/** Returns a leader whose clock is at a full second. */
async function beginWith(t: Test, others: number): Promise<World> {
  const w = await begin(t)
  for (let at = 0; at < others; at++) await w.serve(service(`other${at}`))
  await w.serve(calm)
  await w.pass(1_000)
  await w.pass(1_000 - (w.clock.nowMs() % 1_000))
  return w
}

/** Each review of a service in use tells the scheduler of that use. */
function countReviews(w: World): () => number {
  let reviews = 0
  Object.assign(w.scheduler, { noteUse: (id: string) => (reviews += Number(id === calm.id)) })
  return () => reviews
}

t.test('among many services, a calm one is reviewed once a second, and a burst at once', async t => {
  const w = await beginWith(t, MANY_SERVICES)
  const reviews = countReviews(w)
  for (let request = 0; request < 16; request++) await w.serve(calm)
  t.equal(reviews(), 3, 'in 3.2 s')
  await w.send(3, calm)
  t.equal(reviews(), 4)
})

t.test('among few services, every report is reviewed', async t => {
  const w = await beginWith(t, 0)
  const reviews = countReviews(w)
  for (let request = 0; request < 16; request++) await w.serve(calm)
  t.ok(reviews() >= 16)
})

t.test('a failed request of a calm service is reviewed at once', async t => {
  const w = await beginWith(t, MANY_SERVICES)
  await w.serve(calm)
  const reviews = countReviews(w)
  await w.serve(calm)
  t.equal(reviews(), 0)
  const reported = w.front.services.get(calm.id)!
  reported.traffic = { ...reported.traffic, finished: 1, failed: 1 }
  await w.send(1, calm)
  t.equal(reviews(), 1)
})

t.test('the histories of services that were used at about the same time are written together', async t => {
  const w = await begin(t)
  const times: number[] = []
  w.beforeWrite = key => key.startsWith(STORE_PREFIXES.scalingHistory) && times.push(w.clock.nowMs())
  for (const name of ['a', 'b', 'c']) await w.serve(service(name))
  await w.pass(61_000)
  t.strictSame([times.length, new Set(times).size], [3, 1])
})

t.test('a batch has no more histories than the writer sends at once', async t => {
  const w = await begin(t)
  const times: number[] = []
  w.beforeWrite = key => key.startsWith(STORE_PREFIXES.scalingHistory) && times.push(w.clock.nowMs())
  for (let index = 0; index <= RECORDS_AT_ONCE; index++) w.front.request(service(`s${index}`))
  await w.pass(65_000, 1_000)
  t.strictSame([times.length, times.filter(atMs => atMs === times[0]).length], [RECORDS_AT_ONCE + 1, RECORDS_AT_ONCE])
})
