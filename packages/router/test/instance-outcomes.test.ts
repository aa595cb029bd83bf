import type { RequestHead } from '@waiter/proxy'
import t from 'tap'
import { InstanceOutcomes } from '../src/services/instance-outcomes.ts'
import type { FakeExchange } from './support/fake-exchange.ts'
import { completed, notSent, unanswered, world } from './support/request-world.ts'

const NOTHING = {
  answered: 0,
  failed: 0,
  otherAnswers: 0,
  overloads: 0,
  faults: 0,
  hanging: 0,
  hangingMs: 0,
  isOvertaken: false,
}
const sendHead = (fake: FakeExchange, status: number, type?: string) =>
  fake.targets.at(-1)?.onResponseHead?.(status, name => (name === 'content-type' ? type : undefined), 0)
const answer = (status: number) => (fake: FakeExchange) => {
  sendHead(fake, status)
  fake.end(completed(status))
}
const deferred = (fake: FakeExchange): void => {
  fake.targets.at(-1)?.onResponseHead?.(503, name => (name === 'retry-after' ? '1' : undefined), 0)
  fake.end(completed(503))
}
const NO_ROUTE = { kind: 'not-sent', reason: 'connect-error', code: 'EHOSTUNREACH' } as const
const headOf = (target: string, bodyKind = 'none') => ({ target, bodyKind }) as RequestHead

t.test('each request counts once for its instance, in one report', async t => {
  const late = (fake: FakeExchange): void => {
    fake.end({ kind: 'client-gone', phase: 'waiting', isBackendBusy: true })
    fake.targets[0]?.onBackendFree?.(200)
  }
  const rows: readonly (readonly [string, afterMs: number, end: (fake: FakeExchange) => void, object | undefined])[] = [
    ['success', 30, answer(200), { answered: 1 }],
    ['not found', 30, answer(404), { answered: 1 }],
    ['a quick failure', 1, answer(500), { failed: 1 }],
    ['a slow failure', 9_000, answer(500), { failed: 1, overloads: 1 }],
    ['a refusal', 1, answer(503), { failed: 1, overloads: 1, faults: 1 }],
    ['a refusal with Retry-After', 1, deferred, { failed: 1, overloads: 1 }],
    ['an open stream', 30, fake => sendHead(fake, 200, 'text/event-stream'), { answered: 1 }],
    ['a broken connection', 30, fake => fake.end(unanswered(false)), { failed: 1, faults: 1 }],
    ['a time-out', 30, fake => fake.end({ kind: 'response-timeout' }), { failed: 1, faults: 1 }],
    ['a refused connection', 1, fake => fake.end(notSent()), { faults: 1 }],
    ['a host without a route', 1, fake => fake.end(NO_ROUTE), undefined],
    ['a client that leaves at once', 30, fake => fake.leave(), undefined],
    ['a client that gives up', 3_000, fake => fake.leave(), { failed: 1, overloads: 1 }],
    ['a late answer', 3_000, late, { failed: 1, overloads: 1, otherAnswers: 1 }],
    ['no answer', 3_000, () => undefined, { hanging: 1, hangingMs: 3_000 }],
  ]
  for (const [name, afterMs, end, expected] of rows) {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request()
    w.nowMs += afterMs
    end(fake)
    t.strictSame(
      w.runtime.loadRow().outcomes,
      expected ? [{ instanceId: `${w.runtime.id}.a`, ...NOTHING, ...expected }] : [],
      name,
    )
    w.nowMs += 60_000
    if (name !== 'no answer') t.strictSame(w.runtime.loadRow().outcomes, [], `${name}, later`)
  }
})

t.test('long requests and long polls are no hang', async t => {
  const outcomes = new InstanceOutcomes(0)
  outcomes.begin('a', headOf('/poll'), 0)
  outcomes.begin('a', headOf('/'), 10)
  outcomes.noteHead('a', 10, 20)
  t.strictSame(outcomes.take(29_000), [], 'the instance has answered since')
  outcomes.noteHead('a', 0, 30_000)
  outcomes.begin('a', headOf('/poll'), 30_000)
  t.strictSame(outcomes.take(89_000), [], 'such times are usual')
  t.match(outcomes.take(90_000), [{ hanging: 1 }])
})

t.test('a hanging request is overtaken only by a good answer to the same URL', async t => {
  const isOvertaken = (hanging: number, head: RequestHead, isFailed = false, isApart = false): unknown => {
    const outcomes = new InstanceOutcomes(0)
    for (let count = 0; count < hanging; count++) outcomes.begin('a', headOf('/work?ms=1'), 0)
    outcomes.take(5_000)
    outcomes.count('b', head, isFailed, isApart)
    return outcomes.take(6_000)[0]?.isOvertaken
  }
  t.equal(isOvertaken(1, headOf('/work?ms=1')), true)
  t.equal(isOvertaken(20, headOf('/work?ms=2')), false)
  t.equal(isOvertaken(20, headOf('/work?ms=1'), true), false)
  t.equal(isOvertaken(20, headOf('/work?ms=1'), false, true), false, 'in a session')
  t.equal(isOvertaken(4, headOf('/work?ms=1', 'chunked')), false, 'a few bodies may be hard ones')
  t.equal(isOvertaken(5, headOf('/work?ms=1', 'chunked')), true)
})

t.test("a session's failures do not count against its instance", async t => {
  const outcomes = new InstanceOutcomes(0)
  for (const isFailed of [true, true, false]) outcomes.count('a', headOf('/'), isFailed, true)
  t.strictSame(outcomes.take(0), [{ instanceId: 'a', ...NOTHING, otherAnswers: 1 }])
})

t.test('a report says whether an instance that keeps failing still takes connections', async t => {
  for (const [status, isListening] of [
    ['instance-busy', true],
    ['connect-failed', false],
  ] as const) {
    const w = world(t)
    w.assign({ a: 1 })
    const slot = w.runtime.machine.reserve(w.nowMs)!
    for (let count = 0; count < 4; count++) w.runtime.machine.noteFailure(slot, w.nowMs)
    w.runtime.release(slot, status)
    t.match(w.runtime.loadRow().instances, [{ consecutiveFailures: 5, isListening }])
  }
})

t.test('while no connection opens, requests that time out on older ones are no faults of the instance', async t => {
  const outcomes = new InstanceOutcomes(0)
  outcomes.noteBreak('a', NO_ROUTE)
  outcomes.noteBreak('a', { kind: 'response-timeout' })
  t.strictSame(outcomes.take(0), [])
  outcomes.noteHead('a', 0, 0)
  outcomes.noteBreak('a', { kind: 'response-timeout' })
  t.match(outcomes.take(0), [{ faults: 1 }])
})

t.test('an instance that answers only after its clients have left is not silent', async t => {
  const w = world(t)
  w.assign({ a: 2 })
  const [first] = [w.request(), w.request()]
  first.end({ kind: 'client-gone', phase: 'waiting', isBackendBusy: true })
  w.nowMs += 50_000
  first.targets[0]?.onBackendFree?.(200)
  w.nowMs += 1_000
  t.match(w.runtime.loadRow().instances, [{ inUse: 1, unansweredMs: 1_000 }])
})

t.test('requests that wait behind flowing bodies do not hang', async t => {
  const w = world(t)
  w.assign({ a: 2 })
  const flowing = w.request()
  sendHead(flowing, 200)
  w.request()
  w.nowMs += 10_000
  flowing.targets[0]?.onProgress?.()
  t.strictSame(w.runtime.loadRow().outcomes, [])
})
