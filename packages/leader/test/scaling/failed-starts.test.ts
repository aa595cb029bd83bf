import t, { type Test } from 'tap'
import { LeaderWorld, service } from '../support/leader-world.ts'

async function world(t: Test): Promise<LeaderWorld> {
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  return w
}

const hello = service('hello', { 'scale-up-factor': 0.9 })
const EXIT = { exitCode: 1, message: 'Exited with code 1' }

t.test('reports a deployment error immediately if the first start fails with a definite cause', async t => {
  const w = await world(t)
  w.scheduler.startFailure = { exitCode: 127, message: 'Exited with code 127', stderrTail: 'not found' }
  w.router('a').request(hello)
  await w.quiesce()
  t.match(w.view(hello.id)?.summary, {
    status: 'Failing',
    problem: {
      key: 'bad-startup-command',
      details: { cause: /did not find the command/, 'failed-instances': 1, stderr: ['not found'] },
    },
    startProgress: null,
  })
})

t.test('reports a possibly transient failure as progress, and a second one as an error', async t => {
  const w = await world(t)
  w.scheduler.startFailure = EXIT
  const router = w.router('a')
  router.request(hello)
  await w.quiesce()
  t.match(w.view(hello.id)?.summary, { problem: null, startProgress: /^A start has failed and is tried again\. / })
  w.scheduler.retry(hello.id)
  await w.quiesce()
  t.match(w.view(hello.id)?.summary, { problem: { key: 'bad-startup-command' }, startProgress: null })
})

t.test('reports the progress of a slow start after one second', async t => {
  const w = await world(t)
  w.scheduler.isHealthyAtOnce = false
  w.router('a').request(hello)
  await w.quiesce()
  t.equal(w.view(hello.id)?.summary.startProgress, null)
  await w.pass(1_000)
  t.match(w.view(hello.id)?.summary, { startProgress: 'Nothing listens on $PORT0 (10000) yet.' })
  w.scheduler.setState(`${hello.id}.1`, 'healthy')
  await w.quiesce()
  t.match(w.view(hello.id)?.summary, { status: 'Running', startProgress: null })
})

t.test('if one instance runs and all others fail, reports why and requests only one more', async t => {
  const w = await world(t)
  const router = w.router('a')
  router.request(hello)
  await w.quiesce()
  w.scheduler.startFailure = { ...EXIT, stderrTail: 'Error: listen EADDRINUSE: address in use\n    at listen' }
  for (let count = 0; count < 20; count++) router.request(hello)
  await w.pass(10_000)
  t.match(w.view(hello.id)?.summary, {
    status: 'Running',
    startTrouble: /a port was in use already \(EADDRINUSE\)/,
    startOutput: 'Error: listen EADDRINUSE: address in use',
  })
  t.match(router.startTroubles.get(hello.id), /EADDRINUSE/)
  t.equal(w.scheduler.services.get(hello.id)?.requested, 2)
  w.scheduler.retry(hello.id)
  await w.pass(5_000)
  t.equal(w.scheduler.services.get(hello.id)?.requested, 2)
  await t.test('requests no extra instance without demand', async t => {
    for (let count = 0; count < 21; count++) router.finish(hello.id, `${hello.id}.1`)
    await w.pass(5_000)
    t.equal(w.scheduler.services.get(hello.id)?.requested, 1)
    t.equal(w.scheduler.running(hello.id).length, 1)
    t.equal(w.scheduler.count('kill'), 0)
  })
  await t.test('starts all instances once the next one is healthy', async t => {
    for (let count = 0; count < 20; count++) router.request(hello)
    await w.pass(2_000)
    t.equal(w.scheduler.services.get(hello.id)?.requested, 2)
    w.scheduler.startFailure = undefined
    w.scheduler.retry(hello.id)
    await w.pass(10_000)
    t.ok(w.scheduler.running(hello.id).length > 10)
    t.equal(w.view(hello.id)?.summary.startTrouble, null)
  })
})
