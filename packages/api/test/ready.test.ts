import t from 'tap'
import { startTestRouter } from '../../router/test/support/started-router.ts'

t.test('/ready fails on lost contact or a drain, and /status only on a drain', async t => {
  let problem: string | undefined
  const { call, router } = await startTestRouter(t, { findContactProblem: () => problem })
  const check = async () => [(await call({ path: '/ready' })).status, (await call({ path: '/status' })).status]
  t.strictSame(await check(), [200, 200])
  problem = 'Router is cut off.'
  t.strictSame(await check(), [503, 200])
  t.strictSame(JSON.parse((await call({ path: '/ready' })).text), { message: problem })
  problem = undefined
  router.setDraining(true)
  t.strictSame(await check(), [503, 503])
})

t.test('Waiter serves /ready on its own names and on IP addresses, and forwards it otherwise', async t => {
  const { call, link } = await startTestRouter(t)
  const body = JSON.stringify({ cmd: 'serve', cpus: 1, mem: 1, version: '1', 'queue-timeout-ms': 1 })
  await call({ method: 'POST', path: '/token?token=shop', body })
  for (const host of ['localhost', '127.0.0.1:9091', '10.0.0.7:9091', '[fd00::7]:9091'])
    t.match(await call({ path: '/ready', headers: { host } }), { status: 200, text: '{"status":"ok"}' }, host)
  t.strictSame(link.needs, [])
  for (const headers of [
    { host: 'shop' },
    { host: 'localhost', 'x-waiter-token': 'shop' },
    { host: '10.0.0.7', 'x-waiter-token': 'shop' },
  ])
    t.match(await call({ path: '/ready', headers }), { status: 503, text: /no instance/ }, JSON.stringify(headers))
  t.not((await call({ path: '/ready', headers: { host: 'unknown.example' } })).status, 200)
  t.not((await call({ path: '/tokens', headers: { host: '10.0.0.7' } })).status, 200, 'an address opens nothing else')
})

t.test('with unless-all, a router that is cut off fails /ready only if another one passes', async t => {
  let isAnotherReady = false
  const { call, router } = await startTestRouter(t, {
    findContactProblem: () => 'Router is cut off.',
    isAnotherReady: async () => isAnotherReady,
  })
  const check = async () => (await call({ path: '/ready?unless-all=true', headers: { host: '10.0.0.7:9091' } })).status
  t.equal(await check(), 200)
  isAnotherReady = true
  t.equal(await check(), 503)
  isAnotherReady = false
  router.setDraining(true)
  t.equal(await check(), 503, 'a draining router fails in any case')
})

t.test('a new router passes /ready only after its first assignment, even if no other one does', async t => {
  const { promise: firstAssignment, resolve } = Promise.withResolvers<void>()
  const { call } = await startTestRouter(t, { firstAssignment, isAnotherReady: async () => false })
  t.match(await call({ path: '/ready?unless-all=true' }), { status: 503, text: /no assignment/ })
  t.equal((await call({ path: '/status' })).status, 200)
  resolve()
  t.equal((await call({ path: '/ready' })).status, 200)
})
