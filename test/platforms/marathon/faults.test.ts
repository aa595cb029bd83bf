import { checkMarathonSettings } from '@waiter/drivers/marathon'
import type { InstanceRecord } from '@waiter/schedulers'
import { eventually } from '@waiter/testkit'
import { WarpClock } from '@waiter/testkit/clock'
import { FakeMarathon } from '@waiter/testkit/marathon'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { CONTRACT_COMMANDS } from '../backend.ts'
import { openScheduler } from './open-scheduler.ts'

const FENCE = { term: 5 }
const define = (changes = {}, cmd = CONTRACT_COMMANDS.healthy) => createExampleDefinition('s', cmd, changes)
const taskOf = ({ extra }: InstanceRecord) => String(extra['marathon/task-id'])
const orderFor = (instance: InstanceRecord) => ({ ...instance, graceMs: 0, reason: 'idle' })
/** The leader repeats a call until it succeeds. */
const repeat = (call: () => Promise<unknown>) => eventually(() => call().then(() => true), 'a call to succeed')

async function start(t: Test, seed = 1) {
  const marathon = await FakeMarathon.start({ seed, credentials: { principal: 'waiter', secret: 'right' } })
  t.teardown(() => marathon[Symbol.asyncDispose]())
  const clock = new WarpClock()
  const elect = (context = {}, settings = {}) => {
    const leader = openScheduler({ ...marathon.settings, ...settings }, { clock, ...context })
    t.teardown(leader.stop)
    return { ...leader, view: new SchedulerView(leader.scheduler) }
  }
  return { marathon, clock, elect, ...elect() }
}

t.jobs = 4

t.test('a kill whose response is lost lowers the count once, even if the next leader repeats it', async t => {
  const { marathon, scheduler, view, stop, elect } = await start(t)
  await scheduler.create(define({}, CONTRACT_COMMANDS.stubborn), 3, FENCE)
  const [victim, ...others] = await view.untilHealthy('s', 3)
  marathon.beforeCall = call => (call.startsWith('DELETE') ? 'cut' : undefined)
  await t.rejects(scheduler.kill(orderFor(victim!), FENCE), { retryable: true })
  marathon.beforeCall = () => undefined
  stop()
  const next = elect()
  await repeat(() => next.scheduler.kill(orderFor(victim!), FENCE))
  t.equal(marathon.api.apps[0]?.definition.instances, 2)
  t.strictSame(marathon.running().sort(), others.map(taskOf).sort())
})

for (const seed of [1, 2, 3])
  t.test(`only the chosen tasks are removed while calls fail and streams break (seed ${seed})`, async t => {
    const { marathon, scheduler, view } = await start(t, seed)
    Object.assign(marathon.rates, { failedCall: 0.15, brokenStream: 0.15 })
    await repeat(() => scheduler.create(define(), 2, FENCE))
    await repeat(() => scheduler.scale('s', 6, FENCE))
    const all = await view.untilHealthy('s', 6)
    await Promise.all(all.slice(0, 4).map(victim => repeat(() => scheduler.kill(orderFor(victim), FENCE))))
    t.strictSame(marathon.running().sort(), all.slice(4).map(taskOf).sort())
    t.equal(marathon.api.apps[0]?.definition.instances, 2)
    await repeat(() => scheduler.delete('s', FENCE))
    t.strictSame(marathon.api.visibleApps, [])
  })

t.test('tasks survive failovers of Marathon and of Waiter, and the loss of their agent', async t => {
  const { marathon, scheduler, view, stop, elect } = await start(t)
  await scheduler.create(define(), 1, FENCE)
  const [first] = await view.untilHealthy('s', 1)
  for (const count of [2, 3]) {
    marathon.failOver()
    await repeat(() => scheduler.scale('s', count, FENCE))
    await view.untilHealthy('s', count)
  }
  marathon.reportTask(taskOf(first!), { state: 'TASK_UNREACHABLE' })
  stop()
  const next = elect({ healthySince: () => 7 })
  await next.view.until('a listing', () => next.view.listings > 0)
  t.match(next.view.history[0], {
    services: [{ instances: [{ state: 'healthy', healthyAtMs: 7, hostContact: 'lost' }] }],
  })
  marathon.reportTask(taskOf(first!), { state: 'TASK_RUNNING' })
  await next.view.until('the agent is back', () => next.view.instances('s').every(one => !one.hostContact))
  t.strictSame(next.view.instances('s').map(taskOf).sort(), marathon.running().sort())
})

t.test('the periodic listing finds a failure whose events were lost', async t => {
  const { marathon, scheduler, view, clock } = await start(t)
  await scheduler.create(define({ 'grace-period-secs': 0, 'health-check-interval-secs': 100_000 }), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  marathon.rates.lostEvent = 1
  marathon.agent.exceedMemory(taskOf(instance!))
  clock.fastForward(t, 5_000)
  t.ok((await view.untilEnded('s', instance!.instanceId)).flags.includes('memory-limit-exceeded'))
})

t.test('a task gets its ports and variables, and its failure shows its output', async t => {
  const { marathon, scheduler, view } = await start(t)
  const cmd = 'echo "$PORT $PORT0 $PORT1 $KEY [$WAITER_DEFINITION]" >&2; [[ $HOME = "$WAITER_SANDBOX" ]] && exit 7'
  await scheduler.create(define({ ports: 2, env: { KEY: "it's $secret" } }, cmd), 1, FENCE)
  const failed = await view.until('a failure', () => view.inState('s', 'failed').find(one => one.stderrTail))
  t.match(failed, { exitCode: 7, stderrTail: /^(\d{4,5}) \1 \d{4,5} it's \$secret \[\]$/ })
  t.strictSame(marathon.api.apps[0]?.definition.labels, {
    source: 'waiter',
    user: 'nobody-in-particular',
    'waiter-cluster': 'waiter',
  })
})

t.test('a service that cannot start says why', async t => {
  const { scheduler, view } = await start(t)
  await t.rejects(scheduler.create(define({ image: 'web' }), 1, FENCE), { message: /Remove image/, retryable: false })
  await t.rejects(scheduler.create(define({ cpus: 0.0001 }), 1, FENCE), { message: /422.*\/cpus/, retryable: false })
  await scheduler.create(define({ cpus: 30 }), 1, FENCE)
  const trouble = await view.until('the reason', () => view.services.get('s')?.startTrouble ?? undefined)
  t.strictSame(trouble, { cause: 'unschedulable', message: 'Marathon finds no matching offer: InsufficientCpus' })
  t.strictSame(view.services.get('s')?.noRoom, { place: 'agents', resources: ['cpus'] })
})

t.test('apps that Waiter does not own are left alone', async t => {
  const { marathon, scheduler, elect } = await start(t)
  await scheduler.create(define(), 0, FENCE)
  const other = elect({ clusterName: 'the other' })
  await t.rejects(other.scheduler.create(define(), 1, FENCE), { message: /does not belong to this cluster/ })
  await other.scheduler.delete('s', FENCE)
  await other.view.until('a listing', () => other.view.listings > 0)
  t.strictSame([other.view.services.size, marathon.api.visibleApps.length], [0, 1])
})

t.test('a deployment that cannot stop an earlier app is cancelled after five minutes', async t => {
  const { marathon, scheduler, view, clock } = await start(t)
  await scheduler.create(define(), 1, FENCE)
  const [old] = await view.untilHealthy('s', 1)
  marathon.reportTask(taskOf(old!), { state: 'TASK_UNREACHABLE' })
  marathon.api.call('DELETE', '/v2/apps/s?force=true')
  await t.rejects(scheduler.create(define(), 1, FENCE), { code: 'WTR_MARATHON_BUSY' })
  t.ok(marathon.api.apps[0]?.deployment)
  clock.advance(6 * 60_000)
  await repeat(() => scheduler.create(define(), 1, FENCE))
  t.equal(marathon.api.visibleApps.length, 1)
})

t.test('invalid settings are reported by name', async t => {
  const { marathon, elect } = await start(t)
  t.throws(() => checkMarathonSettings({ ...marathon.settings, urls: [] }), /marathon.urls is empty/)
  t.throws(() => checkMarathonSettings({ ...marathon.settings, 'ca-file': t.testdir() }), /ca-file cannot be read/)
  const { scheduler, view } = elect({}, { credentials: { principal: 'waiter', secret: 'mistaken' } })
  t.match(await eventually(() => scheduler.outage?.()?.reason, 'the outage'), /status 401/)
  t.equal(view.listings, 0)
})

t.test('a token cannot choose root', async t => {
  const { marathon, scheduler } = await start(t)
  const { effective, ...rest } = define()
  const asRoot = { ...rest, effective: { ...effective, 'run-as-user': 'root' } }
  await t.rejects(scheduler.create(asRoot, 1, FENCE), { code: 'WTR_UNSUPPORTED_SERVICE', message: /marathon.user/ })
  t.strictSame(marathon.api.visibleApps, [])
})

t.test('at max-instances, a task that fails its checks is replaced only when it has ended', async t => {
  const { marathon, scheduler, view } = await start(t)
  const limits = { 'max-instances': 1, 'grace-period-secs': 1, 'health-check-max-consecutive-failures': 1 }
  await scheduler.create(define(limits, 'trap "" TERM; exec sleep 1000'), 1, FENCE)
  await view.until('a stopping task', () => view.services.get('s')?.stopping === 1)
  await eventually(() => marathon.api.apps[0]?.definition.instances === 0 || undefined, 'a lower count in Marathon')
  await view.until('a second task', () => view.instances('s').length === 2)
  t.equal(marathon.running().length, 1)
  t.notOk(view.history.some(event => event.kind === 'service' && event.requested !== 1))
})

t.test('a crash by a signal is named, and shows its output', async t => {
  const { scheduler, view } = await start(t)
  await scheduler.create(define({}, 'echo heap is too small >&2; ulimit -c 0; kill -ABRT $$'), 1, FENCE)
  const failed = await view.until('a failure', () => view.inState('s', 'failed')[0])
  t.has(failed, {
    message: 'Killed by signal SIGABRT',
    endCause: { signal: 'SIGABRT' },
    stderrTail: 'heap is too small',
  })
})

t.test('a task gets its ports under their usual names although Marathon adds a prefix', async t => {
  const { marathon, scheduler, view } = await start(t)
  marathon.flags.envVarsPrefix = 'MARATHON_'
  const cmd = 'echo "$HOST $PORT $PORT0 $MARATHON_PORT0 $PORT1 $MARATHON_PORT1" >&2; exit 1'
  await scheduler.create(define({ ports: 2, env: { ADMIN_PORT0: '1' } }, cmd), 1, FENCE)
  const failed = await view.until('a failure', () => view.inState('s', 'failed')[0])
  t.match(failed.stderrTail, /^localhost (\d{4,5}) \1 \1 (\d{4,5}) \2$/)
})

t.test("at Marathon's limit of deployments a change waits, and a service that cannot start makes room", async t => {
  const { marathon, scheduler, view, clock, elect } = await start(t)
  marathon.flags.maxRunningDeployments = 1
  await scheduler.create(define({ cpus: 30 }), 1, FENCE)
  clock.advance(11_000)
  const web = createExampleDefinition('web', CONTRACT_COMMANDS.healthy)
  const stopSkipping = clock.fastForward(t, 500)
  const other = elect({ clusterName: 'the other' })
  await t.rejects(other.scheduler.create(web, 1, FENCE), { code: 'WTR_MARATHON_BUSY', retryable: true })
  t.ok(marathon.api.apps[0]?.deployment, 'the deployment of another cluster is left alone')
  stopSkipping()
  await scheduler.create(web, 1, FENCE)
  await view.untilHealthy('web', 1)
  t.equal(view.services.get('s')?.requested, 1)
})

t.test('the kill of a task that has just ended does not count as a scale-down', async t => {
  const { marathon, scheduler, view } = await start(t)
  await scheduler.create(define(), 2, FENCE)
  const [victim] = await view.untilHealthy('s', 2)
  marathon.beforeCall = call => {
    if (call.startsWith('DELETE')) marathon.reportTask(taskOf(victim!), { state: 'TASK_FAILED' })
    return undefined
  }
  t.strictSame(await scheduler.kill(orderFor(victim!), FENCE), { kind: 'no-such-instance' })
  t.equal(marathon.api.apps[0]?.definition.instances, 2)
})
