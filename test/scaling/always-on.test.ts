import { eventually } from '@waiter/testkit'
import t from 'tap'
import { hello, pidsOf, start, startAgain } from '../support/lives.ts'
import { helloService, postToken } from '../support/services.ts'

t.test('always-on services start again after an orderly stop and after a power loss, without a request', async t => {
  let waiter = await start(t)
  const expectRunning = async (ids: readonly unknown[], when: string): Promise<void> => {
    const running = () => waiter.instanceProcesses().map(({ serviceId }) => serviceId)
    await eventually(() => ids.every(id => running().includes(String(id))) || undefined, `the services ${when}`)
    t.strictSame(running().sort(), ids.toSorted(), when)
  }
  await postToken(waiter, 'declared', helloService('declared', { 'always-on': true }))
  const declared = await eventually(() => waiter.instanceProcesses()[0]?.serviceId, 'the write to start the service')
  const ids: unknown[] = []
  for (const name of ['kept', 'killed']) {
    await postToken(waiter, name, helloService(name, { 'idle-timeout-mins': 0, 'min-instances': 1 }))
    ids.push((await hello(waiter, name)).headers['x-waiter-service-id'])
  }
  const [kept, killed] = ids
  t.equal((await waiter.request({ method: 'DELETE', path: `/apps/${killed}` })).status, 200)

  t.equal(await waiter.interrupt(), 0)
  t.strictSame(pidsOf(waiter), [])
  waiter = await startAgain(t, waiter)
  await expectRunning([declared, kept], 'after an orderly stop')

  await waiter.kill9()
  for (const pid of pidsOf(waiter)) process.kill(pid, 'SIGKILL')
  await eventually(() => pidsOf(waiter).length === 0 || undefined, 'the instances to end')
  waiter = await startAgain(t, waiter)
  await expectRunning([declared, kept], 'after a power loss')
})
