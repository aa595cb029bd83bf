import t, { type Test } from 'tap'
import type { FakeExchange } from './support/fake-exchange.ts'
import { completed, world } from './support/request-world.ts'

type Fields = Readonly<Record<string, string>>

const sendHead = (fake: FakeExchange, more: Fields = {}): void => {
  const fields: Fields = { 'content-type': 'application/grpc', ...more }
  fake.targets[0]?.onResponseHead?.(200, name => fields[name], 1)
}
const sendMessage = (fake: FakeExchange): void => fake.targets[0]?.onResponseBody?.()
const sendTrailers = (fake: FakeExchange, fields: Fields): void => {
  fake.targets[0]?.onResponseTrailers?.(name => fields[name])
  fake.end(completed(200))
}

const WAYS: Readonly<Record<string, (fake: FakeExchange, fields: Fields) => void>> = {
  'in the head': (fake, fields) => {
    sendHead(fake, fields)
    fake.end(completed(200))
  },
  'in the trailers': (fake, fields) => {
    sendHead(fake)
    sendTrailers(fake, fields)
  },
  'after a message': (fake, fields) => {
    sendHead(fake)
    sendMessage(fake)
    sendTrailers(fake, fields)
  },
}

function begin(t: Test) {
  const w = world(t, { 'backend-proto': 'h2c', 'auto-tune': true })
  w.assign({ a: 1 })
  w.runtime.routes?.press(w.nowMs)
  const fake = w.request()
  /** Returns what the router has counted. The figures of instances and routes are those since the last call. */
  const count = () => {
    const { failed, clientErrors = 0, outcomes = [], routes = [] } = w.runtime.loadRow()
    return {
      metrics: [...w.runtime.metrics.statuses.keys()],
      version: { failed, clientErrors },
      instance: outcomes.map(({ answered, failed, faults }) => ({ answered, failed, faults })),
      learner: routes.map(({ answers, refusals }) => ({ answers, refusals })),
    }
  }
  return { w, fake, count }
}

t.test('a gRPC status counts everywhere like the HTTP status that it stands for', async t => {
  const pairs = { 0: 200, 2: 500, 3: 400, 4: 504, 5: 404, 8: 429, 12: 404, 13: 500, 14: 503 }
  for (const [code, status] of Object.entries(pairs)) {
    const http = begin(t)
    http.fake.targets[0]?.onResponseHead?.(status, () => undefined, 0)
    http.fake.end(completed(status))
    const expected = http.count()
    t.strictSame([expected.metrics, expected.version.failed], [[status], Number(status >= 500)])
    for (const [way, answer] of Object.entries(WAYS)) {
      const { w, fake, count } = begin(t)
      answer(fake, { 'grpc-status': code })
      // The learner measures the time to the first message, as for an event stream.
      const learner = way === 'after a message' ? [{ answers: 1, refusals: 0 }] : expected.learner
      t.strictSame(count(), { ...expected, learner }, `${code} ${way}`)
      t.equal(w.timers.size, 0)
    }
  }
})

t.test('UNAVAILABLE with a time to try again is no fault of the instance', async t => {
  for (const answer of Object.values(WAYS)) {
    const { fake, count } = begin(t)
    answer(fake, { 'grpc-status': '14', 'grpc-retry-pushback-ms': '500' })
    t.strictSame(count().instance, [{ answered: 0, failed: 1, faults: 0 }])
  }
})

t.test('a stream that stays open counts once for its instance, and with its status for its version', async t => {
  const { w, fake, count } = begin(t)
  sendHead(fake)
  sendMessage(fake)
  t.strictSame(count().instance, [])
  await w.fire()
  t.strictSame(count().instance, [{ answered: 1, failed: 0, faults: 0 }])
  sendTrailers(fake, { 'grpc-status': '13' })
  const { instance, version } = count()
  t.strictSame([instance, version.failed], [[], 1])
})

t.test('a call without a status has failed if the instance broke it off, but not if its caller did', async t => {
  for (const [outcome, expected] of [
    [
      { kind: 'failed-mid-response', status: 200, detail: 'reset' },
      { answered: 0, failed: 1, faults: 1 },
    ],
    [
      { kind: 'client-gone', phase: 'response' },
      { answered: 1, failed: 0, faults: 0 },
    ],
  ] as const) {
    const { w, fake, count } = begin(t)
    sendHead(fake)
    sendMessage(fake)
    fake.end(outcome)
    t.strictSame([count().instance, w.timers.size], [[expected], 0], outcome.kind)
  }
})
