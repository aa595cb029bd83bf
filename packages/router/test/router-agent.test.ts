import { type ClientDuplexStream, credentials } from '@grpc/grpc-js'
import { silentLogger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { onlyControl } from '@waiter/protocol'
import { createTestLogger, eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { service } from '../../leader/test/support/leader-world.ts'
import {
  type AttachRequest,
  type AttachResponse,
  CoordinatorServiceClient,
} from '../../protocol/src/generated/waiter/v1/coordinator.ts'
import {
  auth,
  clients,
  FakeHost,
  portOf,
  type RunningLeader,
  startLeader,
} from '../../protocol/test/support/rpc-world.ts'
import { RouterAgent } from '../src/agent/router-agent.ts'

const hello = service('hello')

function attach(
  t: Test,
  address: string,
  host: FakeHost,
  routerId = 'router-1',
  log = silentLogger,
  clock = systemClock,
): RouterAgent {
  const agent = new RouterAgent({
    locator: onlyControl(address),
    clients,
    routerId,
    nodeId: routerId,
    worker: 1,
    httpUrl: 'http://r',
    host,
    log,
    clock,
  })
  t.teardown(() => agent.close())
  return agent
}

async function lead(t: Test, options: Parameters<typeof startLeader>[0]): Promise<RunningLeader> {
  const running = await startLeader(options)
  t.teardown(() => running.stop())
  return running
}

const row = (outstanding: number, total: number) => ({
  serviceId: hello.id,
  outstanding,
  waiting: outstanding,
  total,
  lastRequestMs: 1_700_000_000_000,
  instances: [],
  finished: 0,
  failed: 0,
  latencyCounts: [],
})

t.test('a start request starts a service, and its slots, summary and definition arrive intact', async t => {
  const { scheduler, server, leader } = await lead(t, { term: 3 })
  const host = new FakeHost()
  const agent = attach(t, server.address, host)
  const first = await host.changes.waitFor(() => true)
  t.strictSame(first, {
    isFull: true,
    upserts: [],
    removals: [],
    peers: { isFull: true, peers: [], dead: [], awaited: [] },
  })
  t.strictSame(agent.leader, { isConnected: true, leaderId: 'leader-3', term: 3 })

  host.rows = [row(2, 5)]
  agent.needService(hello, [{ token: 'hello', version: 'E-1' }])
  agent.noteLoadChange()
  const change = await host.changes.waitFor(({ upserts }) => (upserts[0]?.leases.length ?? 0) > 0)
  t.match(change, {
    isFull: false,
    upserts: [
      {
        definition: hello,
        leases: [{ instanceId: `${hello.id}.1`, host: '127.0.0.1', port: 10_000, slots: 1, logDirectory: null }],
        summary: { status: 'Running', sourceTokens: [[{ token: 'hello', version: 'E-1' }]], problem: null },
      },
    ],
  })
  t.equal(scheduler.count('create'), 1)
  await eventually(() => leader.view().services[0]?.summary.total === 5 || undefined, 'the report')

  const view = await agent.viewServices()
  t.match(view, {
    term: 3,
    leaderId: 'leader-3',
    routers: [{ routerId: 'router-1', httpUrl: 'http://r' }],
    services: [
      { definition: hello, summary: { outstanding: 2 }, instances: [{ state: 'healthy', healthyAtMs: Number }] },
    ],
  })
  t.strictSame((await agent.viewServices('no-such-service')).services, [])
  t.match(await agent.listLogs(hello.id, `${hello.id}.1`, ''), [{ name: 'stdout' }])
  await t.rejects(agent.listLogs(hello.id, 'nobody', ''), { code: 'WTR_NO_SUCH_INSTANCE', retryable: false })

  host.rows = [row(0, 5)]
  agent.noteLoadChange()
  t.strictSame(await agent.deleteService(hello.id), { isDeleted: true })
  t.strictSame(await agent.deleteService(hello.id), { isDeleted: false })
  await host.changes.waitFor(({ removals }) => removals.includes(hello.id))
})

t.test('batches many changes into few reports', async t => {
  const { server } = await lead(t, { term: 1 })
  const host = new FakeHost()
  const agent = attach(t, server.address, host)
  await host.changes.waitFor(() => true)
  const before = host.collectedAll.items.length
  for (let count = 0; count < 1_000; count++) agent.noteLoadChange()
  await host.collectedAll.waitForCount(before + 1)
  for (let count = 0; count < 1_000; count++) agent.noteLoadChange()
  await host.collectedAll.waitForCount(before + 2)
  t.equal(host.collectedAll.items.length, before + 2)
})

t.test('measures a long turn in which a start request has taken the place of the next report', async t => {
  const { server } = await lead(t, { term: 1 })
  const host = new FakeHost()
  const lags: number[] = []
  host.collectLoads = (_all, lagMs = 0) => {
    lags.push(lagMs)
    return []
  }
  let nowMs = 1_000
  const timers = new Set<() => void>()
  const schedule = (delayMs: number, task: () => void) => {
    if (delayMs <= 50) timers.add(task)
    return () => void timers.delete(task)
  }
  const agent = attach(t, server.address, host, 'r', silentLogger, { ...systemClock, nowMs: () => nowMs, schedule })
  const needAndReport = () => {
    const count = lags.length
    agent.needService(hello, [])
    return eventually(() => lags.length > count || undefined, 'the report')
  }
  await host.changes.waitFor(() => true)
  agent.noteLoadChange()
  nowMs += 150
  await needAndReport()
  for (const task of timers) task()
  await needAndReport()
  t.equal(lags.at(-1), 20, 'a quarter of 100 ms, less the tolerance')
})

t.test('resends start requests and then all loads when the leader returns', async t => {
  const first = await startLeader({ term: 1 })
  const host = new FakeHost()
  const agent = attach(t, first.server.address, host)
  await host.changes.waitForCount(1)
  const port = portOf(first.server)
  await first.stop()
  await eventually(() => !agent.leader.isConnected || undefined, 'the agent to notice')
  t.equal(agent.leader.leaderId, 'leader-1', 'who led is still known')
  await t.rejects(agent.viewServices(), { code: 'WTR_CONTROL_UNREACHABLE', status: 503 })
  agent.needService(hello, [])
  host.needs = [{ definition: hello, sourceTokens: [] }]
  host.rows = [row(4, 9)]
  const second = await lead(t, { term: 2, port })
  const change = await host.changes.waitFor(({ upserts }) => (upserts[0]?.leases.length ?? 0) > 0)
  t.equal(change.upserts[0]?.definition.id, hello.id)
  t.strictSame(agent.leader, { isConnected: true, leaderId: 'leader-2', term: 2 })
  t.equal(host.collectedAll.items.filter(all => all).length, 2, 'a full report for each leader')
  t.equal(second.leader.view().services[0]?.summary.outstanding, 4, 'the load of a service that was only needed')
  t.equal(second.scheduler.count('create'), 1)
})

t.test('a leader of an older term is refused', async t => {
  const log = createTestLogger()
  const newer = await startLeader({ term: 7 })
  const host = new FakeHost()
  const agent = attach(t, newer.server.address, host, 'router-1', log)
  await host.changes.waitForCount(1)
  const port = portOf(newer.server)
  await newer.stop()
  const older = await startLeader({ term: 6, port })
  older.leader.need(hello, [])
  await log.records.waitFor(({ message }) => message === 'refused a leader of an older term')
  t.equal(host.changes.items.length, 1, 'nothing of it was applied')
  t.equal(agent.leader.isConnected, false)
  await older.stop()
  await lead(t, { term: 8, port })
  await host.changes.waitForCount(2)
  t.equal(agent.leader.term, 8)
})

t.test('a router that attaches again replaces its earlier stream', async t => {
  const { server, leader } = await lead(t, { term: 1 })
  const hosts = [new FakeHost(), new FakeHost()]
  attach(t, server.address, hosts[0] as FakeHost)
  await hosts[0]?.changes.waitForCount(1)
  const second = attach(t, server.address, hosts[1] as FakeHost, 'router-1')
  await hosts[1]?.changes.waitForCount(1)
  t.equal(leader.view().routers.length, 1)
  second.close()
})

/** A router that does not keep to the protocol. */
function openStream(t: Test, address: string): ClientDuplexStream<AttachRequest, AttachResponse> {
  const client = new CoordinatorServiceClient(address, credentials.createInsecure(), {
    interceptors: [auth.clientInterceptor],
  })
  t.teardown(() => client.close())
  const stream = client.attach()
  stream.on('error', () => undefined)
  return stream
}

t.test('a malformed message closes the stream of its router, and the leader keeps running', async t => {
  const log = createTestLogger()
  const { server, leader } = await lead(t, { term: 1, log })
  const silent = openStream(t, server.address)
  silent.on('data', () => undefined)
  const silentEnded = new Promise(resolve => silent.once('end', resolve))
  silent.write({ message: { $case: 'report', value: { services: [] } } })
  await silentEnded

  const stream = openStream(t, server.address)
  stream.on('data', () => undefined)
  const ended = new Promise(resolve => stream.once('end', resolve))
  stream.write({
    message: {
      $case: 'hello',
      value: {
        obeysPermits: true,
        routerId: 'x',
        nodeId: 'x',
        worker: 1,
        httpUrl: '',
        beliefs: [],
        peerAddress: '',
        gossipAddress: '',
        hostId: '',
        startId: '',
        relatedRouterIds: [],
      },
    },
  })
  stream.write({ message: { $case: 'needed', value: { serviceId: 'x', definitionJson: '{', sourceTokensJson: '[]' } } })
  await ended
  await log.records.waitFor(({ message }) => message.startsWith('could not handle a message from a router'))

  const host = new FakeHost()
  attach(t, server.address, host, 'router-2')
  await host.changes.waitForCount(1)
  t.strictSame(
    leader.view().routers.map(({ routerId }) => routerId),
    ['router-2'],
  )
})

t.test('the leader handles every start request of a burst', async t => {
  const { scheduler, server } = await lead(t, { term: 1 })
  const host = new FakeHost()
  const agent = attach(t, server.address, host)
  await host.changes.waitFor(() => true)
  for (let at = 0; at < 100; at++) agent.needService(service(`burst-${at}`), [])
  t.ok(await eventually(() => scheduler.count('create') === 100 || undefined, 'all services'))
})

t.test(
  'a probe returns results for logs without new lines, and null for those that have lines, fail or hang',
  async t => {
    const { scheduler, server } = await lead(t, { term: 1 })
    const chunk = { position: 7, timeMs: 1, instanceId: 'i', text: 'hello' }
    const page = chunks => [{ source: 'host', chunks, end: 7 }]
    const logs = {
      quiet: () => page([]),
      busy: () => page([chunk]),
      broken: () => Promise.reject(new Error('broken')),
      slow: () => new Promise(() => undefined),
    }
    scheduler.readOutput = async ({ instance }) => await logs[instance]()
    const queries = Object.keys(logs).map(instance => ({ instance, after: {}, linesMax: 9, charsMax: 99 }))
    t.strictSame(await attach(t, server.address, new FakeHost()).probeOutput(queries), [
      { chunks: [], positions: [['host', 7]], isCut: false, warnings: [] },
      null,
      null,
      null,
    ])
  },
)

t.test('a router that leaves gives up its slots at once, and does not attach again', async t => {
  const log = createTestLogger()
  const { scheduler, server, leader } = await lead(t, { term: 1, log })
  const [leaving, staying] = [new FakeHost(), new FakeHost()]
  const agent = attach(t, server.address, leaving)
  await leaving.changes.waitFor(() => true)
  agent.needService(hello, [])
  await eventually(() => scheduler.count('create') === 1 || undefined, 'the service')
  attach(t, server.address, staying, 'router-2')
  await staying.changes.waitFor(() => true)
  await agent.leave()
  const deaths = log.records.items.filter(({ fields }) => fields['event'] === 'router-dead')
  t.strictSame(
    deaths.map(({ fields }) => fields['routerId']),
    ['router-1'],
  )
  t.strictSame(
    leader.view().routers.map(({ routerId }) => routerId),
    ['router-2'],
  )
})
