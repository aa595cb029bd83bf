import { eventually, request, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { describeService, helloService, postToken } from '../support/services.ts'

const waiter = await startWaiter({ config: { scaling: { capacity: { cpus: 1 } } } })
t.teardown(() => waiter.stop())

const ask = (token: string, path = '/') =>
  waiter.request({ path, headers: { 'x-waiter-token': token, 'x-waiter-debug': '1' } })

t.test('a new token scales to zero and back by default; one with an idle timeout keeps its instance', async t => {
  await postToken(waiter, 'tuned', helloService('tuned', { 'idle-timeout-mins': 30 }))
  // Cheap starts make the test short.
  await postToken(waiter, 'new', helloService('new', { price: 1, wear: 0 }))
  const tuned = await ask('tuned')
  const first = await ask('new')
  const path = `/apps/${first.headers['x-waiter-service-id']}`
  await eventually(async () => (await waiter.api(path)).instances['killed-instances'][0], 'the idle instance to stop', {
    timeoutMs: 90_000,
    everyMs: 500,
  })
  const again = await ask('new')
  t.equal(again.status, 200)
  t.not(again.headers['x-waiter-backend-id'], first.headers['x-waiter-backend-id'])
  t.equal((await ask('tuned')).headers['x-waiter-backend-id'], tuned.headers['x-waiter-backend-id'])
  t.notOk('scaling-policy' in (await waiter.api('/token?token=new')), 'the token is stored as it was written')

  for (const [token, policy, minimum] of [
    ['new', 'adaptive', 0],
    ['tuned', 'waiter', 1],
  ] as const) {
    const [app] = await waiter.api(`/apps?token=${token}&effective-parameters=true`)
    t.hasStrict(app['effective-parameters'], { 'scaling-policy': policy, 'min-instances': minimum }, token)
  }

  const demand = await waiter.api('/token-demand?token=new')
  t.match(demand, { 'interval-secs': 1, 'start-seconds': Number, intervals: [{ arrivals: Number }] })
  t.equal((await waiter.request({ path: '/token-demand?token=absent' })).status, 404)
})

t.test('a request for a service that is larger than the capacity fails with the reason', async t => {
  await postToken(waiter, 'huge', helloService('huge', { cpus: 2 }))
  t.match(await ask('huge'), { status: 503, text: /The service can never fit: cpus is 2/ })
})

t.test('a request that times out in a full cluster learns why', async t => {
  const cmd = `exec '${process.execPath}' '${import.meta.dirname}/../support/holding-backend.ts'`
  await postToken(waiter, 'busy', describeService(cmd, { cpus: 1, 'concurrency-level': 2 }))
  const { headers } = await ask('busy')
  const held = ask('busy', '/hold')
  await eventually(async () => (await ask('busy', '/holds')).text === 'true' || undefined, 'a long request')
  await postToken(waiter, 'large', helloService('large', { cpus: 1, 'queue-timeout-ms': 500 }))
  const refusal = await eventually(async () => {
    const answer = await ask('large')
    return answer.text.includes('The cluster is full') ? answer : undefined
  }, 'the reason to reach the router')
  t.equal(refusal.status, 503)
  // The instance may be draining by now, so the router would not forward this request.
  await request({
    host: String(headers['x-waiter-backend-host']),
    port: Number(headers['x-waiter-backend-port']),
    path: '/release',
  })
  t.equal((await held).text, 'released')
})
