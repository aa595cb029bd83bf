import { EventEmitter } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createPrng, silentLogger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { fromLoadRow } from '@waiter/protocol'
import { DEFAULT_EJECTION } from '@waiter/slots'
import { listSeeds } from '@waiter/testkit/simulation'
import t from 'tap'
import { SlotExchange } from '../src/peers/slot-exchange.ts'
import { ReferenceRecorder } from '../src/services/reference-recorder.ts'
import type { ServiceRuntime } from '../src/services/service-runtime.ts'
import { ServiceTable } from '../src/services/service-table.ts'
import { exampleView, startTestRouter } from './support/started-router.ts'

const IDS = ['a', 'b', 'c']
const SEEDS = process.env['TEST_LONG'] ? 200 : 10
const LEASE = {
  instanceId: 'i',
  host: 'h',
  port: 1,
  slots: 9,
  startedAtMs: 0,
  expired: false,
  extraPorts: [],
  logDirectory: null,
}
const VIEWS = new Map(IDS.map(id => [id, exampleView(id)]))

function assign(table: ServiceTable, id: string, instances: 0 | 1): void {
  const { definition, summary } = VIEWS.get(id)!
  const sourceTokens = [[{ token: `token-${id}`, version: 'E-1' }]]
  const counted = { ...summary, healthy: instances, requested: instances, unhealthy: 0, sourceTokens }
  const upserts = [{ definition, leases: instances === 0 ? [] : [LEASE], summary: counted }]
  table.applyAssignment({ isFull: false, upserts, removals: [] })
}

function countRequest(runtime: ServiceRuntime, nowMs: number, tookMs: number): void {
  runtime.accept(nowMs - tookMs)
  runtime.metrics.onRequest(nowMs)
  runtime.metrics.onEnd(tookMs)
  runtime.work.begin()
  runtime.work.end(200, nowMs - tookMs, nowMs)
  runtime.record(tookMs % 3 === 0, tookMs)
  runtime.machine.noteLeft(tookMs)
  runtime.retries.take(nowMs)
  runtime.refused += tookMs % 2
  runtime.clientErrors += 1
  runtime.finish(nowMs)
}

function describe(runtime: ServiceRuntime | undefined, nowMs: number): unknown {
  if (runtime === undefined) return undefined
  const { definition, summary, counts, fallbacks, metrics, machine, retries } = runtime
  return [definition, summary, counts, fallbacks, metrics.process.quantiles(), machine.leaveMs, retries.counts(nowMs)]
}

/** Returns all that a table has shown during random events, and how often a service with requests was dormant. */
function run(seed: number, packs: boolean): { shown: string[]; packed: number } {
  const random = createPrng(seed)
  let nowMs = 0
  let packed = 0
  const table = new ServiceTable({
    ejection: DEFAULT_EJECTION,
    random: createPrng(1),
    clock: { ...systemClock, nowMs: () => nowMs, wallMs: () => nowMs },
    onInstanceRetired: () => undefined,
    references: new ReferenceRecorder(),
  })
  if (!packs) table.packDormant = () => undefined
  const open = (id: string) => table.open(VIEWS.get(id)!.definition)
  const sorted = (rows: Iterable<unknown>) => Array.from(rows, row => JSON.stringify(row)).sort()
  // Reports of nothing but zeros are forgotten, so `isFirst` is compared once a report has had requests.
  const reported = new Set<unknown>()
  const report = (all: boolean) =>
    sorted(
      table.collectLoads(all).map(({ isFirst, ...row }) => {
        const counts = table.view(row.serviceId)?.counts
        const isFirstAgain = isFirst === true && reported.has(counts)
        if (row.total > 0) reported.add(counts)
        return [fromLoadRow(row), isFirstAgain]
      }),
    )
  const events: ((id: string) => unknown)[] = [
    id => assign(table, id, random.below(4) === 0 ? 1 : 0),
    id => countRequest(open(id), nowMs, random.below(900)),
    id => table.countFallback(id, open('a')),
    id => random.below(8) === 0 && table.applyAssignment({ isFull: false, upserts: [], removals: [id] }),
    id => describe(table.get(id), nowMs),
    id => [describe(table.view(id), nowMs), table.statusOf(id), table.definitionsOfToken(`token-${id}`), table.size],
    () => sorted(Array.from(table.values(), ({ id, counts, lastRequestMs }) => [id, counts, lastRequestMs])),
    () => report(false),
    () => [report(true), sorted(table.collectSlots())],
    () => table.packDormant(),
  ]
  const shown = Array.from({ length: 300 }, () => {
    nowMs += 1_000 + random.below(15_000)
    packed += table.countedIds().length - [...table.runtimes()].length
    return JSON.stringify(events[random.below(events.length)]!(IDS[random.below(IDS.length)]!)) ?? ''
  })
  return { shown, packed }
}

t.test('a service that was dormant shows and reports the same as one that kept its runtime', async t => {
  for (const seed of listSeeds('dormant services', SEEDS)) {
    const { shown, packed } = run(seed, true)
    t.strictSame(shown, run(seed, false).shown, `seed ${seed}`)
    t.ok(packed > 0)
  }
})

t.test('services stay dormant beside the exchange of slots, and while their metrics are read', async t => {
  const { router, call } = await startTestRouter(t, {
    createSlotExchange: find => new SlotExchange({ routerId: 'r', clients: {} as never, find, log: silentLogger }),
  })
  const { table } = router
  for (const id of IDS) assign(table, id, 0)
  countRequest(table.get('a')!, performance.now(), 5)
  const readMetrics = async () => {
    const { text } = await call({ path: '/metrics?format=prometheus' })
    const { services } = JSON.parse((await call({ path: '/metrics' })).text)
    return [text.split('\n').filter(line => line.includes('service="a"')), services.a.counters, services.a.timers]
  }
  const before = await readMetrics()
  t.match(before[0].join('\n'), /^waiter_requests_total\{.*\} 1$/m)
  table.collectLoads(false)
  assign(table, 'a', 0)
  await nextTurn()
  t.strictSame(await readMetrics(), before)
  t.strictSame([table.size, [...table.runtimes()].length], [IDS.length, 0])
})

t.test('among many routers, a service that was dormant keeps the lenders that the leader has listed', async t => {
  const called: string[] = []
  const clients = {
    router(address: string) {
      called.push(address)
      return { close() {}, borrow: () => Object.assign(new EventEmitter(), { write() {}, end() {}, cancel() {} }) }
    },
  }
  const { router } = await startTestRouter(t, {
    createSlotExchange: find => new SlotExchange({ routerId: 'r', clients: clients as never, find, log: silentLogger }),
  })
  const { table } = router
  const peers = Array.from({ length: 20 }, (_, index) => ({ routerId: `r${index}`, address: `peer-${index}` }))
  table.applyAssignment({ isFull: false, upserts: [], removals: [], peers: { isFull: true, peers, dead: [] } })
  assign(table, 'a', 0)
  t.equal(table.getActive('a'), undefined)
  countRequest(table.get('a')!, performance.now(), 5)
  await nextTurn()
  t.strictSame(called, [])
  countRequest(table.open(VIEWS.get('b')!.definition), performance.now(), 5)
  await nextTurn()
  t.ok(called.length > 0, 'an unknown service asks its home routers')
})
