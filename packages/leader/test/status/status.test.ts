import { FAILURE_KINDS, LATENCY_BUCKETS, latencyBucket } from '@waiter/services'
import type { StatusChanges, StatusCursor } from '@waiter/status'
import t, { type Test } from 'tap'
import { EVENTS_MAX } from '../../../protocol/src/journal/event-log.ts'
import { CALM_ROWS_PER_SECOND, FIGURE_ROWS_PER_SECOND } from '../../src/status/status-feed.ts'
import { LeaderWorld, service } from '../support/leader-world.ts'

const SECOND = 1_000
const APP = service('app')

async function world(t: Test) {
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  const router = w.router('a')
  let cursor: StatusCursor = { epoch: '', revision: 0 }
  return {
    w,
    router,
    explain: () => w.leader.status.explain([APP.id])[0]!,
    become: async (state: 'healthy' | 'failed', id = APP.id) => {
      const end = state === 'failed' ? { exitCode: 3, message: 'Exited with code 3' } : {}
      w.scheduler.setState(w.scheduler.running(id)[0]!.instanceId, state, end)
      await w.quiesce()
    },
    read: (): StatusChanges => {
      const changes = JSON.parse(w.leader.status.read(cursor))
      cursor = changes
      return changes
    },
    report: (serviceId: string, finished: number, failed: number) => {
      const latencyCounts = Array.from({ length: LATENCY_BUCKETS }, (_, at) =>
        at === latencyBucket(20) ? finished : 0,
      )
      const counts = { outstanding: 0, waiting: 0, total: finished, finished, failed, latencyCounts }
      w.leader.report(router.session!, [{ serviceId, ...counts, lastRequestMs: w.clock.wallMs(), instances: [] }])
    },
  }
}

t.test('a cold start has phases, and events outlive the service', async t => {
  const { w, router, explain, become } = await world(t)
  w.scheduler.isHealthyAtOnce = false
  w.scheduler.isHolding = true
  router.request(APP)
  await w.quiesce()
  await w.pass(100)
  t.match(explain().status, { state: 'starting', waiting: 1, running: 0, wanted: 1 })
  w.scheduler.isHolding = false
  w.scheduler.letGo()
  await w.quiesce()
  await w.pass(200)
  await become('failed')
  await w.pass(300)
  await become('healthy')
  t.strictSame(
    explain().coldStarts.map(({ phases }) => phases.map(({ phase, ms }) => `${phase} ${ms}`)),
    [['schedule 100', 'retry 200', 'start 300', 'route 0']],
  )
  await Promise.all([w.leader.delete(APP.id), w.pass(6 * SECOND)])
  t.match(explain().status, { state: 'idle', reason: /A user stopped/ })
  t.match(explain().decisions, [{ from: 0, to: 1, reason: /start 1/ }])
  t.match(explain().events, [
    { kind: 'service-started' },
    { kind: 'instance-started' },
    { kind: 'instance-failed', cause: /code 3/, instances: 0 },
    { kind: 'instance-started', cause: /replaces an instance that failed/ },
    { kind: 'instance-healthy', instances: 1 },
    { kind: 'instance-stopped', instances: 0 },
    { kind: 'service-stopped' },
  ])
  w.leader.need(APP, [])
  await w.quiesce()
  t.equal(explain().events.filter(({ kind }) => kind === 'service-started').length, 2)
})

t.test('a request that comes after a deployment is not part of its cold start', async t => {
  const { w, router, explain } = await world(t)
  w.leader.need(APP, [], router.session)
  await w.pass(SECOND)
  router.request(APP)
  await w.pass(SECOND)
  t.strictSame(
    explain().coldStarts[0]?.phases.map(({ phase }) => phase),
    ['schedule', 'start'],
  )
})

t.test('a service fails since its first failure, also for a new leader; events are bounded', async t => {
  const { w, explain, become } = await world(t)
  w.scheduler.isHealthyAtOnce = false
  w.leader.need(APP, [])
  await w.pass(SECOND)
  const failing = { state: 'failing', sinceMs: w.clock.wallMs(), needsAttention: true }
  for (let count = 0; count < EVENTS_MAX; count++) {
    await become('failed')
    await w.pass(100)
    if (count !== 3) continue
    t.match(explain().status, failing)
    await w.stop()
    await w.start()
  }
  t.match(explain().status, failing)
  t.equal(explain().events.length, EVENTS_MAX)
  await become('healthy')
  t.match(explain().status, { state: 'running', sinceMs: w.clock.wallMs() })
})

t.test('a new leader reports when it knows the tokens of its services', async t => {
  const { w } = await world(t)
  const sources = [{ token: 'shop', version: 'E-1' }]
  w.leader.need(APP, sources)
  await w.pass(SECOND)
  await w.stop()
  const gate = Promise.withResolvers<void>()
  const list = w.store.list.bind(w.store)
  w.store.list = async function* (prefix) {
    if (prefix.startsWith('service')) await gate.promise
    yield* list(prefix)
  }
  await w.start()
  const answer = w.leader.completeStatus().then(status => status.explain([APP.id]))
  await w.quiesce()
  gate.resolve()
  t.strictSame((await answer)[0]?.status.sources, sources)
})

t.test('errors and latency are those of the last minute', async t => {
  const { w, read, report } = await world(t)
  w.leader.need(APP, [])
  await w.quiesce()
  report(APP.id, 100, 0)
  await w.pass(70 * SECOND)
  const sinceMs = w.clock.wallMs()
  report(APP.id, 110, 10)
  await w.pass(20 * SECOND)
  report(APP.id, 120, 18)
  t.match(read().changed, [{ state: 'failing', sinceMs, recent: { requests: 20, errors: 18, medianMs: 19 } }])
  await w.pass(50 * SECOND)
  t.match(read().changed, [{ recent: { requests: 10 } }])
  await w.pass(20 * SECOND)
  t.match(read().changed, [{ state: 'running', needsAttention: false, recent: { requests: 0 } }])
})

t.test('a queue at max-instances is named, also after it has gone, and only for a minute', async t => {
  const { w, router, read } = await world(t)
  const small = service('app', { 'max-instances': 1 })
  const report = (waiting: number, refused: number): void => {
    const failureCounts = FAILURE_KINDS.map(kind => (kind === 'queue-timeout' ? refused : 0))
    const counts = { outstanding: 1 + waiting, waiting, total: 9, finished: 0, failed: 0, refused, failureCounts }
    const rest = { serviceId: APP.id, latencyCounts: [], lastRequestMs: w.clock.wallMs(), instances: [] }
    w.leader.report(router.session!, [{ ...counts, ...rest }])
  }
  w.leader.need(small, [])
  await w.quiesce()
  report(8, 0)
  t.match(read().changed, [{ needsAttention: false, reason: /reached max-instances \(1\).* 8 requests wait/ }])
  await w.pass(6 * SECOND, SECOND)
  t.match(read().changed, [{ needsAttention: true }], 'time alone makes the queue urgent')
  report(0, 8)
  await w.pass(SECOND, SECOND)
  t.match(read().changed, [{ state: 'running', reason: /max-instances.* 8 waited longer than queue-timeout-ms/ }])
  await w.pass(70 * SECOND, 10 * SECOND)
  t.match(read().changed, [{ needsAttention: false, reason: '1 instance for 1 request.', facts: undefined }])
})

t.test("the delays of the last minute are those of all routers' clients", async t => {
  const { w, router, explain } = await world(t)
  const other = w.router('b')
  const report = ({ session }: typeof router, counts: Record<number, number>): void => {
    const delayCounts = new Array<number>(LATENCY_BUCKETS).fill(0)
    for (const [ms, count] of Object.entries(counts)) delayCounts[latencyBucket(Number(ms))] = count
    const nothing = { outstanding: 1, waiting: 0, total: 1, finished: 0, failed: 0, latencyCounts: [], instances: [] }
    w.leader.report(session!, [{ serviceId: APP.id, ...nothing, lastRequestMs: w.clock.wallMs(), delayCounts }])
  }
  const delay = () => explain().status.recent?.delay
  w.leader.need(APP, [])
  await w.quiesce()
  report(router, { 20: 10 })
  report(other, { 3000: 1 })
  report(router, { 20: 19 })
  t.strictSame(delay(), { medianMs: 19, p99Ms: 3_900 })
  await w.pass(70 * SECOND, 10 * SECOND)
  t.strictSame(delay(), undefined)
  report(router, { 20: 19, 100: 1 })
  t.strictSame(delay(), { medianMs: 110, p99Ms: 130 })
})

t.test('a start that never ends gets the mark, and keeps its cause', async t => {
  const { w, router, read } = await world(t)
  w.scheduler.isHealthyAtOnce = false
  router.request(service('app', { 'grace-period-secs': 0 }))
  await w.pass(10 * SECOND, SECOND)
  t.match(read().changed, [{ state: 'starting', needsAttention: false }])
  await w.pass(30 * SECOND, 10 * SECOND)
  t.match(read().changed, [
    { state: 'starting', needsAttention: true, reason: /Nothing listens.*grace-period-secs \(0\)/ },
  ])
})

t.test('routers get pages, then only changes; statistics are rate-limited, and failures are not', async t => {
  const { w, read, report, become } = await world(t)
  const ids = Array.from({ length: 1_100 }, (_, index) => `${APP.id}-${index}`)
  for (const id of ids) w.leader.need({ ...APP, id }, [])
  await w.pass(3 * SECOND, SECOND)
  t.match(
    [read(), read(), read()].map(({ changed, moreFollows }) => [changed.length, moreFollows]),
    [
      [1_000, true],
      [100, false],
      [0, false],
    ],
  )
  for (const id of ids) report(id, 1, 1)
  await become('failed', ids.at(-1))
  await w.pass(SECOND, SECOND)
  const { changed, epoch } = read()
  t.equal(changed.length, FIGURE_ROWS_PER_SECOND + 1)
  t.match(changed[0], { id: ids.at(-1), needsAttention: true })
  await w.pass(6 * SECOND, 6 * SECOND)
  t.equal(new Set([...changed, ...read().changed].map(({ id }) => id)).size, ids.length)
  await w.pass(61 * SECOND, 61 * SECOND)
  t.not(read().epoch, epoch, 'without readers, the leader drops the feed')
})

t.test('steady services are updated slowly, and one with an error does not wait for them', async t => {
  const { w, read, report } = await world(t)
  const ids = Array.from({ length: 3 * CALM_ROWS_PER_SECOND }, (_, index) => `${APP.id}-${index}`)
  for (const id of ids) w.leader.need({ ...APP, id }, [])
  await w.pass(3 * SECOND, SECOND)
  read()
  for (const id of ids) report(id, 1, id === ids.at(-1) ? 1 : 0)
  await w.pass(SECOND, SECOND)
  const { changed } = read()
  t.strictSame([changed.length, changed[0].id], [CALM_ROWS_PER_SECOND + 1, ids.at(-1)])
  await w.pass(2 * SECOND, SECOND)
  t.equal(changed.length + read().changed.length, ids.length)
})
