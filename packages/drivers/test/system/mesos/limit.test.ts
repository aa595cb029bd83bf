import t from 'tap'
import { FENCE } from '../../mesos/open-scheduler.ts'
import { define, startRig, until } from '../../mesos/rig.ts'
import { healthyCommand } from '../../support/commands.ts'

const STUBBORN = { 'max-instances': 1, cmd: healthyCommand('0.0.0.0', 'process.on("SIGTERM",()=>{})') }

t.test('at max-instances, a task that fails its checks is replaced only when it has ended', async t => {
  const { lead, runningIds, skipUntil } = await startRig(t)
  const { scheduler, view } = lead()
  const cmd = 'trap "" TERM; exec sleep 1000'
  await scheduler.create(define({ ...STUBBORN, cmd, 'grace-period-secs': 5 }), 1, FENCE)
  let most = 0
  await skipUntil('a second task', () => {
    most = Math.max(most, runningIds().length)
    return view.instances('s').length === 2
  })
  t.equal(most, 1)
})

t.test('a new leader counts a task that is still being killed', async t => {
  const { lead, runningIds, callsOf, skipUntil } = await startRig(t)
  const first = lead()
  const [old] = await first.serve(1, { ...STUBBORN, 'termination-grace-period-secs': 60 })
  first.scheduler.kill({ ...old, graceMs: 60_000, reason: 'idle' }, FENCE).catch(() => undefined)
  await until('the kill', () => callsOf('KILL').length > 0)
  await first.scheduler.scale('s', 1, FENCE)
  first.stop()
  const { view } = lead()
  await view.until('the stopping task', () => view.services.get('s')?.stopping === 1)
  let most = 0
  const isReplaced = (): boolean => {
    most = Math.max(most, runningIds().length)
    return runningIds().some(id => id !== old.instanceId)
  }
  await skipUntil('a second task', isReplaced, 2_000)
  t.equal(most, 1)
})
