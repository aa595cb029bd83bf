/**
 * The contract tests of {@link Scheduler}, which every implementation runs.
 *
 * ```ts
 * for (const { title, run } of schedulerContract({ open, define })) t.test(title, run)
 * ```
 */
import assert from 'node:assert/strict'
import { type ServiceId, WaiterError } from '@waiter/base'
import type { Fence, InstanceRecord, Scheduler } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { SchedulerView } from './scheduler-view.ts'

export { createExampleDefinition } from './example-definition.ts'
export { followTask, taskContract } from './task-contract.ts'
export { SchedulerView }

/**
 * The behaviour of a test service's instances:
 * - `healthy`: listens, and returns 200 for health checks.
 * - `fails`: exits immediately with code 3.
 * - `silent`: runs, but never listens.
 * - `stubborn`: is healthy, and ignores SIGTERM.
 * - `hiccups`: is healthy, but returns 503 for its second health check.
 * - `sickens`: returns 200 for its first health check, and 503 for all others.
 * - `pageless`: serves requests, but returns 404 for health checks.
 */
export type Behaviour = 'healthy' | 'fails' | 'silent' | 'stubborn' | 'hiccups' | 'sickens' | 'pageless'

/** The hooks that an implementation gives the suite. */
export interface SchedulerContractOptions {
  /** Opens an empty scheduler. The suite calls `close` after each test, even a failed one. */
  open(): Promise<SchedulerUnderTest>
  /**
   * Defines a service whose instances have this behaviour. Its grace period must be long enough not to affect the test.
   */
  define(id: ServiceId, behaviour: Behaviour): ServiceDefinition
}

/** One scheduler, open for one test. */
export interface SchedulerUnderTest {
  readonly scheduler: Scheduler
  /** Stops everything that still runs. */
  close(): Promise<void>
  /** Drops this scheduler as a crash or restart of Waiter would, and opens a new one for the same instances. */
  reopen(): Promise<Scheduler>
}

/** One test case, which passes if `run` resolves. */
export interface ContractCase {
  readonly title: string
  run(): Promise<void>
}

const FENCE: Fence = { term: 5 }

/** Returns all cases of the contract. Each uses its own scheduler. */
export function schedulerContract(options: SchedulerContractOptions): readonly ContractCase[] {
  return Object.entries(CASES).map(([title, body]) => ({
    title,
    run: async () => {
      const subject = await options.open()
      try {
        await using view = new SchedulerView(subject.scheduler)
        await body({ subject, view, scheduler: subject.scheduler, define: options.define })
      } finally {
        await subject.close()
      }
    },
  }))
}

interface CaseInput {
  readonly subject: SchedulerUnderTest
  readonly scheduler: Scheduler
  readonly view: SchedulerView
  define(id: ServiceId, behaviour: Behaviour): ServiceDefinition
}

const CASES: Readonly<Record<string, (input: CaseInput) => Promise<void>>> = {
  'C1 a watch begins with a listing, also when nothing runs': async ({ view }) => {
    await view.until('a listing', () => view.listings === 1)
    assert.equal(view.services.size, 0)
  },

  'C2 create starts the requested number and they become healthy': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 2, FENCE)
    const healthy = await view.untilHealthy('s', 2)
    assert.equal(view.services.get('s')?.requested, 2)
    for (const instance of healthy) {
      assert.ok(instance.instanceId.startsWith('s.'), 'the id begins with the service id')
      assert.notEqual(instance.healthyAtMs, null)
      assert.equal(instance.endedAtMs, null)
    }
  },

  'C3 create is idempotent: an existing service is left alone': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    await scheduler.create(define('s', 'healthy'), 3, FENCE)
    await view.untilHealthy('s', 1)
    assert.equal(view.services.get('s')?.requested, 1)
  },

  'C4 scale raises and never lowers': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    await scheduler.scale('s', 2, FENCE)
    await view.untilHealthy('s', 2)
    await scheduler.scale('s', 1, FENCE)
    await scheduler.scale('s', 2, FENCE)
    assert.equal(view.services.get('s')?.requested, 2)
    assert.equal(view.inState('s', 'failed', 'killed').length, 0)
  },

  'C19 lower cancels instances that are not running, and stops none': async ({ scheduler, view, define }) => {
    const lower = async (id: ServiceId, to: number): Promise<boolean> =>
      (await scheduler.lower?.(id, to, FENCE)) ?? false
    assert.equal(await lower('nobody', 1), false)
    await scheduler.create(define('s', 'healthy'), 2, FENCE)
    await view.untilHealthy('s', 2)
    assert.equal(await lower('s', 0), false)
    assert.equal(view.services.get('s')?.requested, 2)
    await scheduler.create(define('f', 'fails'), 3, FENCE)
    let seenMs = 0
    do {
      seenMs = await view.until('one more failure', () => {
        const ends = view.inState('f', 'failed').map(({ endedAtMs }) => endedAtMs ?? 0)
        return Math.max(0, ...ends) > seenMs && Math.max(...ends)
      })
      // Retry after each failure of the instance, because `lower` (which reduces the instance count) can cancel an
      // instance only between its failure and its restart.
    } while (!(await lower('f', 1)))
    await view.until('the lower count', () => (view.services.get('f')?.requested ?? 3) < 3)
    assert.equal(view.inState('s', 'failed', 'killed').length, 0)
  },

  'C5 scale of an unknown service is refused': async ({ scheduler }) => {
    await assert.rejects(scheduler.scale('nobody', 1, FENCE), hasCode('WTR_NO_SUCH_SERVICE'))
  },

  'C6 kill stops this instance, lowers the count first and starts no replacement': async ({
    scheduler,
    view,
    define,
  }) => {
    await scheduler.create(define('s', 'healthy'), 2, FENCE)
    const [victim, survivor] = await view.untilHealthy('s', 2)
    assert.ok(victim && survivor)
    const result = await scheduler.kill({ ...victim, graceMs: 5000, reason: 'because' }, FENCE)
    assert.deepEqual(result, { kind: 'killed' })
    const ended = await view.untilEnded('s', victim.instanceId)
    assert.equal(ended.state, 'killed')
    assert.equal(ended.message, 'because')
    assert.notEqual(ended.endedAtMs, null)
    assert.equal(view.services.get('s')?.requested, 1)
    assert.deepEqual(
      view.inState('s', 'starting', 'healthy', 'unhealthy').map(instance => instance.instanceId),
      [survivor.instanceId],
    )
    const order = view.history.map(event =>
      event.kind === 'service' && event.requested === 1
        ? 'lowered'
        : event.kind === 'instance' && event.instance.state === 'killed'
          ? 'ended'
          : '',
    )
    assert.ok(order.indexOf('lowered') < order.indexOf('ended'), 'the count is lowered before the instance ends')
  },

  'C7 kill of an unknown or ended instance changes nothing': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 2, FENCE)
    const [victim] = await view.untilHealthy('s', 2)
    assert.ok(victim)
    const order = { ...victim, graceMs: 5000, reason: 'twice' }
    assert.deepEqual(await scheduler.kill({ ...order, instanceId: 's.unknown' }, FENCE), { kind: 'no-such-instance' })
    assert.deepEqual(await scheduler.kill({ ...order, serviceId: 'other' }, FENCE), { kind: 'no-such-instance' })
    await scheduler.kill(order, FENCE)
    assert.deepEqual(await scheduler.kill(order, FENCE), { kind: 'no-such-instance' })
    await view.until('the count is lowered once', () => view.services.get('s')?.requested === 1)
  },

  'C8 two kills of one instance at once lower the count once': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 3, FENCE)
    const [victim] = await view.untilHealthy('s', 3)
    assert.ok(victim)
    const order = { ...victim, graceMs: 5000, reason: 'race' }
    await Promise.all([scheduler.kill(order, FENCE), scheduler.kill(order, FENCE), scheduler.kill(order, FENCE)])
    await view.untilEnded('s', victim.instanceId)
    assert.equal(view.services.get('s')?.requested, 2)
    assert.equal(view.inState('s', 'healthy').length, 2)
  },

  'C9 an instance that ignores SIGTERM is gone after the grace period': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'stubborn'), 1, FENCE)
    const [victim] = await view.untilHealthy('s', 1)
    assert.ok(victim)
    const graceMs = 200
    const beganMs = performance.now()
    await scheduler.kill({ ...victim, graceMs, reason: 'stubborn' }, FENCE)
    assert.ok(performance.now() - beganMs >= graceMs - 1, 'it was given its grace')
    assert.equal((await view.untilEnded('s', victim.instanceId)).state, 'killed')
  },

  'C10 an instance that fails is reported and replaced by another': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'fails'), 1, FENCE)
    const failed = await view.until(
      'two failed',
      () => view.inState('s', 'failed').length >= 2 && view.inState('s', 'failed'),
    )
    assert.equal(new Set(failed.map(instance => instance.instanceId)).size, failed.length, 'ids are never reused')
    assert.equal(failed[0]?.exitCode, 3)
    assert.equal(failed[0]?.message, 'Exited with code 3')
    assert.equal(view.services.get('s')?.requested, 1)
  },

  'C11 an instance that never listens stays starting': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'silent'), 1, FENCE)
    await scheduler.create(define('t', 'healthy'), 1, FENCE)
    await view.untilHealthy('t', 1)
    const [silent] = await view.until(
      'it runs',
      () => view.inState('s', 'starting').length === 1 && view.instances('s'),
    )
    assert.equal(silent?.healthyAtMs, null)
    assert.deepEqual(silent?.flags, [])
  },

  'C12 delete stops everything and forgets the service': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 2, FENCE)
    await view.untilHealthy('s', 2)
    await Promise.all([scheduler.delete('s', FENCE), scheduler.delete('s', FENCE)])
    await view.until('the service is gone', () => !view.services.has('s'))
    await scheduler.delete('s', FENCE)
    await assert.rejects(scheduler.scale('s', 2, FENCE), hasCode('WTR_NO_SUCH_SERVICE'))
  },

  'C13 a deleted service can be created again': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    const [first] = await view.untilHealthy('s', 1)
    const deletion = scheduler.delete('s', FENCE)
    await Promise.all([deletion, scheduler.create(define('s', 'healthy'), 1, FENCE)])
    const second = await view.until('another healthy one', () =>
      view.inState('s', 'healthy').find(instance => instance.instanceId !== first?.instanceId),
    )
    assert.notEqual(second.instanceId, first?.instanceId)
  },

  'C14 orders of a lower term are refused and change nothing': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    assert.ok(instance)
    const stale: Fence = { term: FENCE.term - 1 }
    await assert.rejects(scheduler.create(define('t', 'healthy'), 1, stale), hasCode('WTR_FENCED'))
    await assert.rejects(scheduler.scale('s', 2, stale), hasCode('WTR_FENCED'))
    await assert.rejects(scheduler.kill({ ...instance, graceMs: 0, reason: 'stale' }, stale), hasCode('WTR_FENCED'))
    await assert.rejects(scheduler.delete('s', stale), hasCode('WTR_FENCED'))
    await scheduler.scale('s', 2, { term: FENCE.term + 1 })
    await assert.rejects(scheduler.scale('s', 3, FENCE), hasCode('WTR_FENCED'))
    await view.untilHealthy('s', 2)
    assert.equal(view.services.get('s')?.requested, 2)
    assert.equal(view.services.has('t'), false)
  },

  'C15 a later watch begins with a listing of the running instances': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    await using later = new SchedulerView(scheduler)
    await later.until('a listing', () => later.listings === 1)
    assert.deepEqual(later.services.get('s')?.requested, 1)
    assert.deepEqual(
      later.instances('s').map(({ instanceId, state }) => ({ instanceId, state })),
      [{ instanceId: instance?.instanceId, state: 'healthy' }],
    )
  },

  'C16 a watch ends when it is aborted': async ({ scheduler }) => {
    const abort = new AbortController()
    const events = scheduler.watch(abort.signal)[Symbol.asyncIterator]()
    assert.equal((await events.next()).value?.kind, 'listing')
    const next = events.next()
    abort.abort()
    assert.deepEqual(await next, { done: true, value: undefined })
  },

  'C17 logs lists the working directory and nothing outside it': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    assert.ok(instance)
    const names = (await scheduler.logs(instance, '')).map(entry => entry.name)
    assert.ok(names.includes('stdout') && names.includes('stderr'), `has stdout and stderr: ${names}`)
    await assert.rejects(scheduler.logs(instance, '../..'), hasCode('WTR_BAD_PATH'))
    await assert.rejects(scheduler.logs({ ...instance, instanceId: 's.unknown' }, ''), hasCode('WTR_NO_SUCH_INSTANCE'))
  },

  'C17b a file is read in pieces, within the working directory only': async ({ scheduler, view, define }) => {
    await scheduler.create(define('s', 'healthy'), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    assert.ok(instance)
    const whole = await scheduler.readLog(instance, 'stdout', { offset: 0, length: 1_000_000 })
    assert.equal(whole.content.length, whole.size)
    const beyond = await scheduler.readLog(instance, 'stdout', { offset: whole.size + 5, length: 10 })
    assert.deepEqual([beyond.content.length, beyond.size], [0, whole.size])
    const range = { offset: 0, length: 10 }
    for (const path of ['', '../..', '/etc/passwd', 'absent'])
      await assert.rejects(scheduler.readLog(instance, path, range), hasCode('WTR_BAD_PATH'))
    const unknown = { ...instance, instanceId: 's.unknown' }
    await assert.rejects(scheduler.readLog(unknown, 'stdout', range), hasCode('WTR_NO_SUCH_INSTANCE'))
  },

  'C17c an update is reported to watchers and leaves running instances alone': async ({ scheduler, view, define }) => {
    const definition = define('s', 'healthy')
    await scheduler.create(definition, 1, FENCE)
    const [before] = await view.untilHealthy('s', 1)
    const changed = { ...definition, effective: { ...definition.effective, 'health-check-interval-secs': 599 } }
    await scheduler.update(changed, FENCE)
    await view.until(
      'the changed definition',
      () => view.services.get('s')?.definition.effective['health-check-interval-secs'] === 599,
    )
    assert.deepEqual(
      view.inState('s', 'healthy').map(instance => instance.instanceId),
      [before?.instanceId],
    )
    await scheduler.update({ ...changed, id: 'unknown' }, FENCE)
    await assert.rejects(scheduler.update(changed, { term: FENCE.term - 1 }), hasCode('WTR_FENCED'))
  },

  'C20 a failed health check takes an instance out of service, the next passed one puts it back': async ({
    scheduler,
    view,
    define,
  }) => {
    await scheduler.create(checkOften(define('s', 'hiccups')), 1, FENCE)
    await view.until('out of service', () => view.inState('s', 'unhealthy').length === 1)
    const [back] = await view.untilHealthy('s', 1)
    const seen = view.history.flatMap(event => (event.kind === 'instance' ? [event.instance.instanceId] : []))
    assert.deepEqual([...new Set(seen)], [back?.instanceId], 'it is the same one')
  },

  'C21 an instance that served is replaced after too many failed checks in a row': async ({
    scheduler,
    view,
    define,
  }) => {
    await scheduler.create(checkOften(define('s', 'sickens')), 1, FENCE)
    const failed = await view.until('given up', () => view.inState('s', 'failed').find(it => it.healthyAtMs !== null))
    assert.equal(failed.message, 'Failed 5 health checks in a row')
    const graceMs = GRACE_SECS * 1000
    assert.ok((failed.endedAtMs ?? 0) >= failed.startedAtMs + graceMs, 'checks of the grace period do not count')
    await view.until('another one serves', () => view.inState('s', 'healthy', 'unhealthy').length === 1)
    assert.equal(view.services.get('s')?.requested, 1)
  },

  'C22 an application without a status page serves if the definition allows it': async ({
    scheduler,
    view,
    define,
  }) => {
    await scheduler.create({ ...define('untried', 'pageless'), statusPage: 'untried' }, 1, FENCE)
    await scheduler.create({ ...define('missing', 'pageless'), statusPage: 'missing' }, 1, FENCE)
    await scheduler.create(define('strict', 'pageless'), 1, FENCE)
    await view.untilHealthy('untried', 1)
    await view.untilHealthy('missing', 1)
    await view.until('the answer is known', () => view.inState('strict', 'starting')[0]?.healthCheckStatus === 404)
  },

  'C23 a stopping instance counts towards max-instances': async ({ scheduler, view, define }) => {
    await scheduler.create(limitToOne(define('s', 'stubborn')), 1, FENCE)
    const [old] = await view.untilHealthy('s', 1)
    assert.ok(old)
    const beganMs = performance.now()
    const killing = scheduler.kill({ ...old, graceMs: STOP_MS, reason: 'idle' }, FENCE)
    await view.until('the lower count', () => view.services.get('s')?.requested === 0)
    await scheduler.scale('s', 1, FENCE)
    await view.until('the higher count', () => view.services.get('s')?.requested === 1)
    await untilSuccessor(view, old, beganMs)
    await killing
    await view.until('none is stopping', () => view.services.get('s')?.stopping === undefined)
    assert.equal(view.services.get('s')?.requested, 1)
  },

  'C24 the instances of a deleted service count when it is created again': async ({ scheduler, view, define }) => {
    const definition = limitToOne(define('s', 'stubborn'))
    await scheduler.create(definition, 1, FENCE)
    const [old] = await view.untilHealthy('s', 1)
    assert.ok(old)
    const beganMs = performance.now()
    const orders = Promise.all([scheduler.delete('s', FENCE), scheduler.create(definition, 1, FENCE)])
    await untilSuccessor(view, old, beganMs)
    await orders
  },

  'C18 instances and counts survive a restart of Waiter, and so does the fence': async ({
    subject,
    scheduler,
    view,
    define,
  }) => {
    await scheduler.create(define('s', 'healthy'), 2, FENCE)
    const before = await view.untilHealthy('s', 2)
    const successor = await subject.reopen()
    await using after = new SchedulerView(successor)
    const adopted = await after.untilHealthy('s', 2)
    assert.deepEqual(
      adopted.map(instance => instance.instanceId).sort(),
      before.map(instance => instance.instanceId).sort(),
    )
    assert.equal(after.services.get('s')?.requested, 2)
    await assert.rejects(successor.scale('s', 9, { term: FENCE.term - 1 }), hasCode('WTR_FENCED'))
    const [victim] = adopted
    assert.ok(victim)
    assert.deepEqual(await successor.kill({ ...victim, graceMs: 5000, reason: 'adopted' }, FENCE), { kind: 'killed' })
    assert.equal((await after.untilEnded('s', victim.instanceId)).state, 'killed')
  },
}

/** A short grace period, so that the health check rules take effect within seconds. */
const GRACE_SECS = 2

function checkOften(definition: ServiceDefinition): ServiceDefinition {
  const changes = { 'health-check-interval-secs': 0.1, 'grace-period-secs': GRACE_SECS }
  return { ...definition, effective: { ...definition.effective, ...changes } }
}

/** The time for which a `stubborn` instance outlives SIGTERM at least. */
const STOP_MS = 500

function limitToOne(definition: ServiceDefinition): ServiceDefinition {
  return { ...definition, effective: { ...definition.effective, 'max-instances': 1 } }
}

/** Waits for the instance after a `stubborn` one, and checks that it did not start while that one could still run. */
async function untilSuccessor(view: SchedulerView, old: InstanceRecord, stoppedAtMs: number): Promise<void> {
  await view.until('another instance', () => view.instances('s').some(it => it.instanceId !== old.instanceId))
  assert.ok(performance.now() - stoppedAtMs >= STOP_MS - 1, 'the next instance waited for the end of the old one')
}

function hasCode(code: string): (error: unknown) => boolean {
  return error => {
    assert.ok(error instanceof WaiterError, `a WaiterError, not ${String(error)}`)
    assert.equal(error.code, code)
    return true
  }
}
