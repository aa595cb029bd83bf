import t from 'tap'
import { FENCE } from '../../mesos/open-scheduler.ts'
import { idsOf, startRig, until } from '../../mesos/rig.ts'

const ORDER = { graceMs: 0, reason: 'test' }

t.test('an unreachable task keeps serving and is replaced; when it returns, both count', async t => {
  const { mesos, lead, runningIds } = await startRig(t, { agents: [{}, {}] })
  const first = lead()
  const [{ instanceId }] = await first.serve(1)
  const agent = mesos.agentOf(instanceId)
  mesos.loseAgent(agent)
  mesos.markUnreachable(agent)
  await first.view.untilHealthy('s', 2)
  first.stop()

  const { view } = lead()
  const both = await view.untilHealthy('s', 2)
  t.equal(both.find(it => it.instanceId === instanceId)?.hostContact, 'given-up')
  t.equal(view.services.get('s')?.requested, 1)
  mesos.returnAgent(agent)
  await view.until('both count', () => view.services.get('s')?.requested === 2)
  t.notOk(view.instances('s').some(it => it.hostContact))
  t.strictSame(runningIds(), idsOf(both))
})

t.test('a task that was stopped while its agent was away is killed when the agent returns', async t => {
  const { mesos, lead, runningIds, callsOf } = await startRig(t)
  const { scheduler, view, serve } = lead()
  const [victim, ...others] = await serve(2)
  const agent = mesos.agentOf(victim.instanceId)
  mesos.loseAgent(agent)
  const killing = scheduler.kill({ ...victim, ...ORDER }, FENCE)
  await until('the call', () => callsOf('KILL').length)
  mesos.markUnreachable(agent)
  await killing
  mesos.returnAgent(agent)
  await until('one task', () => runningIds().length === 1)
  t.strictSame(runningIds(), idsOf(others))
  t.equal(view.services.get('s')?.requested, 1)
})

t.test('a lost KILL is repeated', async t => {
  const { mesos, lead, runningIds, skipUntil } = await startRig(t)
  const { scheduler, serve } = lead()
  const [victim] = await serve(1)
  let kills = 0
  mesos.faults.onCall = ({ type }) => (type === 'KILL' && kills++ === 0 ? 'ignore' : undefined)
  const killing = scheduler.kill({ ...victim, ...ORDER }, FENCE)
  await skipUntil('no task', () => runningIds().length === 0)
  t.strictSame(await killing, { kind: 'killed' })
})

t.test('an end is final, and a running task does not move backwards', async t => {
  const { mesos, lead, callsOf } = await startRig(t)
  const { view, serve } = lead()
  const [{ instanceId: ended }] = await serve(1)
  mesos.agentOf(ended).kill(ended, { reportsKilling: true })
  t.equal((await view.untilEnded('s', ended)).state, 'killed', 'somebody else has killed it')
  const [replacement] = await view.untilHealthy('s', 1)
  const listEnds = () => new Map(view.instances('s').map(it => [it.instanceId, it.message]))
  const before = listEnds()
  const tell = (value: unknown, state: string) =>
    mesos.master.broadcast('UPDATE', { status: { task_id: { value }, state } })
  for (const state of ['TASK_UNREACHABLE', 'TASK_RUNNING', 'TASK_FAILED']) tell(ended, state)
  for (const state of ['TASK_STARTING', 'TASK_ERROR', 'TASK_OF_THE_FUTURE']) tell(replacement?.instanceId, state)
  tell('stray', 'TASK_RUNNING')
  await until('the kill of an unknown task', () => callsOf('KILL').some(({ kill }) => kill?.task_id.value === 'stray'))
  t.strictSame(listEnds(), before)
  t.equal(mesos.launched().length, 2)
})

t.test('an agent is drained and avoided before its maintenance, until that is cancelled', async t => {
  const { mesos, lead, callsOf, skipUntil } = await startRig(t, { agents: [{}, {}] })
  const { scheduler, view, serve } = lead()
  const [{ instanceId }] = await serve(1)
  const agent = mesos.agentOf(instanceId)
  const isDraining = () => view.instances('s').some(it => it.hostDrains)
  mesos.scheduleMaintenance(agent, 86_400_000)
  await until('an answer', () => callsOf('ACCEPT_INVERSE_OFFERS').length)
  t.notOk(isDraining(), 'not a day ahead')
  mesos.scheduleMaintenance(agent, 60_000)
  await view.until('it drains', isDraining)
  await scheduler.scale('s', 4, FENCE)
  await view.untilHealthy('s', 4)
  t.equal(agent.running().length, 1)
  mesos.scheduleMaintenance(agent, undefined)
  await skipUntil('it stays', () => !isDraining(), 5_000)
})
