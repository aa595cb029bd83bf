// Hosts with one role and no launcher, as in the pods of the Helm chart.
// Too long for CI, which has test/cluster/guide.test.ts.
import { readFileSync } from 'node:fs'
import { eventually, freePort, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { actAs, configureLogins } from '../support/logins.ts'
import { helloService, postToken } from '../support/services.ts'
import { createHosts } from '../support/several-hosts.ts'

const childrenOf = (waiter: StartedWaiter) => [...waiter.processes('control'), ...waiter.processes('router')]

t.test('a control node and a router run in one process each', async t => {
  const hosts = createHosts(t)
  const config = configureLogins('admin', [])
  const port = await freePort()
  const args = ['--roles', 'control', '--no-launcher', '--port', String(port)]
  const control = await hosts.start('a', [], args, { config })
  const router = actAs('admin', await hosts.start('b', [control], ['--roles', 'router', '--no-launcher'], { config }))
  t.strictSame([control.ready.routers, control.nodes[0]?.roles], [[], ['control']])
  t.strictSame([childrenOf(control), childrenOf(router)], [[], []])
  t.match(readFileSync(`/proc/${router.pid}/cmdline`, 'utf8'), '--max-semi-space-size=8', 'a router keeps its V8 flags')

  t.equal((await router.request({ path: '/ready?unless-all=true' })).status, 200, 'it is ready without any token')

  await postToken(router, 'greeter', helloService('greeter', { 'run-as-user': 'admin', 'min-instances': 1 }))
  t.equal((await router.request({ headers: { 'x-waiter-token': 'greeter' } })).status, 200)

  await t.test('the control node answers probes and scrapes, which need a login by default', async t => {
    t.equal((await control.request({ port, path: '/status' })).status, 200)
    t.match(await control.request({ port, path: '/tokens' }), { status: 404, text: /no router/ })
    const page = (await actAs('admin', control).request({ port, path: '/metrics' })).text
    t.match(page, /^waiter_service_tokens\{.*token="greeter"\} 1$/m)
    t.match(page, /^waiter_control_leader\{node="a-1"\} 1$/m)
    t.match(page, /^waiter_disk_free_bytes\{directory="data"\} \d/m)
    t.equal((await control.request({ port, path: '/metrics' })).status, 401)
    t.equal((await router.request({ path: '/metrics', headers: { authorization: '' } })).status, 401)
  })

  await t.test('both stop in order, and the control node starts again with its data', async t => {
    t.equal(await control.interrupt('SIGTERM'), 0)
    t.strictSame(control.instanceProcesses(), [])
    const open = { 'authenticator-config': { ...Object(config['authenticator-config']), 'public-metrics': true } }
    const again = await hosts.start('a', [], args, { config: { ...config, ...open } })
    const page = await again.request({ port, path: '/metrics' })
    t.equal(page.status, 200)
    t.notMatch(page.text, 'waiter_service_tokens')
    const ask = async () => (await router.request({ headers: { 'x-waiter-token': 'greeter' } })).status === 200
    await eventually(async () => (await ask()) || undefined, 'the service to answer again')
    t.equal(await router.interrupt('SIGTERM'), 0)
  })
})

t.test('a host with several workers keeps its launcher', async t => {
  const hosts = createHosts(t)
  const control = await hosts.start('a', [], ['--roles', 'control'])
  const router = await hosts.start('b', [control], ['--roles', 'router', '--no-launcher', '--workers', '2'])
  t.strictSame([childrenOf(control).length, childrenOf(router).length], [1, 2])
})
