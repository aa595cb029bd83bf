import t from 'tap'
import { toSessionStream } from '../../src/leader/session-stream.ts'
import { Subscriber } from '../../src/services/subscriber.ts'
import { SummaryThrottle } from '../../src/services/summary-throttle.ts'
import { ReviewQueue } from '../../src/state/review-queue.ts'
import { LeaderWorld, service } from '../support/leader-world.ts'

/** A strained leader starts a service with one slot for a router that is not its home. */
async function strained(t, routers) {
  t.intercept(ReviewQueue.prototype, 'isStrained', { value: true })
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  for (let index = 0; index < routers; index++) w.router(`router-${index}`)
  await w.quiesce()
  const definition = service('strained', { 'concurrency-level': 1, 'max-instances': 1 })
  const [asking] = w.routers
  asking.request(definition)
  await w.quiesce()
  const borrowers = () => w.routers.filter(router => router.services.get(definition.id)?.lenders.includes(asking.id))
  return { w, definition, asking, borrowers }
}

t.test('an overloaded leader updates routers with requests first, and the others later', async t => {
  const { w, asking, borrowers } = await strained(t, 20)
  t.equal(asking.waiting, 0)
  t.equal(borrowers().length, 0)
  await w.pass(4_100)
  t.equal(borrowers().length, 3, 'its homes')
})

t.test('a router that gets a request catches up at once', async t => {
  const { w, definition, borrowers } = await strained(t, 20)
  for (const router of w.routers) router.request(definition)
  await w.quiesce()
  t.equal(borrowers().length, 19)
})

t.test('routers without requests learn at once that a service has no healthy instance, or one again', async t => {
  const { w, definition, borrowers } = await strained(t, 20)
  await w.pass(4_100)
  const [home] = borrowers()
  const received = t.capture(home.inbox, 'push', Array.prototype.push)
  const [instance] = w.scheduler.running(definition.id)
  for (const [state, healthy] of [
    ['unhealthy', 0],
    ['healthy', 1],
  ]) {
    w.scheduler.machine.become(instance, state)
    await w.quiesce()
    const { summary } = received().at(-1).args[0].message.value.upserts[0]
    t.equal(summary.healthy, healthy)
    t.equal(summary.isUnresponsive === true, healthy === 0, 'routers can tell this from a start')
  }
})

t.test('a lost session does not send what it had postponed', async t => {
  const { w, definition, asking } = await strained(t, 20)
  await w.pass(4_100)
  asking.session.postpone(definition.id, 'counts')
  const lost = asking.session.key
  asking.disconnect()
  asking.attach()
  const sent = t.capture(Subscriber.prototype, 'noteSent', Subscriber.prototype.noteSent)
  await w.pass(4_100)
  const sessions = sent().map(({ args }) => args[0])
  t.ok(sessions.includes(asking.session.key))
  t.notOk(sessions.includes(lost), "it would hide the new session's acknowledgements")
})

t.test('with few routers, nothing is postponed', async t => {
  t.equal((await strained(t, 8)).borrowers().length, 7)
})

t.test('classifies the urgency of a new summary', async t => {
  const before = { status: 'Running', healthy: 100, unhealthy: 0, requested: 100, problem: null }
  for (const [change, subscribers, expected] of [
    [{}, 100, { urgency: 'none' }],
    [{ recentFailure: 'An instance has failed.' }, 100, { urgency: 'now' }],
    [{ status: 'Starting', healthy: 0 }, 100, { urgency: 'now' }],
    [{ healthy: 99 }, 8, { urgency: 'now' }],
    [{ healthy: 99 }, 32, { urgency: 'none', postponedUntilMs: 4_800 }],
    [{ healthy: 91 }, 100, { urgency: 'none', postponedUntilMs: 60_000 }],
    [{ healthy: 90 }, 100, { urgency: 'none', postponedUntilMs: 15_000 }],
  ]) {
    const throttle = new SummaryThrottle()
    const offer = (summary, nowMs) => throttle.offer(summary, { routers: subscribers, subscribers }, nowMs)
    offer(before, 0)
    t.strictSame(offer({ ...before, ...change }, 1), expected)
    if (expected.postponedUntilMs)
      t.strictSame(offer({ ...before, ...change }, expected.postponedUntilMs), { urgency: 'soon' })
  }
})

t.test("a session's stream drains once, when its last message is sent", async t => {
  const unsent = []
  const stream = toSessionStream({ write: (_, onSent) => unsent.push(onSent) })
  let drains = 0
  t.strictSame([stream.write({}), stream.write({})], [false, false])
  stream.onDrain(() => drains++)
  unsent.shift()()
  t.equal(drains, 0)
  unsent.shift()()
  stream.write({})
  unsent.shift()()
  t.equal(drains, 1)
})
