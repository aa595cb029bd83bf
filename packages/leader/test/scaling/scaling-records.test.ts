import { decisionOf } from '@waiter/scaling'
import t from 'tap'
import { DecisionLog, LoggedDecision } from '../../src/services/decision-log.ts'
import { ServiceLoads } from '../../src/services/service-loads.ts'

type Report = readonly [atMs: number, outstanding: number, total: number, outstandingMs: number]

/** The traffic of the first five seconds. */
function meter(reports: readonly Report[]): unknown {
  const loads = new ServiceLoads()
  const rest = {
    serviceId: 's',
    waiting: 0,
    lastRequestMs: 0,
    instances: [],
    finished: 0,
    failed: 0,
    latencyCounts: [],
  }
  for (const [atMs, outstanding, total, outstandingMs] of reports)
    loads.set('r', { ...rest, outstanding, total, outstandingMs }, { nowMs: () => atMs, wallMs: () => 1e12 })
  return loads.takeTraffic(5_000)
}

t.test('running totals become traffic', async t => {
  const reports: Report[] = [
    [0, 1, 900, 70_000],
    [1_000, 3, 902, 71_000],
    [3_000, 1, 902, 77_000],
  ]
  const expected = { requestSeconds: 9, busySeconds: 9, arrivals: 3, answers: 2 }
  t.strictSame(meter(reports), expected, 'what came before the first report does not count')
  t.strictSame(meter(reports.toSpliced(1, 1)), expected, 'a lost report loses nothing')
  t.strictSame(
    meter(reports.map(([atMs, outstanding, total]) => [atMs, outstanding, total, 0])),
    expected,
    'an old router',
  )
  t.match(meter([...reports, [4_000, 1, 1, 5]]), { requestSeconds: 9, arrivals: 4 }, 'totals that start again')
})

t.test('an overestimate before a report that comes a second late is deducted from later traffic', async t => {
  const loads = new ServiceLoads()
  const rest = { waiting: 0, total: 4, lastRequestMs: 0, instances: [], finished: 0, failed: 0, latencyCounts: [] }
  const report = (atMs: number, outstanding: number, outstandingMs: number): void =>
    loads.set('r', { ...rest, outstanding, outstandingMs }, { nowMs: () => atMs, wallMs: () => 1e12 })
  report(0, 4, 0)
  const guessed = loads.takeTraffic(1_000).requestSeconds
  report(1_000, 2, 2_000)
  const later = [1_000, 3_000].map(atMs => loads.takeTraffic(atMs).requestSeconds)
  t.strictSame([guessed, ...later], [4, 0, 2], 'two requests ran for three seconds')
})

t.test('the last hundred changes are kept, each once', async t => {
  const log = new DecisionLog()
  for (let to = 1; to <= 150; to++)
    for (const from of [to - 1, to - 1, to]) log.add(new LoggedDecision(decisionOf(from, to, `to ${to}`), 'kpa', to))
  t.strictSame(
    log.list().map(({ reason }) => reason),
    Array.from({ length: 100 }, (_, at) => `to ${51 + at}`),
  )
  t.match(log.last, { from: 150, to: 150 })
})

t.test('a report replaces all that the last one said about instances', async t => {
  const loads = new ServiceLoads()
  const clocks = { nowMs: () => 0, wallMs: () => 0 }
  for (const ids of ['ab', 'b', '', 'cab', 'abcdefgh', 'h']) {
    const instances = [...ids].map(instanceId => ({
      instanceId,
      inUse: 1,
      consecutiveFailures: 1,
      asyncMs: 1,
      unansweredMs: 5,
    }))
    loads.set('r', { outstanding: 1, waiting: 0, total: 1, lastRequestMs: 0, latencyCounts: [], instances }, clocks)
    const used = [...loads.inUseByInstance()].map(([id, inUse]) => id.repeat(inUse))
    t.strictSame(
      [used, [...loads.accusations(1).keys()], [...loads.asyncInstances(0)]].map(list => list.join('')),
      [ids, ids, ids],
    )
    t.equal(loads.unansweredMs('a', 0), ids.includes('a') ? 5 : undefined)
  }
})
