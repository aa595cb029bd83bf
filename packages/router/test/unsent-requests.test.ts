import type { Outcome } from '@waiter/proxy'
import t from 'tap'
import { completed, notSent, world } from './support/request-world.ts'

const TIMED_OUT: Outcome = { kind: 'not-sent', reason: 'connect-timeout', code: 'ETIMEDOUT' }
const NO_ROUTE: Outcome = { kind: 'not-sent', reason: 'connect-error', code: 'EHOSTUNREACH' }

t.test('a request that was never sent waits for another instance without retry budget', async t => {
  for (const outcome of [TIMED_OUT, NO_ROUTE, notSent('refused'), notSent('stale')]) {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request()
    while (w.runtime.retries.take(w.nowMs));
    w.assign({})
    fake.end(outcome)
    t.equal(w.runtime.machine.waiting, 1, JSON.stringify(outcome))
    w.assign({ b: 1 })
    fake.end(completed(200))
    t.strictSame(w.errors, [])
  }
})

t.test('a request does not alternate between two silent instances while a third one is free', async t => {
  for (const outcome of [TIMED_OUT, NO_ROUTE]) {
    const w = world(t, { 'load-balancing': 'oldest' })
    w.assign({ a: 1, b: 1, c: 1 })
    const fake = w.request()
    for (let attempt = 0; attempt < 2; attempt++) {
      w.pass(5_000)
      fake.end(outcome)
    }
    t.strictSame(
      fake.targets.map(({ port }) => port),
      [10_000, 10_001, 10_002],
    )
  }
})

t.test('a stream that an instance has refused needs retry budget', async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1 })
  const fake = w.request()
  while (w.runtime.retries.take(w.nowMs));
  fake.end(notSent('unprocessed'))
  t.equal(fake.answers[0]?.status, 502)
})
