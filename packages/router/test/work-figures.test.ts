import t from 'tap'
import type { FakeExchange } from './support/fake-exchange.ts'
import { completed, notSent, unanswered, type World, world } from './support/request-world.ts'

const NOTHING = { pending: 0, dropped: 0, answers: 0, answerMs: 0, lagMs: 0, left: 0 }
const ANSWERED = { answers: 1, answerMs: 30 }
const GONE = { kind: 'client-gone', phase: 'waiting', isBackendBusy: true } as const

const workOf = (w: World) => w.runtime.loadRow().work
const sendHead = (fake: FakeExchange, status: number) =>
  fake.targets.at(-1)?.onResponseHead?.(status, () => undefined, 0)

t.test('a request is pending until its head, and only a status below 500 is an answer', async t => {
  const rows: readonly (readonly [name: string, end: (fake: FakeExchange) => void, expected: object])[] = [
    ['a stream', fake => sendHead(fake, 200), ANSWERED],
    ['a WebSocket', fake => sendHead(fake, 101), ANSWERED],
    ['not found', fake => sendHead(fake, 404), ANSWERED],
    ['a failure', fake => sendHead(fake, 500), {}],
    ['a broken connection', fake => fake.end(unanswered(false)), {}],
    ['a time-out', fake => fake.end({ kind: 'response-timeout' }), {}],
    ['a retry that waits', fake => fake.end(notSent()), {}],
    ['a client that leaves', fake => fake.leave(), { left: 1, dropped: 1 }],
  ]
  for (const [name, end, expected] of rows) {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request()
    w.nowMs += 30
    t.strictSame(workOf(w), { ...NOTHING, pending: 1 })
    end(fake)
    w.nowMs += 5
    t.strictSame(workOf(w), { ...NOTHING, ...expected }, name)
  }
})

t.test(
  'the time of an answer leaves out the queue, and a client that leaves after the head has not given up',
  async t => {
    const w = world(t)
    const fake = w.request()
    w.nowMs += 500
    w.assign({ a: 1 })
    w.nowMs += 30
    sendHead(fake, 200)
    fake.end({ ...GONE, phase: 'response' })
    t.strictSame(workOf(w), { ...NOTHING, ...ANSWERED })
    fake.targets[0]?.onBackendFree?.()
    t.strictSame(workOf(w), { ...NOTHING, ...ANSWERED })
  },
)

t.test('an abandoned request is pending until the instance is free, and a late head is an answer', async t => {
  for (const status of [200, 503, undefined]) {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request()
    w.table.collectLoads(false)
    w.nowMs += 10
    fake.end(GONE)
    const [row] = w.table.collectLoads(false)
    t.strictSame(row?.work, { ...NOTHING, pending: 1, dropped: 1, left: 1 }, 'it is reported at once')
    w.nowMs += 20
    fake.targets[0]?.onBackendFree?.(status)
    t.strictSame(workOf(w), { ...NOTHING, left: 1, dropped: 1, ...(status === 200 && ANSWERED) })
  }
})

t.test("a client gives up by leaving or by its own deadline, but not by the queue's", async t => {
  const w = world(t)
  w.request().leave()
  w.request({ queueTimeoutMs: 10 })
  w.pass(10)
  t.equal(workOf(w)?.left, 1)
  w.request({ totalTimeoutMs: 10 })
  w.request({ queueTimeoutMs: 10, grpcTimeoutMs: 10 })
  w.pass(10)
  t.equal(workOf(w)?.left, 3)
  w.assign({ a: 1 })
  const [running, queued] = [w.request({ totalTimeoutMs: 10 }), w.request({ totalTimeoutMs: 10 })]
  running.isBackendSlow = true
  w.settle()
  t.match([running.answers, queued.answers], [[{ status: 504 }], [{ status: Number }]])
  t.strictSame(workOf(w), { ...NOTHING, pending: 1, dropped: 1, left: 5 })
  running.targets[0]?.onBackendFree?.()
  w.request().end(completed(200))
  t.strictSame(workOf(w), { ...NOTHING, dropped: 1, left: 5 })
})

t.test('a request that is sent again counts against its first instance only', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  fake.end(unanswered(true))
  t.equal(fake.targets.length, 2)
  w.nowMs += 60_000
  t.match(w.runtime.loadRow().outcomes, [{ failed: 1, hanging: 0 }])
  fake.end(unanswered(false))
  t.match(w.runtime.loadRow().outcomes, [{ failed: 0, faults: 1 }])
})

t.test("the router's lag counts once for each answer since the last report", async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1 })
  for (const fake of [w.request(), w.request()]) sendHead(fake, 200)
  t.equal(w.runtime.loadRow(7).work.lagMs, 14)
  t.equal(w.runtime.loadRow(50).work.lagMs, 14)
})
