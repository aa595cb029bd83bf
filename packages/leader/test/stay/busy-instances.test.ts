import type { InstanceRecord, Scheduler } from '@waiter/schedulers'
import { createInstanceRecord } from '@waiter/testkit/memory-scheduler'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { BusyInstances } from '../../src/scheduler/busy-instances.ts'
import { ManagedService } from '../../src/services/managed-service.ts'

const MINUTE = 60_000

function setUp() {
  const service = new ManagedService(createExampleDefinition('s', 'serve'), 0)
  const told: (readonly [instanceId: string, forMs: number])[] = []
  const noteBusy: Scheduler['noteBusy'] = ({ instanceId }, forMs) => void told.push([instanceId, forMs])
  const busy = new BusyInstances({ noteBusy } as Scheduler)
  const check = (
    instanceId: string,
    problem: 'timeout' | null,
    more: Partial<InstanceRecord> = {},
    status = 200,
  ): void =>
    busy.observe({
      ...createInstanceRecord(instanceId, 's', 'healthy', 0),
      ...more,
      findings: { check: { path: '/status', port: 1, status: problem === null ? status : null, problem } },
    })
  /** What a router reports at a time; undefined: it is of an earlier release. */
  const report = (
    nowMs: number,
    unansweredMs: number | undefined,
    routerId = 'a',
    slowestSuccessMs = 0,
    inUse = 1,
  ): void =>
    service.loads.set(
      routerId,
      {
        serviceId: 's',
        outstanding: 1,
        waiting: 0,
        total: 1,
        lastRequestMs: 0,
        finished: 0,
        failed: 0,
        latencyCounts: [],
        slowestSuccessMs,
        instances: [{ instanceId: 's.1', inUse, consecutiveFailures: 0, unansweredMs }],
      },
      { nowMs: () => nowMs, wallMs: () => nowMs },
    )
  const review = (nowMs: number): readonly (readonly [string, number])[] => {
    told.length = 0
    busy.review(service, nowMs)
    return [...told]
  }
  return { check, report, review }
}

t.test('tells the scheduler how long an instance with a timed-out health check is busy', async t => {
  const { check, report, review } = setUp()
  report(0, 0)
  t.strictSame(review(10_000), [], 'nothing is said of one that answers')
  check('s.1', 'timeout')
  check('s.2', 'timeout')
  t.strictSame(review(10_000), [['s.1', MINUTE - 10_000]], 'on the other one nothing runs')
  t.strictSame(review(11_000), [], 'it knows')
  t.strictSame(review(16_000), [['s.1', MINUTE - 16_000]], 'it may have been lost')
  report(17_000, 0)
  t.strictSame(review(17_000), [['s.1', MINUTE]], 'the request was answered, and another one runs')
  t.strictSame(review(80_000), [], 'that takes too long by now')
  check('s.1', null)
  check('s.1', 'timeout')
  report(90_000, 0)
  t.strictSame(review(90_000), [['s.1', MINUTE]], 'a new time-out is a new question')
  check('s.1', 'timeout', { endedAtMs: 1 })
  t.strictSame(review(100_000), [])
})

t.test('an instance that answers its health check with 429 may be busy too', async t => {
  const { check, report, review } = setUp()
  report(0, 0)
  check('s.1', null, {}, 503)
  t.strictSame(review(0), [])
  check('s.1', null, {}, 429)
  t.strictSame(review(0), [['s.1', MINUTE]])
})

t.test('uses the longest wait at any router, and the slowest recent request of the service', async t => {
  const { check, report, review } = setUp()
  check('s.1', 'timeout')
  report(0, undefined)
  t.strictSame(review(0), [], 'a router of an earlier release does not say')
  report(0, 5_000)
  report(0, 50_000, 'b', 2 * MINUTE)
  t.strictSame(review(0), [['s.1', 4 * MINUTE - 50_000]])
})

t.test('a router that borrows a slot reports whether the instance is still sending', async t => {
  const { check, report, review } = setUp()
  check('s.1', 'timeout')
  report(0, 2 * MINUTE)
  t.strictSame(review(0), [])
  report(0, 7_000, 'b', 0, 0)
  t.strictSame(review(0), [['s.1', MINUTE - 7_000]])
})

t.test('caps the remaining busy time when the request ends', async t => {
  const { check, report, review } = setUp()
  check('s.1', 'timeout')
  report(0, 0, 'a', 30 * MINUTE)
  t.strictSame(review(0), [['s.1', 60 * MINUTE]])
  report(1_000, undefined, 'a', 0, 0)
  t.strictSame(review(1_000), [['s.1', MINUTE]])
  t.strictSame(review(10_000), [])
})
