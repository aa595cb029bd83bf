import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { silentLogger } from '@waiter/base'
import { WarpClock } from '@waiter/testkit/clock'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { schedulerClock } from '../../src/clock.ts'
import { describeExit } from '../../src/platform/instance-records.ts'
import { Inventory } from '../../src/platform/inventory.ts'
import { Reachability } from '../../src/platform/reachability.ts'
import { computeRetryDelayMs } from '../../src/platform/retry-delay.ts'

const definition = createExampleDefinition('s', 'true')
const FACTS = {
  serviceId: 's',
  instanceId: 's.1',
  host: '127.0.0.1',
  port: 0,
  extraPorts: [],
  startedAtMs: 1,
  extra: {},
}

function open(t: Test) {
  const end = new AbortController()
  t.teardown(() => end.abort())
  const clock = new WarpClock()
  const inventory = new Inventory({ clock, signal: end.signal, passwordFor: () => 'password' })
  inventory.setService({ definition, requested: 1 })
  return { inventory, clock, end, view: new SchedulerView(inventory) }
}

t.test('watchers get nothing before the listing is complete, and then each change once', async t => {
  const { inventory, view } = open(t)
  inventory.setService({ definition, requested: 2 })
  inventory.endListing()
  inventory.setService({ definition: structuredClone(definition), requested: 2 })
  inventory.addEnded(FACTS, describeExit({ exitCode: 3 }, false))
  inventory.addEnded(FACTS, describeExit({ exitCode: 4 }, false))
  inventory.removeService('s')
  await view.until('three events', () => view.history.length >= 3)
  t.match(view.history, [
    { kind: 'listing', services: [{ requested: 2 }] },
    { instance: { state: 'failed', message: 'Exited with code 3' } },
    { kind: 'service-removed' },
  ])
})

t.test('an instance that keeps failing its health checks is handed back to the driver', async t => {
  const { inventory, view, clock } = open(t)
  let status = 200
  const server = createServer((_, response) => response.writeHead(status).end()).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  inventory.endListing()
  const calls: string[] = []
  const hooks = { onHealthy: () => calls.push('healthy'), onGivenUp: () => calls.push('given up') }
  inventory.addRunning({ ...FACTS, port: (server.address() as AddressInfo).port }, hooks)
  await view.untilHealthy('s', 1)
  status = 503
  clock.fastForward(t, 60_000)
  t.match(await view.untilEnded('s', 's.1'), {
    state: 'failed',
    message: 'Failed 5 health checks in a row',
    endCause: { kind: 'health-checks' },
  })
  t.strictSame(calls, ['healthy', 'given up'])
  t.equal(inventory.findRunning(FACTS), undefined)
})

t.test('the signal ends waits and watches, even before the first listing', async t => {
  const { inventory, view, end } = open(t)
  const wait = inventory.until(() => false, 600_000)
  end.abort()
  t.equal(await wait, false)
  await view.until('the end of the watch', () => view.isEnded)
  t.equal(view.listings, 0)
})

t.test('failures become an outage after a second, and one success ends it', async t => {
  let nowMs = 5_000
  const clock = { ...schedulerClock, nowMs: () => nowMs, wallMs: () => nowMs }
  const reachability = new Reachability({ platform: 'test', clock, log: silentLogger })
  reachability.failed('reset')
  t.equal(reachability.outage, null)
  nowMs += 1_000
  reachability.failed('refused')
  t.strictSame(reachability.outage, { sinceMs: 5_000, reason: 'refused' })
  reachability.succeeded()
  t.equal(reachability.outage, null)
})

t.test('retries slow down, up to five seconds', async t => {
  t.strictSame(
    [1, 2, 2_000].map(failures => computeRetryDelayMs(failures, 1)),
    [200, 400, 5_000],
  )
})
