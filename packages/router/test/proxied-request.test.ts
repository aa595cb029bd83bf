import type { Outcome } from '@waiter/proxy'
import { FAILURE_KINDS, type RequestTimeouts } from '@waiter/services'
import t from 'tap'
import { abandonedTimeoutMs } from '../src/request/request-deadline.ts'
import type { ServiceRuntime } from '../src/services/service-runtime.ts'
import type { FakeExchange } from './support/fake-exchange.ts'
import { completed, ID, notSent, unanswered, world } from './support/request-world.ts'

t.test('with a free slot a request is forwarded before start returns', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  t.match(fake.targets, [
    {
      host: '127.0.0.1',
      port: 10_000,
      extraRequestHead: 'authorization: Basic x\r\n',
      extraResponseHead: 'via: 1.1 router-1\r\n',
      requestId: 'cid-1',
      connectTimeoutMs: 5_000,
      responseTimeoutMs: 900_000,
      streamIdleTimeoutMs: 20_000,
    },
  ])
  t.match(w.counts, { total: 1, outstanding: 1 })
  t.strictSame(w.needs, [])
  fake.end(completed(200))
  t.match(w.counts, { total: 1, outstanding: 0, successful: 1 })
  t.equal(w.runtime.machine.slotsInUse, 0)
})

t.test('debug headers, whatever characters a path has', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request({ isDebug: true })
  const [target] = fake.targets
  t.match(target?.lateResponseHead?.(), 'x-waiter-backend-directory: /data/%E6%97%A5%E6%9C%AC\r\n')
})

t.test('without a slot a request waits; the leader is asked when nothing is assigned', async t => {
  const w = world(t)
  const [first, second] = [w.request(), w.request()]
  t.strictSame(w.needs, [ID], 'once: the second adds nothing that the leader could not know')
  t.equal(first.isForwarding, false)
  w.assign({ a: 1 })
  t.equal(first.isForwarding, true, 'in order of arrival')
  t.equal(second.isForwarding, false)
  first.end(completed(200))
  t.equal(second.isForwarding, true)
  w.request()
  t.strictSame(w.needs, [ID], 'with an instance at hand the leader hears by the load')
})

t.test('asks the leader again after a delay, and immediately after slots were assigned and withdrawn', async t => {
  const w = world(t)
  w.request()
  w.nowMs += 1_000
  w.request()
  t.equal(w.needs.length, 2)
  w.assign({ a: 1 })
  w.assign({})
  t.equal(w.needs.length, 3, 'what waits is heard when the last instance goes')
})

t.test('a client that leaves while it waits', async t => {
  const w = world(t)
  const [first, second] = [w.request(), w.request()]
  first.leave()
  t.match(w.counts, { outstanding: 1, 'client-error': 1 })
  t.equal(w.errors.length, 0, 'there is nobody to answer')
  w.assign({ a: 1 })
  t.equal(first.targets.length, 0)
  t.equal(second.isForwarding, true)
})

t.test('the load report says in which way requests went wrong', async t => {
  const broken = { kind: 'failed-mid-response', status: 200, detail: '' } as const
  const rows: readonly (readonly [Outcome | 'leave', kind: string | undefined])[] = [
    [completed(404), undefined],
    [completed(500), 'status'],
    [unanswered(false), 'broken'],
    [broken, 'broken'],
    [{ ...broken, isStalled: true }, 'stream-timeout'],
    [{ kind: 'response-timeout' }, 'response-timeout'],
    ['leave', 'left-queue'],
  ]
  for (const [outcome, kind] of rows) {
    const w = world(t)
    if (outcome !== 'leave') w.assign({ a: 1 })
    const fake = w.request()
    if (outcome === 'leave') fake.leave()
    else fake.end(outcome)
    w.settle()
    const counts = kind && FAILURE_KINDS.map(one => Number(one === kind))
    t.strictSame(w.runtime.loadRow().failureCounts, counts, kind)
  }
})

t.test('every outcome is counted, responded to and released once', async t => {
  type Row = readonly [
    outcome: Outcome,
    count: keyof ServiceRuntime['counts'],
    answer: number | undefined,
    failures: number,
  ]
  const rows: readonly Row[] = [
    [completed(200), 'successful', undefined, 0],
    [completed(404), 'successful', undefined, 0],
    [completed(500), 'successful', undefined, 0],
    [completed(503), 'successful', undefined, 1],
    [completed(101), 'successful', undefined, 0],
    [unanswered(false), 'instance-error', 502, 1],
    [{ ...unanswered(false), reason: 'request-stalled' } as Outcome, 'instance-error', 503, 1],
    [{ kind: 'response-timeout' }, 'instance-error', 504, 1],
    [{ kind: 'failed-mid-response', status: 200, detail: 'reset' }, 'instance-error', undefined, 1],
    [{ kind: 'client-gone', phase: 'response' }, 'client-error', undefined, 0],
    [{ kind: 'client-stalled', phase: 'response' }, 'client-error', undefined, 0],
    [{ kind: 'client-malformed', detail: 'bad chunk' }, 'client-error', undefined, 0],
    [{ kind: 'aborted' }, 'generic-error', undefined, 0],
  ]
  for (const [outcome, count, answer, failures] of rows) {
    const name = outcome.kind === 'completed' ? `completed with ${outcome.status}` : outcome.kind
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request()
    fake.end(outcome)
    w.settle()
    const expected = {
      total: 1,
      outstanding: 0,
      async: 0,
      successful: 0,
      'client-error': 0,
      'generic-error': 0,
      'instance-error': 0,
    }
    t.strictSame(w.counts, { ...expected, [count]: 1 }, `${name}: counters`)
    t.strictSame(
      fake.answers.map(({ status }) => status),
      answer === undefined ? [] : [answer],
      `${name}: answer`,
    )
    t.equal(w.runtime.machine.slotsInUse, 0, `${name}: the slot is free`)
    t.equal(w.runtime.machine.instanceStates()[0]?.consecutiveFailures, failures, `${name}: failures`)
    fake.leave()
    t.strictSame(w.counts, { ...expected, [count]: 1 }, `${name}: and what comes later changes nothing`)
  }
})

t.test('an instance that works on an abandoned request has no free slot, and the request is outstanding', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  const next = w.request()
  fake.end({ kind: 'client-gone', phase: 'waiting', isBackendBusy: true })
  t.equal(next.isForwarding, false)
  t.match(w.counts, { outstanding: 2, 'client-error': 0 }, 'so that another instance is started for the next one')
  fake.targets[0]?.onBackendFree?.()
  t.equal(next.isForwarding, true)
  t.match(w.counts, { outstanding: 1, 'client-error': 1 })
  next.end(completed(200))
  t.equal(w.runtime.machine.slotsInUse, 0)
})

t.test(
  'an abandoned request keeps its slot after a total timeout, and the client gets a response immediately',
  async t => {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request({ totalTimeoutMs: 1_000 })
    fake.isBackendSlow = true
    for (const callback of [...w.timers.keys()]) callback()
    t.match(fake.answers, [{ status: 504 }])
    t.match(w.counts, { outstanding: 1 })
    t.equal(w.runtime.machine.slotsInUse, 1)
    fake.targets[0]?.onBackendFree?.()
    t.match(w.counts, { outstanding: 0, 'instance-error': 1 })
    t.equal(w.runtime.machine.slotsInUse, 0)
  },
)

t.test('rewrites a redirect to the instance port to the address that the client used', async t => {
  type Row = readonly [status: number, location: string | undefined, expected: string | undefined]
  const rows: readonly Row[] = [
    [301, 'http://app.example.com:10000/docs/?a=b#c', 'http://app.example.com/docs/?a=b#c'],
    [201, 'HTTP://APP.example.com:10000', 'http://app.example.com'],
    [302, 'http://app.example.com/docs/', undefined],
    [302, 'http://app.example.com:10001/', undefined],
    [302, 'http://other.example.com:10000/', undefined],
    [302, 'http://user@app.example.com:10000/', undefined],
    [302, '/docs/', undefined],
    [302, undefined, undefined],
    [200, 'http://app.example.com:10000/', undefined],
  ]
  for (const [status, location, expected] of rows) {
    const w = world(t)
    w.assign({ a: 1 })
    const [target] = w.request().targets
    target?.onResponseHead?.(status, name => (name === 'location' ? location : undefined), 1)
    const line = expected === undefined ? undefined : `location: ${expected}\r\n`
    t.equal(target?.replacedLocation, line, `${status} ${location}`)
  }
})

t.test('an unsent request is retried on another instance', async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1 })
  const fake = w.request()
  fake.end(notSent())
  t.equal(fake.targets.length, 2)
  t.not(fake.targets[0]?.port, fake.targets[1]?.port)
  fake.end(completed(200))
  t.match(w.counts, { total: 1, successful: 1, 'instance-error': 0 })
  t.equal(w.runtime.machine.slotsInUse, 0)
})

t.test('a retry goes ahead of later requests', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const [first, second] = [w.request(), w.request()]
  first.end(notSent('stale'))
  t.equal(first.isForwarding, true)
  t.equal(second.isForwarding, false)
})

t.test(
  'an instance that refuses a request unprocessed counts as busy, and another instance gets the request',
  async t => {
    const w = world(t)
    w.assign({ a: 1, b: 1 })
    const fake = w.request()
    fake.end(notSent('unprocessed'))
    t.equal(fake.targets.length, 2)
    t.not(fake.targets[0]?.port, fake.targets[1]?.port)
    const failures = w.runtime.machine.instanceStates().map(state => state.consecutiveFailures)
    t.strictSame(failures.sort(), [0, 1])
  },
)

t.test('gRPC status 14 in headers or trailers counts as busy; the backend protocol is that of the service', async t => {
  for (const [protocol, grpcStatus, from, failures] of [
    ['h2c', '14', 'onResponseHead', 1],
    ['h2', '14', 'onResponseTrailers', 1],
    ['h2c', '13', 'onResponseTrailers', 0],
    ['http', '14', 'onResponseTrailers', 0],
  ] as const) {
    const w = world(t, { 'backend-proto': protocol })
    w.assign({ a: 1 })
    const fake = w.request()
    const target = fake.targets[0]!
    t.equal(target.protocol, protocol)
    const get = (name: string) => (name === 'grpc-status' ? grpcStatus : undefined)
    if (from === 'onResponseHead') target.onResponseHead?.(200, get, 1)
    else {
      target.onResponseHead?.(200, () => undefined, 0)
      target.onResponseTrailers?.(get)
    }
    fake.end(completed(200))
    t.match(w.counts, { successful: 1 })
    t.equal(w.runtime.machine.instanceStates()[0]?.consecutiveFailures, failures, `${protocol} ${grpcStatus} ${from}`)
  }
})

t.test('a refused request outlasts the replacement of its instance, however many attempts that takes', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  for (let second = 0; second < 29; second++) {
    fake.end(notSent())
    w.pass(1_000)
  }
  w.assign({ b: 1 })
  fake.end(notSent())
  fake.end(completed(200))
  t.match(w.counts, { outstanding: 0, successful: 1 })
})

t.test('an instance that was called unreachable, but stays assigned, serves again after a second', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  w.table.applyAssignment({
    isFull: false,
    upserts: [],
    removals: [],
    unreachable: [{ serviceId: ID, instanceId: `${ID}.a` }],
  })
  const fake = w.request()
  t.equal(fake.isForwarding, false)
  w.pass(1_000)
  t.equal(fake.isForwarding, true)
})

t.test('the client gets an error after ten unsent attempts and 30 s', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  let attempts = 0
  while (fake.answers.length === 0 && attempts < 50) {
    if (fake.isForwarding) {
      attempts += 1
      fake.end(notSent())
    } else w.pass(4_000)
  }
  t.equal(attempts, 11)
  t.match(fake.answers, [{ status: 502 }])
  t.match(w.errors[0]?.error, {
    message: 'Request failed to connect to service backend',
    details: { code: 'WTR_CONNECT_FAILED', attempts: 11, reason: 'ECONNREFUSED', 'service-id': ID },
  })
  t.match(w.counts, { outstanding: 0, 'instance-error': 1 })
  t.equal(w.runtime.machine.slotsInUse, 0)
})

t.test('if the health page has its own port, a request waits a grace period for $PORT0 to open', async t => {
  const w = world(t, { ports: 2, 'health-check-port-index': 1, 'grace-period-secs': 60 })
  w.assign({ a: 1 })
  const fake = w.request()
  const refuseFor = (seconds: number): void => {
    for (let second = 0; second < seconds; second++) {
      if (fake.isForwarding) fake.end(notSent())
      w.pass(1_000)
    }
  }
  refuseFor(59)
  t.strictSame(fake.answers, [])
  refuseFor(5)
  t.match(w.errors[0]?.error, { status: 502, details: { cause: 'Nothing listens on $PORT0' } })
})

t.test('an idempotent request that got no answer is tried once more', async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1 })
  const fake = w.request()
  fake.end(unanswered(true))
  t.equal(fake.isForwarding, true)
  t.equal(w.counts['instance-error'], 0)
  fake.end(unanswered(true))
  w.settle()
  t.match(fake.answers, [{ status: 502 }])
  t.match(w.counts, { outstanding: 0, 'instance-error': 1 })
  t.equal(w.runtime.machine.slotsInUse, 0)
})

t.test('a request is not retried after its queue deadline, and gets the original error', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request({ queueTimeoutMs: 1_000 })
  w.nowMs += 1_000
  fake.end(unanswered(true))
  w.settle()
  t.match(w.errors[0]?.error, {
    status: 502,
    message: 'Request to service backend failed',
    details: { reason: 'reset' },
  })
})

t.test('a client that leaves between two attempts', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  fake.end(notSent())
  t.equal(fake.isForwarding, false, 'the instance is left alone for a moment')
  fake.leave()
  w.pass(10_000)
  t.match(w.counts, { outstanding: 0, 'client-error': 1, 'instance-error': 0 })
  t.equal(fake.targets.length, 1)
})

t.test('a queue timeout includes the reason why no instance can start', async t => {
  const w = world(t)
  w.request({ queueTimeoutMs: 2_000 })
  w.assign({}, { healthy: 0, unhealthy: 0, startTrouble: 'no port is free.' })
  w.pass(2_000)
  t.match(w.errors[0]?.error, {
    message: /no instance available to handle request\. No further instance can be started: no port is free\.$/,
    details: { code: 'WTR_QUEUE_TIMEOUT', 'start-trouble': 'no port is free.' },
  })
})

t.test('queue time-out', async t => {
  const w = world(t)
  const fake = w.request({ queueTimeoutMs: 2_000 })
  w.assign({}, { healthy: 0, unhealthy: 1 })
  w.pass(1_999)
  t.equal(fake.answers.length, 0)
  w.pass(1)
  t.match(fake.answers, [{ status: 503 }])
  t.match(w.errors[0]?.error, {
    errorClass: 'waiter.RequestTimeout',
    message:
      'After 2 seconds, no instance available to handle request. Check that your service is able to start properly!',
  })
  t.strictSame(Object.keys(w.errors[0]?.error.details ?? {}), [
    'code',
    'outstanding-requests',
    'requests-waiting-to-stream',
    'service-id',
    'slots-assigned',
    'slots-available',
    'slots-in-use',
    'waiting-for-available-instance',
    'work-stealing-offers-received',
    'work-stealing-offers-sent',
  ])
  t.match(w.counts, { outstanding: 0, 'generic-error': 1 })
})

t.test('queue time-out of a service that runs, but is too small', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  w.request()
  w.request({ queueTimeoutMs: 60_000 })
  w.pass(60_000)
  t.match(w.errors[0]?.error.message, /^After 60 seconds, .* Check that your service is able to scale properly!$/)
})

t.test('a full queue', async t => {
  const w = world(t, { 'max-queue-length': 2 })
  w.request()
  w.request()
  const third = w.request()
  t.match(third.answers, [{ status: 503 }])
  t.match(w.errors[0]?.error, {
    message: 'Max queue length exceeded',
    errorClass: 'waiter.QueueLength',
    details: { 'current-queue-length': 2, 'max-queue-length': 2, 'outstanding-requests': 3, 'service-id': ID },
  })
  t.match(w.counts, { outstanding: 2, 'generic-error': 1 })
})

t.test('queued and new requests get the deployment error until the service can start', async t => {
  const w = world(t)
  const waiting = w.request()
  const problem = { key: 'bad-startup-command', message: 'Invalid startup command', details: { 'exit-code': 127 } }
  w.assign({}, { problem })
  t.match(waiting.answers, [{ status: 503 }])
  t.match(w.errors[0]?.error, {
    message: 'Deployment error: Invalid startup command',
    errorClass: 'waiter.DeploymentError',
    details: { 'deployment-error': 'bad-startup-command', 'exit-code': 127, 'service-id': ID },
  })
  t.match(w.request().answers, [{ status: 503 }])
  w.assign({ a: 1 })
  t.equal(w.request().isForwarding, true)
})

t.test('a service that the leader took away is forgotten when its last request is over, however it ends', async t => {
  await t.test('answered', async t => {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request()
    w.table.applyAssignment({ isFull: false, upserts: [], removals: [ID] })
    t.equal(w.table.size, 1)
    fake.end(completed(200))
    t.equal(w.table.size, 0)
  })
  await t.test('timed out in the queue', async t => {
    const w = world(t)
    const fake = w.request({ queueTimeoutMs: 1_000 })
    w.table.applyAssignment({ isFull: true, upserts: [], removals: [] })
    t.equal(w.table.size, 1)
    w.pass(1_000)
    t.match(fake.answers, [{ status: 503 }])
    t.equal(w.table.size, 0)
  })
})

t.test('reports the use of withdrawn instances to the leader', async t => {
  const w = world(t, { 'concurrency-level': 2 })
  let notes = 0
  w.table.connect({
    noteLoadChange: () => undefined,
    followService: () => undefined,
    needService: () => undefined,
    noteReducedUse: () => {
      notes += 1
    },
  })
  w.assign({ a: 2, b: 1 })
  const [first, second] = [w.request(), w.request()]
  w.assign({ b: 1 })
  t.match(w.table.collectUse([ID]), [{ instances: [{ instanceId: `${ID}.a`, inUse: 2 }] }])
  t.strictSame(w.table.collectSlots()[0]?.instances, [
    { instanceId: `${ID}.a`, slots: 0, inUse: 2 },
    { instanceId: `${ID}.b`, slots: 1, inUse: 0 },
  ])
  first.end(completed(200))
  t.equal(notes, 1)
  t.match(w.table.collectReducedUse(), [{ instances: [{ instanceId: `${ID}.a`, inUse: 1 }] }])
  second.end(completed(200))
  t.equal(notes, 2)
  t.strictSame(w.table.collectReducedUse(), [{ serviceId: ID, instances: [] }])
  t.strictSame(w.table.collectReducedUse(), [], 'and then there is nothing more to say')
  t.equal(w.table.collectLoads(false).length, 1)
  t.equal(w.table.collectLoads(false).length, 0, 'only what changed')
  t.equal(w.table.collectLoads(true).length, 1)
})

t.test(
  'a storm: when every instance refuses connections, each request is answered after a limited number of attempts',
  async t => {
    const w = world(t, { 'max-queue-length': 100_000 })
    const names = Object.fromEntries(Array.from({ length: 20 }, (_, index) => [`i${index}`, 10]))
    w.assign(names)
    const REQUESTS = 2_000
    const all: FakeExchange[] = []
    for (let i = 0; i < REQUESTS; i++) all.push(w.request({ queueTimeoutMs: 60_000 }))
    // Every attempt is refused at once. Waiting requests get their turn when an instance is tried again.
    for (let turn = 0; turn < 200 && all.some(fake => fake.answers.length === 0); turn++) {
      for (const fake of all) if (fake.isForwarding) fake.end(notSent())
      w.pass(1_000)
    }
    const attempts = Math.max(...all.map(fake => fake.targets.length))
    const { granted, denied } = w.runtime.retries.counts(w.nowMs)
    t.ok(
      all.every(fake => fake.answers.length === 1),
      'everybody is told',
    )
    t.ok(attempts <= 35, `${attempts} attempts`)
    t.strictSame({ granted, denied }, { granted: 0, denied: 0 })
    t.equal(w.runtime.machine.slotsInUse, 0)
    t.equal(w.counts.outstanding, 0)
  },
)

t.test('the retry budget also limits retries of requests without a response', async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1 })
  while (w.runtime.retries.take(w.nowMs));
  const fake = w.request()
  fake.end(unanswered(true))
  t.equal(fake.targets.length, 1)
  w.settle()
  t.match(fake.answers, [{ status: 502 }])
  t.match(w.errors[0]?.error.details, { code: 'WTR_BACKEND_FAILED' })
})

t.test('the error for a broken connection includes recent instance failures', async t => {
  const recentFailure = 'An instance was killed for memory: 512 of 384 MiB.'
  const w = world(t)
  w.assign({ a: 1 }, { recentFailure })
  w.request().end(unanswered(false))
  t.match(w.errors[0]?.error, { explanation: recentFailure, details: { 'recent-failure': recentFailure } })
  w.request().end({ ...unanswered(false), reason: 'malformed-response' } as Outcome)
  t.equal(w.errors[1]?.error.explanation, undefined, 'that has another reason')
})

t.test('the load report sums the time of waiting, running and ended requests', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const first = w.request()
  w.nowMs += 100
  const second = w.request()
  w.nowMs += 20
  t.equal(w.runtime.loadRow().outstandingMs, 140)
  first.end(completed(200))
  w.nowMs += 5
  second.end(completed(200))
  w.nowMs += 1_000
  t.equal(w.runtime.loadRow().outstandingMs, 145)
})

t.test('the load report names an instance for five minutes after an asynchronous request', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  w.runtime.accept()
  const slot = w.runtime.machine.reserve(w.nowMs)!
  w.runtime.keepAsync(slot)
  w.nowMs += 3_600_000
  t.match(w.runtime.loadRow().instances, [{ asyncMs: Number }])
  w.runtime.endAsync(slot, 'success')
  t.match(w.runtime.loadRow().instances, [{ inUse: 0, asyncMs: 300_000 }])
  w.nowMs += 300_000
  t.strictSame(w.runtime.loadRow().instances, [])
})

t.test('an instance that sends a long body has not hung, whatever its health checks say', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  const silentMs = (): number | undefined => w.runtime.loadRow().instances[0]?.unansweredMs
  w.nowMs += 90_000
  t.equal(silentMs(), 90_000)
  const notes = w.loadNotes
  fake.targets[0]?.onProgress?.()
  t.equal(w.loadNotes, notes + 1, 'the leader hears of it')
  w.nowMs += 4_000
  t.equal(silentMs(), 4_000)
  w.nowMs += 60_000
  t.equal(silentMs(), 154_000, 'that was long ago')
  fake.end(completed(200))
  t.strictSame(w.runtime.loadRow().instances, [])
})

t.test('a request whose instance was killed waits briefly for the reason', async t => {
  const recentFailure = 'An instance was killed for memory: 512 of 384 MiB.'
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  fake.end(unanswered(false))
  t.equal(w.runtime.machine.slotsInUse, 0, 'its slot does not')
  await w.fire()
  t.strictSame(fake.answers, [])
  w.assign({}, { recentFailure })
  await w.fire()
  t.match(w.errors[0]?.error.details, { 'recent-failure': recentFailure })
  t.match(w.counts, { outstanding: 0, 'instance-error': 1 })
})

t.test('a router without file descriptors does not blame the instance', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  fake.end({ kind: 'not-sent', reason: 'refused', code: 'EMFILE' })
  t.strictSame(w.runtime.machine.counts().ejectedInstanceIds, [])
  t.equal(fake.targets.length, 2, 'it is sent there again')
})

t.test('debug headers include the number of retries', async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1 })
  const fake = w.request({ isDebug: true })
  fake.end(notSent())
  t.match(fake.targets[1]?.lateResponseHead?.(), 'x-waiter-retries: 1\r\n')
})

t.test('each phase has a time-out and an error of its own', async t => {
  const rows: readonly (readonly [Outcome, number, string])[] = [
    [{ kind: 'not-sent', reason: 'connect-timeout', code: 'ETIMEDOUT' }, 502, 'WTR_CONNECT_TIMEOUT'],
    [{ kind: 'not-sent', reason: 'refused', code: 'ECONNREFUSED' }, 502, 'WTR_CONNECT_FAILED'],
    [{ kind: 'not-sent', reason: 'refused', code: 'EMFILE' }, 503, 'WTR_CONNECT_FAILED'],
    [{ kind: 'response-timeout' }, 504, 'WTR_RESPONSE_TIMEOUT'],
    [{ ...unanswered(false), reason: 'request-stalled' } as Outcome, 503, 'WTR_STREAM_TIMEOUT'],
    [unanswered(false), 502, 'WTR_BACKEND_FAILED'],
  ]
  for (const [outcome, status, code] of rows) {
    const w = world(t)
    w.assign({ a: 1 })
    const fake = w.request({ queueTimeoutMs: 1_000 })
    w.pass(1_000)
    fake.end(outcome)
    w.settle()
    t.match(fake.answers, [{ status }], code)
    t.equal(w.errors[0]?.error.details?.code, code)
  }
})

t.test(
  'a gRPC request that waited is forwarded with what is left of its deadline, or answered that it passed',
  async t => {
    const w = world(t)
    w.assign({ a: 1 })
    const first = w.request({ grpcTimeoutMs: 50 })
    t.equal(first.targets[0]?.changedRequestField, undefined, 'what did not wait is forwarded as it came')
    const second = w.request({ grpcTimeoutMs: 50, queueTimeoutMs: 150 })
    const third = w.request({ grpcTimeoutMs: 80, queueTimeoutMs: 180 })
    const fourth = w.request({ grpcTimeoutMs: 85, queueTimeoutMs: 185 })
    w.nowMs += 30.5
    first.end(completed(200))
    t.match(second.targets[0]?.changedRequestField, { name: 'grpc-timeout', value: '19m' })
    w.nowMs += 60
    second.end(completed(200))
    t.match(third.targets[0]?.changedRequestField, { name: 'grpc-timeout', value: '1n' }, 'nothing is left')
    w.pass(100)
    t.equal(fourth.targets.length, 0)
    t.match(w.errors, [
      {
        error: {
          status: 504,
          message: /no instance available/,
          details: { code: 'WTR_GRPC_DEADLINE', 'grpc-timeout-ms': 85 },
        },
      },
    ])
  },
)

t.test('forwards the remaining total timeout, and does not start an expired request', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const first = w.request()
  t.notMatch(first.targets[0]?.extraRequestHead, 'total-timeout', 'nobody gave any')
  const second = w.request({ totalTimeoutMs: 50 })
  const third = w.request({ totalTimeoutMs: 30 })
  w.nowMs += 30.5
  first.end(completed(200))
  t.match(second.targets[0]?.extraRequestHead, /^x-waiter-total-timeout: 19\r\n/m)
  second.end(completed(200))
  t.equal(third.targets.length, 0)
  t.match(w.errors, [{ error: { status: 504, details: { code: 'WTR_TOTAL_TIMEOUT' } } }])
})

t.test('a total time-out ends a request wherever it is', async t => {
  const w = world(t)
  const expire = (): void => {
    for (const callback of [...w.timers.keys()]) callback()
  }
  const waiting = w.request({ totalTimeoutMs: 50 })
  t.strictSame([...w.timers.values()], [50])
  expire()
  t.match(waiting.answers, [{ status: 504 }])
  t.match(w.errors[0]?.error.details, { code: 'WTR_TOTAL_TIMEOUT', 'timeout-ms': 50 })
  t.equal(w.timers.size, 0)

  w.assign({ a: 1 })
  const forwarded = w.request({ totalTimeoutMs: 50 })
  expire()
  t.match(forwarded.answers, [{ status: 504 }])
  t.equal(w.runtime.machine.slotsInUse, 0)

  const streaming = w.request({ totalTimeoutMs: 50 })
  streaming.targets[0]?.onResponseHead?.(200, () => undefined, 0)
  expire()
  t.strictSame(streaming.answers, [])
  t.ok(streaming.isAborted, 'a response that has begun is broken off')
  t.equal(w.runtime.machine.slotsInUse, 0)

  const done = w.request({ totalTimeoutMs: 50 })
  done.end(completed(200))
  t.equal(w.timers.size, 0, 'nothing is left behind')
  const tunnel = w.request({ totalTimeoutMs: 50 })
  tunnel.targets[0]?.onResponseHead?.(101, () => undefined, 0)
  t.equal(w.timers.size, 0, 'tunnels live as long as they like')
  tunnel.end(completed(101))
  t.match(w.counts, { total: 5, outstanding: 0, successful: 2, 'generic-error': 2, 'instance-error': 1 })
})

t.test('reports the instance as in use when a queued request gets a slot', async t => {
  const w = world(t)
  const report = () => w.table.collectLoads(false).flatMap(({ instances }) => instances)
  w.request()
  t.strictSame(report(), [], 'it waits')
  const before = w.loadNotes
  w.assign({ a: 1 })
  t.ok(w.loadNotes > before, 'the leader is told at once')
  t.match(report(), [{ instanceId: `${ID}.a`, inUse: 1 }], 'by a new assignment')
  w.request()
  w.runtime.eject(`${ID}.a`, 1_000)
  report()
  w.assign({ a: 1, b: 1 })
  t.match(report(), [{ inUse: 1 }, { inUse: 1 }])
})

t.test('the callback of a request is not allocated in the old generation', async t => {
  process.getBuiltinModule('node:v8').setFlagsFromString('--allow-natives-syntax')
  const isYoung = new Function('value', 'return %InYoungGeneration(value)')
  const w = world(t)
  // A full collection may promote one of them.
  t.ok([1, 2, 3].some(() => isYoung(w.request().exchange.onClientGone)))
})

t.test('after a time-out the instance is avoided at once, and its slot is free when it is done', async t => {
  const outcomes: readonly (readonly [Outcome, status: number | undefined])[] = [
    [{ kind: 'response-timeout', isBackendBusy: true }, 504],
    [
      { kind: 'failed-before-response', reason: 'request-stalled', detail: '', retryable: false, isBackendBusy: true },
      503,
    ],
    [{ kind: 'failed-mid-response', status: 200, detail: '', isBackendBusy: true }, undefined],
  ]
  for (const [outcome, status] of outcomes) {
    const w = world(t)
    w.assign({ a: 2, b: 1 })
    const fake = w.request()
    fake.end(outcome)
    const state = () => {
      const { inUse, consecutiveFailures } = w.runtime.machine.instanceStates()[0]!
      return { inUse, consecutiveFailures, outstanding: w.counts.outstanding }
    }
    t.equal(fake.answers[0]?.status, status, outcome.kind)
    t.strictSame(state(), { inUse: 1, consecutiveFailures: 1, outstanding: 1 })
    const next = w.request()
    t.equal(next.targets[0]?.port, 10_001)
    next.end(completed(200))
    fake.targets[0]?.onBackendFree?.()
    t.strictSame(state(), { inUse: 0, consecutiveFailures: 1, outstanding: 0 })
  }
})

t.test('an abandoned request keeps its slot for at least five minutes and at most an hour', async t => {
  const of = (socketTimeoutMs: number): number => abandonedTimeoutMs({ socketTimeoutMs } as RequestTimeouts)
  t.strictSame([3_000, 900_000, Number.POSITIVE_INFINITY].map(of), [300_000, 900_000, 3_600_000])
})

t.test('load reports cover the explicit time-outs of open requests', async t => {
  const w = world(t)
  w.assign({ a: 1, b: 1, c: 1 })
  const allowedMs = (): number => 2 * (w.runtime.loadRow().slowestSuccessMs ?? 0)
  w.request()
  t.equal(allowedMs(), 0)
  const long = w.request({ allowedSilenceMs: 600_000 })
  const endless = w.request({ allowedSilenceMs: Number.POSITIVE_INFINITY })
  t.equal(allowedMs(), 30 * 86_400_000)
  endless.end(completed(200))
  long.end({ kind: 'client-gone', phase: 'waiting', isBackendBusy: true })
  t.equal(allowedMs(), 600_000, 'the instance still works on it')
  long.targets[0]?.onBackendFree?.()
  t.equal(allowedMs(), 0)
})

t.test('a queued request whose instance is taken away asks for the service with its token', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  w.request()
  w.request()
  w.assign({})
  t.strictSame(
    w.table.collectNeeds().map(({ sourceTokens }) => sourceTokens),
    [[{ token: 'hello', version: 'E-1' }]],
    'without it, the leader would keep the service after the token is changed or deleted',
  )
})

t.test('a request that is queued again is checked against its token, which may have changed', async t => {
  const w = world(t)
  let count = 0
  w.onRequeued = () => void count++
  const fake = w.request()
  w.assign({ a: 1 })
  w.assign({})
  t.equal(count, 0)
  fake.end({ kind: 'not-sent', reason: 'connect-timeout', code: 'ETIMEDOUT' })
  t.equal(count, 1)
})
