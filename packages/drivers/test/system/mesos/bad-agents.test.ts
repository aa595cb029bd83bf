import t from 'tap'
import { FENCE } from '../../mesos/open-scheduler.ts'
import { define, startRig, until } from '../../mesos/rig.ts'

const AS_BOB = { 'run-as-user': 'bob' }

t.test('an agent that drops the tasks of a service is named and used last, and no request fails', async t => {
  const { mesos, lead, skipUntil } = await startRig(t)
  const bad = await mesos.addAgent()
  bad.missingUsers.add('bob')
  const { scheduler, view } = lead()
  await scheduler.create(define(AS_BOB), 3, FENCE)
  await skipUntil('three tasks', () => mesos.running().length === 3, 20)
  await view.untilHealthy('s', 3)
  t.equal(
    new Set(
      mesos
        .launched()
        .slice(3)
        .map(task => task.agent_id.value),
    ).has(bad.id),
    false,
  )
  t.match(scheduler.listFailedPlaces('s'), [{ place: /^agent /, reason: /No such user 'bob'$/ }])
  t.notOk(view.history.some(event => event.kind === 'service' && event.startError))
})

t.test('an avoided agent is used if no other makes an offer that fits', async t => {
  const { mesos, lead, skipUntil } = await startRig(t, { agents: [{ cpus: 0.001 }] })
  const agent = await mesos.addAgent()
  agent.missingUsers.add('bob')
  const { scheduler } = lead()
  await scheduler.create(define(AS_BOB), 1, FENCE)
  await until('a failure', () => scheduler.listFailedPlaces('s').length)
  agent.missingUsers.clear()
  await skipUntil('a task', () => mesos.running().length, 100)
  await until('the agent is forgiven', () => scheduler.listFailedPlaces('s').length === 0)
  t.equal(mesos.launched().length, 2)
})

t.test("if the only agent drops a task, the error has the agent's message until a task runs", async t => {
  const { mesos, lead, skipUntil } = await startRig(t, { agents: [] })
  const agent = await mesos.addAgent()
  agent.missingUsers.add('bob')
  const { scheduler, view } = lead()
  await scheduler.create(define(AS_BOB), 1, FENCE)
  const error = await view.until('an error', () => view.services.get('s')?.startError ?? undefined)
  t.match(error, { code: 'launch-failed', message: /No such user 'bob'/, advice: /^Set run-as-user/ })
  agent.missingUsers.clear()
  await skipUntil('a task', () => view.instances('s').length)
  t.has(view.services.get('s'), { startError: null, startTrouble: null })
})

t.test("a dropped task does not at once hide the service's own failure before it", async t => {
  const { mesos, lead, skipUntil } = await startRig(t, { agents: [] })
  const agent = await mesos.addAgent()
  const { scheduler, view, logged } = lead()
  mesos.faults.onCall = ({ type }) => void (type === 'ACKNOWLEDGE' && agent.missingUsers.add('bob'))
  await scheduler.create(define({ ...AS_BOB, cmd: 'exit 3' }), 1, FENCE)
  await view.until('the drop', () => view.services.get('s')?.startTrouble?.message.includes('No such user'))
  t.equal(view.services.get('s')?.startError, null)
  await skipUntil('an error after further drops', () => view.services.get('s')?.startError)
  t.equal(logged('did not launch').length, 3)
})

t.test('launches that are lost again and again are reported, but fail no request', async t => {
  const { mesos, lead, skipUntil } = await startRig(t)
  const { scheduler, view } = lead()
  mesos.faults.onCall = ({ type }) => void (type === 'ACCEPT' && mesos.master.allocator.rescind(() => true))
  await scheduler.create(define(), 1, FENCE)
  await skipUntil('a reason', () => view.services.get('s')?.startTrouble?.message.includes('did not launch a task'))
  t.equal(view.services.get('s')?.startError, null)
})
