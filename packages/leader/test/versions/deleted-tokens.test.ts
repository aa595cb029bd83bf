import type { SilentHost } from '@waiter/schedulers'
import t, { type Test } from 'tap'
import { service } from '../support/leader-world.ts'
import { cpus } from '../support/scaling-world.ts'
import { beginWithToken } from '../support/token-world.ts'

const SECOND = 1_000

/** Runs a service with one instance, which is busy with a request. */
async function begin(t: Test) {
  const w = await beginWithToken(t)
  await w.write('1')
  const { definition, reference } = w.resolve()
  w.front.sourceTokens = [...reference]
  await w.send(1, definition)
  await w.pass(5 * SECOND, SECOND)
  return { w, definition }
}

t.test('a service of a deleted token finishes its requests without further instances', async t => {
  const { w, definition } = await begin(t)
  await w.write('1', { deleted: true })
  await w.send(10, definition)
  await w.pass(10 * SECOND, SECOND)
  t.equal(w.count(definition), 1)
  await w.write('1')
  await w.pass(10 * SECOND, SECOND)
  t.ok(w.count(definition) > 1, 'it scales again when the token is created again')
})

t.test('a service of a deleted token works off its queue before it makes room in a full cluster', async t => {
  const w = await beginWithToken(t, { capacity: { capacity: cpus(1), quotas: new Map() } })
  await w.write('1', { cpus: 1 })
  const { definition, reference } = w.resolve()
  w.front.sourceTokens = [...reference]
  await w.send(3, definition)
  await w.pass(5 * SECOND, SECOND)
  await w.write('1', { cpus: 1, deleted: true })
  const other = service('other', { cpus: 1 })
  w.front.sourceTokens = []
  await w.send(1, other)
  for (let left = 3; left > 0; left--) {
    await w.pass(20 * SECOND, SECOND)
    t.strictSame([w.count(definition), w.count(other)], [1, 0], `${left} requests are left`)
    t.equal(w.view(definition.id)?.summary.startTrouble, null)
    await w.answer(definition)
  }
  await w.pass(5 * SECOND, SECOND)
  t.strictSame([w.count(definition), w.count(other)], [0, 1])
})

t.test('a failing service of a deleted token is deleted at once, also by a new leader', async t => {
  const { w, definition } = await begin(t)
  await w.answer(definition)
  const { machine } = w.scheduler
  machine.program = { startsAs: () => 'starting' }
  for (const instance of machine.running(definition.id)) machine.fail(instance)
  await w.stop()
  await w.write('1', { deleted: true })
  await w.start()
  await w.pass(SECOND, 100)
  t.strictSame([...machine.services.keys()], [])
})

/** Deletes the token and its service while a host is unreachable. */
async function deleteWhileHostIsSilent(t: Test) {
  const { w, definition } = await begin(t)
  const silent: SilentHost[] = [{ hostId: 'far', contact: 'lost', instances: 'unknown' }]
  Object.assign(w.scheduler, { findSilentHosts: () => silent })
  await w.answer(definition)
  await w.write('1', { deleted: true })
  await w.pass(60 * SECOND, SECOND)
  t.strictSame([...w.scheduler.services.keys()], [])
  const isStored = async () => (await w.store.get(`services/${definition.id}`)) !== undefined
  return { w, definition, silent, isStored }
}

t.test('a new leader deletes a service of a deleted token on a host that missed the deletion', async t => {
  const { w, definition, silent, isStored } = await deleteWhileHostIsSilent(t)
  await w.stop()
  silent.length = 0
  w.scheduler.isHealthyAtOnce = false
  w.scheduler.add(definition, 1)
  await w.start()
  await w.pass(SECOND, 100)
  t.strictSame([...w.scheduler.services.keys()], [])
  t.equal(await isStored(), false)
})

for (const leader of ['the same', 'a new'])
  t.test(`${leader} leader removes the record of a deleted service when the host returns without it`, async t => {
    const { w, silent, isStored } = await deleteWhileHostIsSilent(t)
    if (leader === 'a new') {
      await w.stop()
      await w.start()
    }
    await w.pass(10 * SECOND, SECOND)
    t.equal(await isStored(), true)
    silent.length = 0
    await w.pass(10 * SECOND, SECOND)
    t.equal(await isStored(), false)
  })

t.test('a service stops with its last request if its token was deleted together with the history', async t => {
  const { w, definition } = await begin(t)
  await w.store.compareAndSet('tokens/shop', (await w.store.get('tokens/shop'))!.version, undefined)
  await w.pass(5 * SECOND, SECOND)
  t.equal(w.count(definition), 1)
  await w.answer(definition)
  await w.pass(5 * SECOND, SECOND)
  t.strictSame([...w.scheduler.services.keys()], [])
})
