import t from 'tap'
import { RouterUplink } from '../src/agent/router-uplink.ts'

function world() {
  const written = []
  const callbacks = []
  const host = {
    total: 0,
    collectReferences: () => [],
    collectLoads: () => [{ serviceId: 'a', total: host.total, instances: [], latencyCounts: [] }],
    collectUse: ids => ids.map(serviceId => ({ serviceId, instances: [] })),
    collectReducedUse: () => [{ serviceId: 'reduced', instances: [] }],
  }
  const write = ({ message }, onSent) => {
    written.push(message)
    callbacks.push(onSent)
  }
  const drain = () => {
    while (callbacks.length > 0) callbacks.shift()?.()
  }
  return { host, written, drain, uplink: new RouterUplink({ write }, host, { term: 1 }) }
}

const needsIn = written => written.flatMap(({ $case, value }) => ($case === 'needed' ? value : (value.needs ?? [])))
const NEEDS = Array.from({ length: 401 }, (_, at) => ({ serviceId: `s${at}` }))

t.test('a slow stream gets the newest report, not a backlog', async t => {
  const { host, written, drain, uplink } = world()
  while (host.total < 100) {
    host.total += 1
    uplink.report()
  }
  drain()
  t.strictSame(
    written.map(({ value }) => value.services[0].total),
    [1, 100],
  )
})

t.test('one acknowledgement covers all that happened while the previous one waited', async t => {
  const { written, drain, uplink } = world()
  uplink.acknowledge(1, ['a'])
  uplink.acknowledge(2, ['b', 'c'])
  uplink.acknowledgeReducedUse()
  uplink.acknowledge(3, ['b'])
  drain()
  t.strictSame(
    written.map(({ value }) => `${value.version}: ${value.services.map(row => row.serviceId)}`),
    ['1: a', '3: b,c,reduced'],
  )
})

t.test('a repeated load is marked as complete, also if it is empty or has to wait for an earlier report', async t => {
  const { host, written, drain, uplink } = world()
  host.markLoaded = () => {
    host.collectLoads = () => []
  }
  uplink.report()
  uplink.repeatLoads()
  drain()
  uplink.report()
  t.strictSame(
    written.map(({ value }) => [value.services.length, value.isComplete]),
    [
      [1, false],
      [0, true],
    ],
  )
})

t.test('a closed uplink leaves unreported changes for the next stream', async t => {
  const { host, written, drain, uplink } = world()
  for (const version of [1, 2]) {
    uplink.report()
    uplink.acknowledge(version, ['a'])
  }
  uplink.close()
  host.collectLoads = () => t.fail('collected')
  drain()
  t.equal(written.length, 2)
})

t.test('sends a burst of start requests in growing batches, and loses none', async t => {
  const { written, drain, uplink } = world()
  for (const need of NEEDS) uplink.need(need)
  drain()
  t.strictSame(needsIn(written), NEEDS)
  t.equal(written[0].$case, 'needed')
  t.ok(written.length < NEEDS.length / 8)
})

t.test('sends start requests before a later report', async t => {
  const { written, uplink } = world()
  for (const need of NEEDS) uplink.need(need)
  uplink.report()
  t.strictSame([needsIn(written), written.at(-1).$case], [NEEDS, 'report'])
})
