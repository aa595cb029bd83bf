import type { InstanceRecord } from '@waiter/schedulers'
import { VirtualClock } from '@waiter/testkit/clock'
import { createInstanceRecord } from '@waiter/testkit/memory-scheduler'
import t from 'tap'
import { recordOf, trackInstance } from '../../src/services/tracked-instance.ts'

const HOUR = 3_600_000

t.test('converts instance times to the clock of the leader, and displays those of the host', async t => {
  const clock = new VirtualClock()
  const beganMs = clock.nowMs()
  const told = createInstanceRecord('s.1', 's', 'starting', clock.wallMs() - 500)
  let instance = trackInstance(told, clock)
  t.equal(instance.startedAtMs, beganMs - 500)
  const hear = (changes: Partial<InstanceRecord>): void => {
    instance = trackInstance({ ...recordOf(instance), ...changes }, clock, instance)
  }
  await clock.advance(1_000)
  clock.setWallClock(-HOUR)
  hear({ state: 'healthy', healthyAtMs: clock.wallMs() })
  await clock.advance(1_000)
  clock.setWallClock(2 * HOUR)
  hear({ state: 'failed', endedAtMs: clock.wallMs() })
  await clock.advance(1_000)
  hear({ message: 'seen again' })
  t.match(instance, { startedAtMs: beganMs - 500, healthyAtMs: beganMs + 1_000, endedAtMs: beganMs + 2_000 })
  t.match(recordOf(instance), {
    message: 'seen again',
    startedAtMs: told.startedAtMs,
    healthyAtMs: beganMs + 1_000 - HOUR,
    endedAtMs: beganMs + 2_000 + HOUR,
  })
  t.notOk('reported' in recordOf(instance))
})
