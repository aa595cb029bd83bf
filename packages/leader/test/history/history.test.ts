import { sleep } from '@waiter/base'
import type { ServiceLoadRow } from '@waiter/protocol'
import { LATENCY_BUCKETS, latencyBucket } from '@waiter/services'
import type { HistoryQuery } from '@waiter/status'
import t, { type Test } from 'tap'
import { HISTORY_QUESTIONS_MAX } from '../../src/history/question-queue.ts'
import { service } from '../support/leader-world.ts'
import { hostsOf, MemoryFolder } from '../support/memory-folder.ts'
import { TOKEN_RECORD } from '../support/model-router.ts'
import { app, begin, NEW_TOKEN, World } from '../support/scaling-world.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const kept = service('kept', { 'min-instances': 1, 'idle-timeout-mins': 0, 'instance-expiry-mins': 0 })

class HistoryWorld extends World {
  readonly folders = [new MemoryFolder(), new MemoryFolder(), new MemoryFolder()] as const
  override history = hostsOf(...this.folders)
  readonly #totals = { total: 0, finished: 0, latencyCounts: new Array<number>(LATENCY_BUCKETS).fill(0) }

  /** Reports the router's running totals, after some further requests to `kept`. */
  async report(count: number, latencyMs = 10, changes: Partial<ServiceLoadRow> = {}): Promise<void> {
    const totals = this.#totals
    totals.total += count
    totals.finished += count
    totals.latencyCounts[latencyBucket(latencyMs)]! += count
    const idle = { serviceId: kept.id, outstanding: 0, waiting: 0, failed: 0, instances: [], lastRequestMs: 0 }
    this.leader.report(this.front.session!, [{ ...idle, ...structuredClone(totals), ...changes }])
    await this.clock.settle()
  }

  async read(query: Partial<HistoryQuery> = { tokens: ['app'] }) {
    const answer = this.leader.readHistory({ period: '1h', ...query })
    await this.clock.settle()
    return await answer
  }

  async readDemand(seconds: number) {
    const answer = this.leader.readDemand('app', seconds, 'ann')
    await this.clock.settle()
    return await answer
  }

  async requests(query?: Partial<HistoryQuery>): Promise<number | null> {
    return (await this.read(query)).totals.requests
  }

  /** Replaces the leader. The old one cannot save anything, and its router reports nothing by itself. */
  async crash(...[local, ...others]: readonly MemoryFolder[]): Promise<void> {
    for (const folder of this.folders) folder.failing = ['write']
    await this.stop()
    for (const folder of this.folders) folder.failing = []
    this.history = hostsOf(local!, ...others)
    await this.start()
    this.front = this.router('r')
    await this.clock.advance(1_000)
  }
}

/** Begins with one instance of `kept`, which has had no request. */
async function beginKept(t: Test): Promise<HistoryWorld> {
  const w = await begin(t, {}, NEW_TOKEN, new HistoryWorld())
  w.leader.need(kept, w.front.sourceTokens)
  await w.quiesce()
  await w.report(0)
  return w
}

t.test('requests are found by token, by service and in the sum, before and after they are written', async t => {
  const w = await beginKept(t)
  await w.report(90)
  await w.report(10, 1_500, { failed: 3, refused: 2, clientErrors: 4 })
  for (const waitMs of [0, 10_000, 10 * MINUTE]) {
    await w.clock.advance(waitMs)
    for (const query of [{ tokens: ['app'] }, { tokens: ['app', 'other'] }, { serviceId: kept.id }, {}]) {
      const { totals } = await w.read(query)
      t.strictSame(
        [totals.requests, totals.errors, totals.refused, totals['client-errors'], totals['p50-ms'], totals['p99-ms']],
        [102, 5, 2, 4, 9.8, 2_000],
      )
    }
  }
  const { columns, deployments } = await w.read()
  t.strictSame(columns.requests.slice(-63, -60), [null, 102, 0], 'nothing is known before the record begins')
  t.strictSame(columns['p50-ms'].slice(-61, -60), [null])
  t.strictSame(
    deployments.map(mark => mark['service-id']),
    [kept.id],
  )
  t.equal(await w.requests({ tokens: ['other'] }), 0)
})

t.test('old rows become coarser, keep their sums, and go after a week', async t => {
  const w = await beginKept(t)
  for (const waitMs of [10_000, MINUTE, 10 * MINUTE, 3 * HOUR, ...new Array<number>(6).fill(6 * HOUR), MINUTE]) {
    await w.report(10)
    await w.clock.advance(waitMs)
  }
  const { totals } = await w.read({ period: '7d', tokens: ['app'] })
  t.strictSame([totals.requests, totals.instances, totals['instance-seconds']], [110, 1, 39 * 3_600 + 730])
  t.equal(await w.requests({ period: '24h' }), 40)
  const [local, copy] = w.folders
  t.strictSame([...copy.files.keys()].sort(), [...local.files.keys()].sort())
  t.ok([...local.files.keys()].some(name => name.split('-')[3] === '3'))
  const early = [...local.files.keys()]
  for (let count = 0; count < 29; count++) {
    await w.clock.advance(6 * HOUR)
    await w.report(1)
  }
  await w.clock.advance(10_000)
  t.notOk(early.some(name => local.files.has(name) || copy.files.has(name)))
  t.equal(await w.requests({ period: '7d' }), 28)
})

t.test('a quiet service causes no work, and its instance still counts', async t => {
  const w = await beginKept(t)
  await w.clock.advance(MINUTE)
  const calls = w.folders.map(folder => folder.calls)
  await w.clock.advance(2 * HOUR)
  t.strictSame(
    w.folders.map(folder => folder.calls),
    calls,
  )
  t.strictSame(new Set((await w.read()).columns.instances), new Set([1]))
  await w.crash(...w.folders)
  for (const query of [{ tokens: ['app'] }, {}])
    t.equal((await w.read({ ...query, period: '6h' })).totals['instance-seconds'], 2 * 3_600 + 63, 'and counts once')
})

t.test('running totals count once, also under a new leader on a host without files', async t => {
  const w = await beginKept(t)
  await w.report(100)
  await w.clock.advance(10_000)
  await w.crash(new MemoryFolder(), w.folders[1])
  await w.report(0)
  await w.report(5)
  t.equal(await w.requests(), 105)
  await w.report(0, 10, { total: 3, finished: 3 })
  t.equal(await w.requests(), 108, 'the totals of an earlier release have started again')
  w.front = w.router('other')
  await w.report(0, 10, { total: 2, finished: 2, isFirst: true })
  t.equal(await w.requests(), 110, 'requests that end before the first report of a router')
})

t.test('an orderly stop saves the open interval, and two leaders may share one', async t => {
  const w = await beginKept(t)
  await w.report(7)
  await w.stop()
  w.history = hostsOf(w.folders[2])
  await w.start()
  w.front = w.router('r')
  await w.report(0)
  await w.report(1)
  await w.clock.advance(10_000)
  t.strictSame((await w.read()).columns.requests.slice(-2), [8, 0])
})

t.test('a wall clock that is set back overwrites nothing', async t => {
  const w = await beginKept(t)
  for (const jumpMs of [0, -MINUTE, -MINUTE - 3_000, 5 * MINUTE]) {
    w.clock.setWallClock(jumpMs)
    await w.report(1)
    await w.clock.advance(MINUTE)
  }
  t.equal(await w.requests(), 4)
})

t.test(
  'a wall clock that jumps a year ahead and back expires nothing, and keeps the seconds of the demand',
  async t => {
    const w = await begin(t, {}, NEW_TOKEN, new HistoryWorld())
    await w.serve()
    await w.pass(MINUTE, 10_000)
    const { intervals } = await w.readDemand(3_600)
    t.not(intervals.length, 0)
    w.clock.setWallClock(365 * 24 * HOUR)
    await w.serve()
    await w.pass(MINUTE, 10_000)
    w.clock.setWallClock(-365 * 24 * HOUR)
    t.strictSame((await w.readDemand(3_600)).intervals, intervals)
  },
)

t.test('merges wait for the copy of a damaged source', async t => {
  const w = await beginKept(t)
  for (const waitMs of [10_000, 10_000, 10_000]) {
    await w.report(1)
    await w.clock.advance(waitMs)
  }
  await w.crash(...w.folders)
  await w.report(0)
  await w.report(1)
  await w.clock.advance(6 * MINUTE)
  const [, second] = w.folders[0].files.values()
  second![20]! ^= 1
  for (const waitMs of [10_000, 10_000]) {
    await w.report(1)
    await w.clock.advance(waitMs)
  }
  t.equal(await w.requests(), 6)
})

t.test('a write waits for one question only, and too many questions are refused', async t => {
  const w = await beginKept(t)
  const [local] = w.folders
  await w.clock.advance(10_000)
  await w.report(1)
  const { signal } = new AbortController()
  const listSlowly = () => sleep(w.clock, 4_000, signal).then(() => [...local.files.keys()])
  const slowLists = t.capture(local, 'list', listSlowly)
  const ask = () => w.leader.readHistory({ period: '7d' })
  const answers = Array.from({ length: HISTORY_QUESTIONS_MAX }, ask)
  await t.rejects(ask(), { status: 503 })
  const before = local.files.size
  await w.clock.advance(15_000)
  t.equal(local.files.size, before + 1)
  slowLists.restore()
  await w.clock.advance(10_000)
  t.strictSame(new Set((await Promise.all(answers)).map(({ totals }) => totals.requests)), new Set([1]))
})

t.test('a repeated question about the last hour reads only the new file', async t => {
  const w = await beginKept(t)
  const [local] = w.folders
  const { read } = local
  const reads = t.capture(local, 'read', read)
  for (let count = 1; count <= 4; count++) {
    await w.report(1)
    await w.clock.advance(10_000)
    reads()
    t.equal(await w.requests(), count)
    if (count > 1) t.equal(new Set(reads().map(({ args: [name] }) => name)).size, 1)
  }
})

t.test('a crash during a merge, a damaged file and a host that was away lose nothing', async t => {
  const w = await beginKept(t)
  const [local, , away] = w.folders
  away.failing = ['list']
  await w.report(1)
  await w.clock.advance(6 * MINUTE)
  local.failing = ['remove']
  await w.report(1)
  await w.clock.advance(10_000)
  t.equal(await w.requests(), 2, 'a merged file and its source')
  local.failing = []
  away.failing = []
  await w.report(1)
  await w.clock.advance(10_000)
  t.strictSame([...away.files].sort(), [...local.files].sort())
  for (const content of local.files.values()) content[20]! ^= 1
  t.match((await w.read()).warnings.join(), 'could not be read')
  await w.report(1)
  await w.clock.advance(10_000)
  t.equal(await w.requests(), 4, 'the copies have replaced the damaged files')
})

t.test('a full disk loses the intervals of that time, and the answer says so', async t => {
  const w = await beginKept(t)
  w.folders[0].failing = ['write']
  await w.report(1)
  await w.clock.advance(10_000)
  t.match((await w.read()).warnings.join(), 'cannot write')
  w.folders[0].failing = []
  await w.report(2)
  await w.clock.advance(10_000)
  t.strictSame([await w.requests(), (await w.read()).warnings], [2, []])
})

t.test('a new token does not get the history of a deleted one with its name', async t => {
  const w = await beginKept(t)
  await w.report(5)
  await w.clock.advance(10_000)
  for (const record of [{ ...TOKEN_RECORD, deleted: true }, NEW_TOKEN]) {
    const { version } = (await w.store.get('tokens/app'))!
    await w.store.compareAndSet('tokens/app', version, JSON.stringify(record))
    await w.clock.settle()
  }
  for (const waitMs of [0, 10_000]) {
    await w.clock.advance(waitMs)
    t.strictSame([await w.requests(), await w.requests({ serviceId: kept.id })], [0, 5])
  }
})

t.test('a deletion counts although the leader has crashed before recording it', async t => {
  const w = await beginKept(t)
  await w.report(5)
  await w.clock.advance(10_000)
  const previous = { ...TOKEN_RECORD, deleted: true, 'last-update-time': w.clock.wallMs() }
  for (const record of [previous, { ...NEW_TOKEN, previous }]) {
    const { version } = (await w.store.get('tokens/app'))!
    await w.store.compareAndSet('tokens/app', version, JSON.stringify(record))
    await w.clock.settle()
  }
  await w.crash(...w.folders)
  t.strictSame([await w.requests(), await w.requests({ serviceId: kept.id })], [0, 5])
})

t.test('memory and CPU are recorded for active services', async t => {
  const w = await beginKept(t)
  const usage = {
    serviceId: kept.id,
    measuredMs: 10_000,
    cpuMs: 2_500,
    cpuWaitMs: 7_000,
    memMbMs: 640_000,
    peakMemMb: 80,
  }
  Object.assign(w.scheduler, { takeUsage: async () => [usage] })
  await w.clock.advance(MINUTE)
  const { totals, columns } = await w.read()
  t.strictSame([totals.mem, totals['mem-peak'], totals.cpus, totals['measured-seconds']], [64, 80, 0.25, 10])
  t.equal(totals['cpu-wait-seconds'], 7)
  t.equal(columns.mem.at(-1), null)
})

t.test('a cold start and the waiting for it are recorded', async t => {
  const w = await begin(t, {}, NEW_TOKEN, new HistoryWorld())
  w.scheduler.isHealthyAtOnce = false
  await w.send(2)
  await w.pass(3_000)
  w.scheduler.setState(w.scheduler.running(app.id)[0]!.instanceId, 'healthy')
  await w.pass(200)
  const { totals } = await w.read()
  t.strictSame([totals['cold-starts'], totals['cold-start-seconds'], totals.waiting], [1, 3, 2])
  t.equal(Math.round(totals['waiting-seconds']!), 6)
  t.equal((await w.readDemand(60)).startSeconds, 3)
})

t.test('recorded demand keeps its seconds for a day, and outlives its service and its leader', async t => {
  const w = await begin(t, {}, NEW_TOKEN, new HistoryWorld())
  const warm = service('warm', { 'min-instances': 1 })
  await w.serve(warm)
  await w.pass(2 * MINUTE, MINUTE)
  const sentMs = w.clock.wallMs()
  await w.send(1, warm)
  await w.pass(5_000, 1_000)
  await w.answer(warm)
  await w.pass(3 * HOUR, HOUR)
  await w.changeLeader()
  await w.serve()
  await w.pass(MINUTE, 10_000)
  t.strictSame((await w.readDemand(86_400)).intervals[1], [sentMs - (sentMs % 1_000), 1, 5_000])
  t.strictSame((await w.readDemand(30)).intervals, [])
  await w.pass(24 * HOUR, 12 * HOUR)
  t.strictSame((await w.readDemand(1e9)).intervals, [])
})
