/** The platform is full, and no capacity is configured. */
import t, { type Test } from 'tap'
import { causeOf } from '../support/causes.ts'
import { service } from '../support/leader-world.ts'
import { begin, type World } from '../support/scaling-world.ts'

const noRoom = { place: 'nodes', resources: ['cpus'] } as const

async function beginWithCpus(t: Test, cpusMax: number): Promise<World> {
  const w = await begin(t)
  w.scheduler.machine.program.refuses = ({ effective }) => {
    let cpus = effective.cpus
    for (const { definition, running } of w.scheduler.services.values())
      cpus += definition.effective.cpus * running.size
    return cpus > cpusMax ? noRoom : undefined
  }
  return w
}

function refuseAlways({ scheduler: { machine } }: World, id: string): void {
  const { refuses } = machine.program
  machine.program.refuses = definition => (definition.id === id ? noRoom : refuses!(definition))
}

for (const policy of ['adaptive', 'kpa', 'waiter'] as const)
  t.test(`with ${policy}, a flood gives room to another service, and gets it back`, async t => {
    const w = await beginWithCpus(t, 6)
    const flood = service('flood', { cpus: 1, 'scaling-policy': policy })
    const other = service('other', { cpus: 2, 'max-instances': 1 })
    await w.send(200, flood)
    await w.pass(10_000)
    t.equal(w.count(flood), 6)
    t.ok(w.scheduler.services.get(flood.id)!.requested > 6, 'a platform that adds nodes sees the demand')
    await w.send(1, other)
    await w.pass(2_000)
    t.strictSame([w.count(flood), w.count(other)], [6, 0], 'running requests finish first')
    t.match(w.front.startTroubles.get(flood.id), /^The platform has run out of CPUs.* gets 4 of \d+ instances/)
    t.equal(causeOf(w, flood.id), 'platform-full')
    t.match(w.front.startTroubles.get(other.id), /^The platform is full. Other services make room/)
    await w.answer(flood)
    await w.pass(2_000)
    t.strictSame([w.count(flood), w.count(other), w.scheduler.count('kill')], [4, 1, 2])
    t.ok(w.scheduler.services.get(flood.id)!.requested > 4)
    await w.answer(other)
    await w.pass(15_000)
    t.strictSame([w.count(flood), w.count(other)], [6, 0])
  })

t.test('requests wait while capacity is freed, and get the platform error if that does not help', async t => {
  const w = await beginWithCpus(t, 2)
  const [flood, other] = [service('flood', { cpus: 1 }), service('other', { cpus: 1 })]
  const { machine } = w.scheduler
  refuseAlways(w, other.id)
  await w.send(200, flood)
  await w.pass(5_000)
  await w.send(1, other)
  await w.pass(1_000)
  await w.answer(flood)
  await w.pass(1_000)
  const startError = { code: 'unschedulable', message: 'Insufficient cpu', advice: 'Check cpus.' }
  machine.publish({ kind: 'service', definition: other, requested: 1, noRoom, startError })
  await w.pass(5_000)
  t.strictSame([w.count(flood), w.view(other.id)?.summary.problem], [1, null])
  await w.pass(25_000)
  t.equal(w.count(flood), 2)
  t.match(w.view(other.id)?.summary.problem, { key: 'unschedulable' })
})

t.test('placed instances that are not running yet count towards the share', async t => {
  const w = await beginWithCpus(t, 4)
  const [flood, slow] = [service('flood', { cpus: 1 }), service('slow', { cpus: 1 })]
  const { machine } = w.scheduler
  refuseAlways(w, slow.id)
  const publish = machine.publish.bind(machine)
  machine.publish = event =>
    publish(event.kind === 'service' && event.definition.id === slow.id ? { ...event, placed: 4 } : event)
  await w.send(200, flood)
  await w.pass(5_000)
  await w.send(200, slow)
  await w.pass(5_000)
  await w.answer(flood)
  await w.pass(1_000)
  t.strictSame([w.count(flood), w.scheduler.count('lower')], [4, 0])
})

t.test('services in different places do not compete', async t => {
  const w = await begin(t)
  const [flood, other] = [service('flood'), service('other')]
  w.scheduler.machine.program.refuses = ({ id }) =>
    id === other.id || w.count(flood) === 4 ? { place: id, resources: ['instances'] } : undefined
  await w.send(200, flood)
  await w.pass(5_000)
  await w.send(1, other)
  await w.pass(2_000)
  await w.answer(flood)
  await w.pass(2_000)
  t.strictSame([w.count(flood), w.scheduler.count('kill')], [4, 0])
})

t.test('an idle service gives way to a waiting request, and stays stopped until its next request', async t => {
  const w = await beginWithCpus(t, 1)
  const models = [service('one', { cpus: 1, wear: 1_000 }), service('two', { cpus: 1, wear: 1_000 })]
  for (const model of [...models, ...models]) {
    await w.send(1, model)
    await w.pass(1_000)
    t.equal(w.front.waiting, 0)
    await w.answer(model)
    await w.pass(1_000)
    const requested = models.map(({ id }) => w.scheduler.services.get(id)?.requested ?? 0)
    t.strictSame(requested, model === models[0] ? [1, 0] : [0, 1])
  }
})

for (const changes of [{ 'min-instances': 1 }, { 'node-selector': { gpu: 'large' } }])
  t.test(`an idle service with ${Object.keys(changes)} keeps its instance`, async t => {
    const w = await beginWithCpus(t, 1)
    const idle = service('idle', { cpus: 1, wear: 1_000, ...changes })
    await w.serve(idle)
    await w.send(1, service('other', { cpus: 1 }))
    await w.pass(15_000)
    t.equal(w.count(idle), 1)
  })
