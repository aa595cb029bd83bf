import type { TaskRequest } from '@waiter/services'
import { MemoryTasks } from '@waiter/testkit/memory-scheduler'
import t, { type Test } from 'tap'
import { causeOf } from '../support/causes.ts'
import { LeaderWorld, service } from '../support/leader-world.ts'
import { beginWithToken } from '../support/token-world.ts'

const QUOTA = {
  capacity: { capacity: { cpus: 100, memMb: 1e6 }, quotas: new Map([['*', { cpus: 2, memMb: 1e6, weight: 1 }]]) },
}
const APP = service('app', { cpus: 1, 'min-instances': 1 })
const OTHER = service('other', { cpus: 1, 'min-instances': 1 })

async function open(t: Test) {
  const world = new LeaderWorld()
  const tasks = new MemoryTasks('host-a', world.clock)
  Object.assign(world.scheduler, { tasks })
  await world.start(QUOTA)
  t.teardown(() => world.stop())
  const start = async (id: string, client: object = { client: { user: 'ann' } }) => {
    const order = { definition: APP, command: 'work', timeMsMax: 3_600_000, ...client }
    const request: TaskRequest = { task: { id, place: 'host-a' }, order, token: 'app', isExclusive: false }
    const [waiting] = await Promise.all([world.leader.tasks.start(request), world.pass(100)])
    return waiting
  }
  const need = async (definition: typeof APP) => {
    world.leader.need(definition, [])
    await world.pass(1_000)
  }
  return { world, tasks, start, need }
}

t.test('a task waits for room in its quota, and keeps that room from services, also under a new leader', async t => {
  const { world, tasks, start, need } = await open(t)
  await need(APP)
  t.equal(await start('first'), undefined)
  t.match(await start('second'), /quota of .* is used up/)
  await world.stop()
  await world.start(QUOTA)
  await world.pass(6_000)
  t.match(await start('second'), /quota of .* is used up/)
  await need(OTHER)
  t.equal(world.scheduler.running(APP.id).length + world.scheduler.running(OTHER.id).length, 1)
  t.equal(causeOf(world, world.scheduler.running(APP.id).length === 0 ? APP.id : OTHER.id), 'quota')
  tasks.exit('first', 0)
  await world.pass(3_000)
  t.equal(world.scheduler.running(APP.id).length + world.scheduler.running(OTHER.id).length, 2)
  t.strictSame([[...tasks.all.keys()], await world.store.get('tasks/first')], [['first'], undefined])
})

t.test('one release step of a user may run above the quota', async t => {
  const { start, need } = await open(t)
  await need(APP)
  await need(OTHER)
  t.equal(await start('first', {}), undefined)
  t.match(await start('second', {}), /quota/)
})

t.test('a task starts only when it is stored', async t => {
  const { world, tasks, start } = await open(t)
  const stored = Promise.withResolvers<void>()
  world.beforeWrite = key => key.startsWith('tasks/') && stored.promise
  const started = start('first')
  await world.quiesce()
  t.equal(tasks.all.size, 0)
  stored.resolve()
  t.equal(await started, undefined)
  t.equal(tasks.all.size, 1)
})

t.test('a task is stopped when its user loses the right to run it, or its token is deleted', async t => {
  const w = await beginWithToken(t)
  const { tasks } = w.scheduler
  await w.write('1', { editor: 'eve' })
  const { definition } = w.resolve()
  const place = await tasks.place(definition)
  for (const user of ['alice', 'eve', undefined]) {
    const order = { definition, command: 'work', timeMsMax: 3_600_000, ...(user && { client: { user } }) }
    const request = { task: { id: user ?? 'step', place }, order, token: 'shop', isExclusive: false }
    await Promise.all([w.leader.tasks.start(request), w.pass(100)])
  }
  const runningAfter = async (changes: object) => {
    await w.write('2', changes)
    await w.pass(11_000)
    return [...tasks.all].flatMap(([id, { state }]) => (state.kind === 'running' ? [id] : []))
  }
  await w.changeLeader()
  t.strictSame(await runningAfter({ editor: 'eve' }), ['alice', 'eve', 'step'])
  t.strictSame(await runningAfter({}), ['alice', 'step'])
  t.strictSame(await runningAfter({ deleted: true }), ['step'])
})
