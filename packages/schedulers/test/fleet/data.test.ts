import type { DataProblem, DataRecord } from '@waiter/services'
import { VirtualClock } from '@waiter/testkit/clock'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import type { DataRecordSource } from '../../src/fleet/data-placement.ts'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import { MemoryHost } from '../support/memory-host.ts'

const FENCE = { term: 3 }
const env = { WAITER_CONFIG_TOKEN: 'shop', WAITER_PRIVATE_OWNER: 'alice' }
const version = (id: string) => createExampleDefinition(id, 'true', { 'data-directory': true, env })

/** The record of the token `shop`, in memory. */
class Records implements DataRecordSource {
  readonly fence = FENCE
  record: DataRecord | undefined
  refusal: DataProblem | undefined
  #listener: (() => void) | undefined

  set(changes: Partial<DataRecord> | undefined): void {
    this.record =
      changes && ({ token: 'shop', owner: 'alice', state: 'created', ...this.record, ...changes } as DataRecord)
    this.#listener?.()
  }

  find(): DataRecord | undefined {
    return this.record
  }

  async claim(_: unknown, chooseHost: (planned: string | undefined) => string): Promise<DataProblem | undefined> {
    const isNew = this.record === undefined || this.record.state === 'planned'
    if (this.refusal === undefined && isNew) this.set({ state: 'planned', host: chooseHost(this.record?.host) })
    return this.refusal
  }

  onChange(listener: () => void): () => void {
    this.#listener = listener
    return () => undefined
  }
}

async function openFleet(t: Test, host?: string, hosts = [new MemoryHost('a'), new MemoryHost('b')]) {
  const [clock, records] = [new VirtualClock(), new Records()]
  if (host !== undefined) records.set({ host })
  const fleet = new FleetScheduler({ clock, dataRecords: records })
  fleet.setHosts(hosts)
  t.teardown(() => fleet.stop())
  await clock.settle()
  const look = async (id = 'v1') => {
    const stop = new AbortController()
    const { value } = await fleet.watch(stop.signal)[Symbol.asyncIterator]().next()
    stop.abort()
    return value.services.find(({ definition }) => definition.id === id)
  }
  const counts = (id = 'v1') => hosts.map(one => one.requested(id))
  return { clock, records, fleet, look, counts, a: hosts[0]!, b: hosts[1]! }
}

t.test('all instances of all versions go to the host that was chosen first', async t => {
  const { fleet, records, counts } = await openFleet(t)
  await fleet.create(version('v1'), 2, FENCE)
  records.set({ state: 'created' })
  await fleet.scale('v1', 3, FENCE)
  await fleet.create(version('v2'), 2, FENCE)
  t.strictSame([records.record?.host, counts(), counts('v2')], ['a', [3, 0], [2, 0]])
})

t.test('a directory that does not exist yet goes elsewhere if its host refuses the service', async t => {
  const { fleet, a, b, counts } = await openFleet(t)
  a.refusal = 'WTR_UNFIT_HOST'
  await fleet.create(version('v1'), 1, FENCE)
  t.strictSame(counts(), [0, 1])
  a.refusal = b.refusal = 'WTR_NO_ACCOUNT'
  await t.rejects(fleet.create(version('v2'), 1, FENCE), { code: 'WTR_NO_ACCOUNT' })
})

t.test('failed starts do not move a service away from its directory', async t => {
  const { clock, fleet, b, counts } = await openFleet(t, 'b')
  b.failsStarts = true
  await fleet.create(version('v1'), 1, FENCE)
  await clock.advance(5_000)
  t.strictSame(counts(), [0, 1])
})

t.test('a drain moves other instances, and does not wait for those with data', async t => {
  const { clock, fleet, look, counts } = await openFleet(t, 'b')
  await fleet.create(createExampleDefinition('plain', 'true'), 2, FENCE)
  await fleet.create(version('v1'), 1, FENCE)
  fleet.setDraining(new Set(['b']))
  await fleet.scale('v1', 2, FENCE)
  await clock.settle()
  t.strictSame(counts(), [0, 2])
  t.notOk((await look()).instances.some(({ hostDrains }) => hostDrains))
  t.equal(fleet.describeHosts()[1]?.isEvacuating, true)
  await fleet.delete('plain', FENCE)
  t.match(fleet.describeHosts()[1], { drains: true, isEvacuating: false, instances: 2 })
})

t.test('nothing starts while the host is lost, and its instance is not doubled when it returns', async t => {
  const { clock, fleet, b, look, counts } = await openFleet(t, 'b')
  await fleet.create(version('v1'), 1, FENCE)
  await b.cutOff()
  await clock.advance(3_000)
  t.match(
    await look(),
    { startTrouble: { cause: 'data-unavailable', message: /host b, which is unreachable/ }, startError: undefined },
    'requests wait',
  )
  await clock.advance(20_000)
  await fleet.scale('v1', 1, FENCE)
  await fleet.create(version('v2'), 1, FENCE)
  await clock.advance(20_000)
  t.match((await look('v2')).startError, { code: 'data-unavailable', advice: /waiter data assign shop/ })
  t.strictSame(
    [counts(), counts('v2')],
    [
      [0, 1],
      [0, 0],
    ],
  )
  b.restore()
  await clock.advance(5_000)
  t.strictSame(
    [counts(), counts('v2')],
    [
      [0, 1],
      [0, 1],
    ],
  )
  t.strictSame([(await look()).requested, (await look()).startError], [1, undefined])
})

t.test('a directory on a host that has left blocks the service until it is assigned to another', async t => {
  const { clock, fleet, records, look, counts } = await openFleet(t, 'gone')
  await fleet.create(version('v1'), 1, FENCE)
  t.match((await look()).startError.message, /not in this cluster/)
  records.set({ host: 'b' })
  await clock.advance(1_000)
  t.strictSame([counts(), (await look()).startError], [[0, 1], undefined])
})

t.test('a new leader stops a service on a host that returns with an outdated copy', async t => {
  const hosts = [new MemoryHost('a'), new MemoryHost('b')]
  await hosts[0]!.create(version('v1'), 1, FENCE)
  await hosts[0]!.cutOff()
  const { clock, fleet, a, counts } = await openFleet(t, 'b', hosts)
  a.restore()
  await clock.advance(2_000)
  t.notOk(a.has('v1'))
  await fleet.scale('v1', 1, FENCE)
  t.strictSame(counts(), [0, 1])
})

t.test('a removal stops the instances, and a refused claim is shown and retried', async t => {
  const { clock, fleet, records, look, counts } = await openFleet(t, 'b')
  await fleet.create(version('v1'), 1, FENCE)
  records.set({ state: 'removing' })
  await clock.settle()
  t.strictSame(counts(), [0, 0])
  records.set(undefined)
  records.refusal = { code: 'data-unavailable', message: 'Refused.', advice: 'Wait.' }
  await fleet.scale('v1', 1, FENCE)
  t.strictSame((await look()).startError, records.refusal)
  records.refusal = undefined
  await clock.advance(1_000)
  t.strictSame(counts(), [1, 0])
})
