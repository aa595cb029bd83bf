/** Instances are replaced in a full cluster, and count until they have ended. */
import type { ServiceDefinition } from '@waiter/services'
import t, { type Test } from 'tap'
import { service } from '../support/leader-world.ts'
import { begin, cpus, type World } from '../support/scaling-world.ts'
import { idsOf, Jobs } from '../support/stay-world.ts'

const kept = (name: string, count: number) => service(name, { cpus: 1, 'min-instances': count })

/** Fills a cluster with the idle instances of a service. */
async function beginFull(t: Test, room: number, definition: ServiceDefinition): Promise<World> {
  const w = await begin(t, { capacity: { capacity: cpus(room), quotas: new Map() } })
  await w.serve(definition)
  await w.pass(60_000, 5_000)
  return w
}

function signal(
  w: World,
  { id: serviceId }: ServiceDefinition,
  instanceId: string,
  kind: 'expire' | 'soft-kill',
): void {
  w.leader.instances.signal({ serviceId, instanceId, kind, drainTimeoutMs: 0 })
}

/** Instances that are told to stop go on running until `letGo`. */
function stopSlowly({ scheduler }: World): void {
  scheduler.onStop = () => {
    scheduler.isHolding = true
    queueMicrotask(() => {
      scheduler.isHolding = false
    })
  }
}

t.test('an idle instance that fills the cluster is replaced without a request', async t => {
  const model = service('model', { cpus: 1, wear: 1_000 })
  const w = await beginFull(t, 1, model)
  const [old] = idsOf(w, model)
  signal(w, model, old!, 'expire')
  await w.pass(3_000)
  t.strictSame(
    idsOf(w, model).map(id => id === old),
    [false],
  )
})

t.test('a replacement exceeds the share by one instance, even while the old ones take time to stop', async t => {
  const pair = kept('pair', 2)
  const w = await beginFull(t, 2, pair)
  const old = idsOf(w, pair)
  stopSlowly(w)
  for (const id of old) signal(w, pair, id, 'expire')
  for (const _ of old) {
    await w.pass(10_000)
    t.strictSame([w.count(pair), w.scheduler.heldCalls], [3, 1])
    w.scheduler.letGo()
  }
  await w.pass(3_000)
  t.strictSame(
    idsOf(w, pair).map(id => old.includes(id)),
    [false, false],
  )
})

t.test('an instance that is stopping and a successor that waits for its restart both use room', async t => {
  const [first, second] = [kept('first', 1), kept('second', 1)]
  const w = await beginFull(t, 2, first)
  w.scheduler.startFailure = { exitCode: 1 }
  stopSlowly(w)
  signal(w, first, idsOf(w, first)[0]!, 'soft-kill')
  await w.pass(1_000)
  w.scheduler.startFailure = undefined
  await w.send(1, second)
  await w.pass(3_000)
  w.scheduler.retry(first.id)
  t.equal(w.count(first) + w.count(second), 2)
})

t.test('replacements do not pile up beside expired instances that finish their jobs', async t => {
  const w = await begin(t, { capacity: { capacity: cpus(4), quotas: new Map() } })
  const jobs = new Jobs(w)
  const workers = service('workers', { cpus: 1, 'min-instances': 3, 'busy-check': '/busy' })
  await w.serve(workers)
  await w.pass(20_000, 5_000)
  const old = idsOf(w, workers)
  for (const id of old) {
    jobs.running.add(id)
    signal(w, workers, id, 'expire')
  }
  await w.pass(20_000, 500)
  t.equal(w.count(workers), 4)
  jobs.running.clear()
  await w.pass(30_000, 500)
  t.strictSame(
    idsOf(w, workers).map(id => old.includes(id)),
    [false, false, false],
  )
})

t.test('a service whose share grows during a replacement waits until the other service has made room', async t => {
  const [growing, idle] = [kept('growing', 1), kept('idle', 1)]
  const w = await beginFull(t, 2, idle)
  await w.serve(growing)
  await w.pass(20_000, 5_000)
  stopSlowly(w)
  w.scheduler.isHealthyAtOnce = false
  signal(w, growing, idsOf(w, growing)[0]!, 'expire')
  await w.pass(2_000)
  await w.send(20, growing)
  await w.pass(10_000)
  t.strictSame([w.count(growing), w.count(idle), w.scheduler.heldCalls], [2, 1, 1])
  w.scheduler.letGo()
  await w.pass(2_000)
  t.strictSame([w.count(growing), w.count(idle)], [3, 0])
})
