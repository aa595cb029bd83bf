import { mock } from 'node:test'
import t from 'tap'
import { finishStart } from '../src/launcher/finish-start.ts'

t.test('a stop waits for the start, but not for one that never ends', async t => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.reset())
  t.equal(await finishStart(Promise.resolve('cluster')), 'cluster')
  const stuck = finishStart(new Promise(() => undefined))
  mock.timers.tick(30_000)
  await t.rejects(stuck, /stopped before it was ready/)
})
