import t from 'tap'
import { DueReports } from '../src/services/due-reports.ts'
import { completed, ID, type World, world } from './support/request-world.ts'

const outstanding = ({ table }: World): number[] => table.collectLoads(false).map(row => row.outstanding)

t.test('a router reports the end of the last request of a service that the leader has removed', async t => {
  const w = world(t)
  const fake = w.request()
  t.strictSame(outstanding(w), [1])
  w.table.applyAssignment({ isFull: false, upserts: [], removals: [ID] })
  const notesBefore = w.loadNotes
  fake.leave()
  t.equal(w.table.get(ID), undefined)
  t.ok(w.loadNotes > notesBefore)
  t.strictSame(outstanding(w), [0])
  t.strictSame(outstanding(w), [])
})

t.test('a router repeats the load only of services that have requests', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  t.strictSame(outstanding(w), [1])
  w.table.markLoaded()
  t.strictSame(outstanding(w), [1])
  fake.end(completed(200))
  t.strictSame(outstanding(w), [0])
  w.table.markLoaded()
  t.strictSame(outstanding(w), [])
})

t.test('a router marks the first report of its totals, and counts answers from 400 to 499', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const report = () => w.table.collectLoads(true).map(({ isFirst, clientErrors }) => [isFirst, clientErrors])
  for (const status of [200, 399, 400, 499, 500]) w.request().end(completed(status))
  t.strictSame(report(), [[true, 2]])
  t.strictSame(report(), [[undefined, 2]], 'the next leader must not count them again')
})

const TICK_MS = 50

/** Serves one request in each tick of 50 ms, and counts the reports. */
function serveSteadily(w: World, ticks: number): number {
  let reports = 0
  for (let tick = 0; tick < ticks; tick++) {
    w.pass(TICK_MS)
    w.request().end(completed(200))
    reports += outstanding(w).length
  }
  return reports
}

/** Returns a router that has just used up its budget for steady traffic. */
function busyWorld(test: Parameters<typeof world>[0], slots: number): World {
  const w = world(test, { 'concurrency-level': slots })
  w.assign({ a: slots })
  serveSteadily(w, 40)
  for (let tick = 0; tick < 10; tick++) if (serveSteadily(w, 1) === 1) break
  return w
}

t.test('a router reports all traffic after a quiet period, and lasting traffic five times a second', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  t.equal(serveSteadily(w, 20), 20)
  serveSteadily(w, 20)
  t.equal(serveSteadily(w, 200), 50)
  w.pass(10_000)
  t.equal(serveSteadily(w, 20), 20)
})

t.test('a router reports delayed traffic even if no further request comes', async t => {
  const w = busyWorld(t, 1)
  w.request().end(completed(200))
  const notesBefore = w.loadNotes
  t.strictSame(outstanding(w), [])
  t.equal(w.loadNotes, notesBefore + 1)
  w.pass(250)
  t.match(w.table.collectLoads(false), [{ total: w.counts.total }])
  t.equal(w.loadNotes, notesBefore + 1, 'then it is quiet')
})

for (const [name, slots, act, reported] of [
  ['no small change', 9, w => [w.request(), w.request()], []],
  ['a surge', 9, w => [w.request(), w.request(), w.request()], [3]],
  ['a waiting request', 1, w => [w.request(), w.request()], [2]],
  ['a failure', 1, w => w.request().end(completed(500)), [0]],
  ['any traffic while a start has no room', 1, w => [w.assign({ a: 1 }, { startTrouble: 'full' }), w.request()], [1]],
] as const satisfies readonly (readonly [string, number, (w: World) => unknown, readonly number[]])[])
  t.test(`a busy router reports ${name} at once`, async t => {
    const w = busyWorld(t, slots)
    act(w)
    t.strictSame(outstanding(w), reported)
  })

t.test('a busy router reports at once that the load has fallen below half, or has ended', async t => {
  const w = busyWorld(t, 9)
  const requests = [w.request(), w.request(), w.request(), w.request()]
  t.strictSame(outstanding(w), [4])
  const reports = requests.map(request => {
    request.end(completed(200))
    return outstanding(w)
  })
  t.strictSame(reports, [[], [], [1], [0]])
})

t.test('steady traffic of many services is reported once a second, and a change of one of them alone', async t => {
  const due = new DueReports()
  const services = Array.from({ length: 2_000 }, () => ({ isSteady: true }))
  const reportedAtMs = []
  for (let nowMs = 0; nowMs < 3_500; nowMs += TICK_MS) {
    for (const service of services) due.noteTraffic(service)
    if (due.take(nowMs).length === services.length) reportedAtMs.push(nowMs)
  }
  t.strictSame(reportedAtMs, [0, 50, 100, 150, 200, 1_000, 2_000, 3_000])
  due.noteChange(services[7]!)
  t.equal(due.take(3_500).length, 1)
})
