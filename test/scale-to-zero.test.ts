import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { helloService, postToken } from './support/services.ts'

const waiter = await startWaiter({ config: { scaling: { capacity: { cpus: 1 } } } })
t.teardown(() => waiter.stop())

const ask = (token: string) =>
  waiter.request({ path: '/hello', headers: { 'x-waiter-token': token, 'x-waiter-debug': '1' } })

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

t.test('a request that times out in a full cluster learns why', async t => {
  await postToken(waiter, 'large', helloService('large', { cpus: 2, 'queue-timeout-ms': 500 }))
  const refusal = await eventually(async () => {
    const answer = await ask('large')
    return answer.text.includes('The cluster is full') ? answer : undefined
  }, 'the reason to reach the router')
  t.equal(refusal.status, 503)
})
