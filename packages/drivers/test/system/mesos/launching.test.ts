import { fastKitchenCommand } from '@waiter/testkit'
import t from 'tap'
import { FENCE, FRAMEWORK, TASK_SETTINGS } from '../../mesos/open-scheduler.ts'
import { define, idsOf, startRig, until } from '../../mesos/rig.ts'

t.test('a command runs in bash with its ports, sandbox, user and grace period', async t => {
  const { mesos, lead } = await startRig(t)
  const { scheduler, serve } = lead()
  const cmd = `[[ $HOME == $MESOS_SANDBOX && $WAITER_SANDBOX == $HOME ]] && echo "$PORT $PORT4 $A"; ${fastKitchenCommand()}`
  const [instance] = await serve(1, {
    cmd,
    ports: 5,
    env: { A: `'ü' $(x)` },
    'run-as-user': 'web',
    'termination-grace-period-secs': 20,
  })
  const { content } = await scheduler.readLog(instance, 'stdout', { offset: 0, length: 100 })
  t.match(Buffer.from(content).toString(), `${instance.port} ${instance.extraPorts[3]} 'ü' $(x)\n`)
  t.match(mesos.launched(), [{ command: { user: 'web' }, kill_policy: { grace_period: { nanoseconds: 20e9 } } }])
})

for (const containerizer of ['mesos', 'docker'] as const)
  t.test(`the ${containerizer} containerizer runs the entry point of an image, or cmd`, async t => {
    const images = { web: { command: ['/bin/sh', '-c', fastKitchenCommand()] }, bare: {} }
    const { mesos, lead } = await startRig(t, { images })
    const { scheduler, view, serve } = lead({ taskSettings: { ...TASK_SETTINGS, containerizer, user: 'shared' } })
    await serve(1, { image: 'web', cmd: '' })
    await scheduler.create(define({ image: 'bare' }, 'other'), 1, FENCE)
    await view.untilHealthy('other', 1)
    t.match(mesos.launched()[0], { container: { type: containerizer.toUpperCase() }, command: { user: 'shared' } })
  })

t.test('a task runs as root only if the configuration names that account', async t => {
  const asRoot = define({ 'run-as-user': 'root' })
  await t.rejects((await startRig(t)).lead().scheduler.create(asRoot, 0, FENCE), /not run Mesos tasks as root/)
  const { scheduler } = (await startRig(t)).lead({ taskSettings: { ...TASK_SETTINGS, user: 'root' } })
  await t.resolves(scheduler.create(asRoot, 0, FENCE))
})

t.test('a service with an image sets only the variables that are allowed', async t => {
  const setting = (name: string) => define({ image: 'web', env: { [name]: 'x' } }, name)
  await t.rejects((await startRig(t)).lead().scheduler.create(setting('DB'), 0, FENCE), /mesos.image-env/)
  const { scheduler } = (await startRig(t)).lead({ taskSettings: { ...TASK_SETTINGS, imageEnv: ['DB', 'APP_*'] } })
  for (const name of ['LD_PRELOAD', 'LIBPROCESS_IP', 'DB_URL'])
    await t.rejects(scheduler.create(setting(name), 0, FENCE), new RegExp(`may not set ${name} in env`))
  for (const name of ['DB', 'APP_MODE', 'WAITER_CONFIG_TOKEN'])
    await t.resolves(scheduler.create(setting(name), 0, FENCE))
})

t.test('reserved resources and GPUs are used', async t => {
  const agents = [{ reservedFor: 'web' }, { reservedFor: 'other', gpus: 1 }, { reservedFor: 'web', gpus: 1 }]
  const { mesos, lead } = await startRig(t, { agents })
  await lead({ framework: { ...FRAMEWORK, roles: ['web', 'spare'] } }).serve(1, { gpus: 1 })
  t.match(mesos.launched()[0]?.resources, [{ name: 'cpus', role: 'web' }, { name: 'mem', role: '*' }, { name: 'gpus' }])
})

t.test('declined offers tell which resource has run out', async t => {
  const { lead, skipUntil } = await startRig(t, { agents: [{ cpus: 1 }] })
  const { scheduler, view } = lead()
  await scheduler.create(define({ mem: 500_000 }), 1, FENCE)
  await skipUntil('the resource', () => view.services.get('s')?.noRoom?.resources.includes('mem'))
  t.strictSame(view.services.get('s')?.noRoom?.resources, ['mem'])
})

t.test('a service that fits on no agent reports it, blocks no other, and starts when an agent is added', async t => {
  const { mesos, lead, callsOf, skipUntil } = await startRig(t, { agents: [{ cpus: 1 }] })
  const { scheduler, view } = lead()
  await scheduler.create(define({ cpus: 4 }, 'large'), 1, FENCE)
  await until('a declined offer', () => callsOf('DECLINE').length)
  await skipUntil('a reason', () => view.services.get('large')?.startTrouble)
  t.match(view.services.get('large')?.startTrouble, {
    cause: 'unschedulable',
    message: 'no agent with enough free resources (cpus 4, mem 256, ports 1)',
  })
  t.strictSame(view.services.get('large')?.noRoom, { place: 'agents', resources: ['cpus'] })
  await scheduler.create(define(), 1, FENCE)
  await view.untilHealthy('s', 1)
  t.equal(callsOf('REVIVE').length, 2, 'only new demand clears the filter')
  await mesos.addAgent()
  await view.untilHealthy('large', 1)
  t.equal(view.services.get('large')?.startTrouble, null)
  await until(
    'no offer is held or wanted',
    () => callsOf('SUPPRESS').length && mesos.master.allocator.offers.size === 0,
  )
})

t.test('more tasks than one round takes are launched, and each update is acknowledged once', async t => {
  // Time stands still, so that no agent repeats an update on a slow machine.
  const clock = { nowMs: () => 0, wallMs: () => 0, schedule: () => () => undefined }
  const { mesos, lead, callsOf } = await startRig(t, { agents: [{}, {}], images: { idle: {} }, clock })
  mesos.faults.rates = { duplicateUpdate: 1 }
  await lead({ clock }).scheduler.create(define({ image: 'idle', cmd: '' }), 260, FENCE)
  await until('all updates', () => mesos.running().filter(({ updates }) => updates.pending.length === 0).length === 260)
  t.equal(mesos.launched().length, 260)
  t.equal(callsOf('ACKNOWLEDGE').length, 2 * 260)
})

for (const fault of ['rescind', 'refuse', 'ignore', 'cut'] as const)
  t.test(`a launch that meets the fault "${fault}" results in one instance and no failure`, async t => {
    const { mesos, lead, runningIds, skipUntil } = await startRig(t)
    const { scheduler, view } = lead()
    let accepts = 0
    mesos.faults.onCall = ({ type }) => {
      if (type !== 'ACCEPT' || accepts++ > 0) return undefined
      // An ignored ACCEPT leaves its offer open, so that offer is rescinded too.
      if (fault === 'rescind' || fault === 'ignore') mesos.master.allocator.rescind(() => true)
      return fault === 'rescind' ? undefined : fault
    }
    await scheduler.create(define(), 1, FENCE)
    await skipUntil('an instance', () => view.instances('s').length, 50)
    await view.untilHealthy('s', 1)
    t.strictSame(idsOf(view.instances('s')), runningIds())
    t.equal(accepts, fault === 'cut' ? 1 : 2)
  })

t.test('a task that never leaves staging is abandoned', async t => {
  const { mesos, lead, skipUntil, callsOf } = await startRig(t, { agents: [] })
  const agent = await mesos.addAgent()
  agent.onUpdate = () => undefined
  const { scheduler, view } = lead()
  await scheduler.create(define(), 1, FENCE)
  await until('a launch', () => mesos.launched().length)
  await skipUntil('a kill', () => callsOf('KILL').length, 10_000)
  t.match(view.inState('s', 'failed'), [{ message: 'Mesos did not start the task within 15 minutes' }])
})

t.test('failures come with their reason', async t => {
  const { mesos, lead } = await startRig(t)
  const { scheduler, view, serve } = lead()
  const failureOf = (id: string) => view.until('a failure', () => view.inState(id, 'failed')[0])
  const [{ instanceId }] = await serve(1)
  mesos.agentOf(instanceId).exceedMemory(instanceId)
  t.ok((await failureOf('s')).flags.includes('memory-limit-exceeded'))
  await scheduler.create(define({ cmd: 'echo no such flag >&2; exit 3' }, 'exits'), 1, FENCE)
  const exited = await failureOf('exits')
  t.match(exited, { exitCode: 3, stderrTail: /no such flag$/ })
  t.equal((await scheduler.logs(exited, '')).length, 2, 'its logs can still be read')
  await scheduler.create(define({ cmd: 'echo out of range >&2; ulimit -c 0; kill -SEGV $$' }, 'crashes'), 1, FENCE)
  t.has(await failureOf('crashes'), { message: 'Killed by signal SIGSEGV', stderrTail: 'out of range' })
  const env = Object.fromEntries(Array.from({ length: 98 }, (_, index) => [`V${index}`, '"'.repeat(510)]))
  await t.rejects(scheduler.create(define({ env }, 'large'), 1, FENCE), /the limit is 128 KiB. Shorten env/)
  await scheduler.create(define({ image: 'absent' }, 'image'), 1, FENCE)
  await failureOf('image')
  t.match(view.services.get('image')?.startError?.message, "Failed to pull image 'absent'")
  await t.rejects(scheduler.create(define({ 'service-account': 'a' }, 'pod'), 1, FENCE), /not support service-account/)
})

t.test('a task that has served is launched again without a pause', async t => {
  const { mesos, lead } = await startRig(t)
  const { view, serve } = lead()
  // The third failed start would pause for a minute.
  let instances: readonly { instanceId: string }[] = await serve(1, { 'restart-backoff-factor': 100 })
  for (let crashes = 0; crashes < 4; crashes++) {
    const { instanceId } = instances[0]!
    for (const { execution } of mesos.running()) execution?.signal('SIGKILL')
    await view.untilEnded('s', instanceId)
    instances = await view.untilHealthy('s', 1)
  }
  t.equal(mesos.launched().length, 5)
})
