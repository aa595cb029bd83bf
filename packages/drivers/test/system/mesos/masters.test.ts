import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { makeCertificate } from '@waiter/testkit'
import t from 'tap'
import { checkMesosSettings } from '../../../src/mesos/open-mesos.ts'
import { FENCE, FRAMEWORK } from '../../mesos/open-scheduler.ts'
import { idsOf, startRig, until } from '../../mesos/rig.ts'

t.test('the leading master is found by a redirect, with credentials', async t => {
  const credentials = { principal: 'waiter', secret: 'open sesame' }
  const { mesos, lead, skipUntil } = await startRig(t, { masters: 2, credentials })
  const refused = lead({ masterAccess: { credentials: { ...credentials, secret: 'wrong' } } })
  await skipUntil('an outage', () => refused.scheduler.outage())
  t.match(refused.scheduler.outage()?.reason, /^http:.* 401: the principal and the secret/)
  refused.stop()
  const framework = { ...FRAMEWORK, principal: 'waiter' }
  await lead({ masters: mesos.urls.slice(1), masterAccess: { credentials }, framework }).serve(1)
  t.match([...mesos.master.frameworks.values()], [{ info: { principal: 'waiter', failover_timeout: 3_600 } }])
})

t.test('a master with TLS is trusted only if its authority is configured', async t => {
  const { mesos, lead } = await startRig(t)
  const certificate = await makeCertificate({ names: ['127.0.0.1'] })
  const port = Number(new URL(mesos.urls[0] ?? '').port)
  const front = createServer(certificate, socket =>
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined),
  )
  await once(front.listen(0, '127.0.0.1').unref(), 'listening')
  const masters = [`https://127.0.0.1:${(front.address() as AddressInfo).port}`]
  const wary = lead({ masters })
  await until('a refusal', () => wary.logged('cannot reach').length)
  t.match(wary.logged('cannot reach'), [{ fields: { reason: /self-signed certificate/ } }])
  wary.stop()
  await t.resolves(lead({ masters, masterAccess: { ca: certificate.cert } }).serve(1))
})

t.test('settings that cannot work are refused at the start', async t => {
  const settings = { masters: [], roles: ['*'], containerizer: 'mesos', 'failover-timeout-secs': 60 } as const
  t.throws(() => checkMesosSettings(settings), /masters is empty/)
  t.throws(() => checkMesosSettings({ ...settings, masters: ['m'], 'ca-file': '/absent' }), /ca-file cannot be read/)
})

t.test("a rejected subscription is reported with the master's message", async t => {
  const { lead, skipUntil } = await startRig(t)
  const { scheduler } = lead({ framework: { ...FRAMEWORK, roles: ['-bad'] } })
  await skipUntil('an outage', () => scheduler.outage())
  t.match(scheduler.outage()?.reason, 'contains invalid role')
})

t.test('after a change of the principal, the outage names the way out, which works', async t => {
  const { mesos, lead, skipUntil } = await startRig(t)
  const first = lead()
  const [old] = await first.serve(1)
  first.stop()
  const { scheduler, view } = lead({ framework: { ...FRAMEWORK, principal: 'waiter' } })
  await skipUntil('an outage', () => scheduler.outage())
  t.match(scheduler.outage()?.reason, `-d frameworkId=${old.extra['mesos/framework-id']} ${mesos.urls[0]}/teardown`)
  for (const framework of [...mesos.master.frameworks.values()]) mesos.master.remove(framework)
  await skipUntil('a new instance', () => view.inState('s', 'healthy').some(it => it.instanceId !== old.instanceId))
  t.equal(scheduler.outage(), null)
})

t.test('without a master a new leader knows its instances, and its orders take effect later', async t => {
  const { mesos, lead, runningIds, skipUntil } = await startRig(t, { masters: 3 })
  const first = lead()
  const before = await first.serve(2)
  mesos.killMaster()
  first.stop()
  const { scheduler, view } = lead()
  t.strictSame(idsOf(await view.untilHealthy('s', 2)), idsOf(before))
  const killing = scheduler.kill({ ...before[0], graceMs: 0, reason: 'test' }, FENCE)
  await scheduler.scale('s', 3, FENCE)
  await skipUntil('an outage', () => scheduler.outage())
  mesos.electMaster(2)
  await killing
  await until('the kill', () => !runningIds().includes(before[0].instanceId))
  t.strictSame(idsOf(await view.untilHealthy('s', 3)), runningIds())
  t.equal(scheduler.outage(), null)
})

for (const registry of ['recovered', 'unknown'] as const)
  t.test(`reconciliation is repeated until a new master knows the tasks (agent is ${registry})`, async t => {
    const { mesos, lead, runningIds, callsOf, skipUntil } = await startRig(t)
    const { view, serve, logged } = lead()
    const before = await serve(2)
    const agent = mesos.agentOf(before[0].instanceId)
    const countQuestions = () => callsOf('RECONCILE').filter(({ reconcile }) => reconcile?.tasks?.length === 2).length
    const asked = countQuestions()
    mesos.electMaster(0, registry)
    await skipUntil('repeated questions', () => countQuestions() >= asked + 3)
    t.equal(logged('reconciled').length, registry === 'recovered' ? 0 : 1)
    mesos.returnAgent(agent)
    await skipUntil('answers', () => logged('reconciled').length && !view.instances('s').some(it => it.hostContact))
    t.strictSame(runningIds(), idsOf(before))
    t.strictSame(idsOf(view.instances('s')), idsOf(before))
  })

t.test('a silent stream is replaced', async t => {
  const { mesos, lead, skipUntil } = await startRig(t)
  const { logged } = lead()
  await until('a subscription', () => logged('subscribed').length)
  mesos.faults.isSilent = true
  mesos.faults.onCall = ({ type }) => {
    if (type === 'SUBSCRIBE') mesos.faults.isSilent = false
    return undefined
  }
  await skipUntil('it notices', () => logged('cannot reach').length, 5_000)
  await until('another subscription', () => logged('subscribed').length === 2)
  t.match(logged('cannot reach'), [{ fields: { reason: /no heartbeat for 45 s/ } }])
})

t.test('after the failover timeout a new framework runs the services', async t => {
  const { mesos, lead, runningIds, skipUntil } = await startRig(t)
  const first = lead()
  const [old] = await first.serve(1)
  first.stop()
  await skipUntil('Mesos kills the tasks', () => runningIds().length === 0, 3_600_000)
  const { view } = lead()
  t.match((await view.untilEnded('s', old.instanceId)).message, 'TASK_GONE')
  t.strictSame(idsOf(await view.untilHealthy('s', 1)), runningIds())
  t.notOk(mesos.master.frameworks.has(String(old.extra['mesos/framework-id'])))
})

t.test('a deposed leader does not take the subscription back', async t => {
  const { lead, callsOf } = await startRig(t)
  const deposed = lead()
  await deposed.serve(1)
  const subscriptions = callsOf('SUBSCRIBE').length
  lead({ term: FENCE.term + 1 })
  await until('it gives up', () => deposed.logged('has stopped').length)
  await t.rejects(deposed.scheduler.scale('s', 2, FENCE), { code: 'WTR_FENCED' })
  t.equal(callsOf('SUBSCRIBE').length, subscriptions + 1)
})
