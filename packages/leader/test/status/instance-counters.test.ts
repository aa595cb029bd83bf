import type { InstanceRecord } from '@waiter/schedulers'
import t from 'tap'
import { COUNTED_SERVICES_MAX, InstanceCounters } from '../../src/leader/instance-counters.ts'
import { SLEEP_LOGS_MAX, SleepLog } from '../../src/scaling/sleep-log.ts'

const STARTING = { serviceId: 's', state: 'starting', startedAtMs: 0, healthyAtMs: null, endedAtMs: null, flags: [] }
const SERVICE = { id: 's', references: { tokenNames: ['shop'] }, staleness: undefined, deletion: undefined }

t.test('each start and failure counts once, with its reason', async t => {
  const counters = new InstanceCounters({ findService: () => SERVICE, findWrittenAt: () => 1 })
  const known = new Map<string, InstanceRecord>()
  const report = (instanceId: string, changes: Partial<InstanceRecord> = {}): void => {
    const record = { ...STARTING, instanceId, ...known.get(instanceId), ...changes } as InstanceRecord
    counters.observe(record, known)
    known.set(instanceId, record)
  }
  report('a')
  report('a', { state: 'healthy', healthyAtMs: 2_000 })
  report('b')
  report('a', { state: 'failed', endedAtMs: 3_000, flags: ['memory-limit-exceeded'] })
  report('a')
  report('c')
  report('b', { state: 'killed', endedAtMs: 4_000 })
  report('c', { state: 'failed', endedAtMs: 5_000, flags: ['never-passed-health-checks'] })
  known.clear()
  report('d')
  const [counts] = counters.list()
  t.strictSame(counts?.starts, { first: 2, 'scale-up': 1, replacement: 1 })
  t.strictSame(counts?.failures, { memory: 1, 'start-timeout': 1 })
  t.has(counts?.startTimes, { counts: [0, 0, 0, 1, 1, 1, 1, 1], count: 1, sum: 2 })
})

t.test('counters outlive a service only while an unchanged token leads to it', async t => {
  const standby = [['s', { memMb: 0, seconds: 1, savedStarts: 0 }]] as const
  const cases: [what: string, changes: object, writtenAtMs: number | undefined, tokens: string[][]][] = [
    ['idle', {}, 1, [['shop']]],
    ['its token is deleted later', {}, undefined, []],
    ['its token is written later', {}, 2, []],
    ['superseded', { staleness: {} }, 1, []],
    ['stopped by a user', { deletion: { isUnconditional: true } }, 1, []],
    ['without a token', { references: { tokenNames: [] } }, 1, []],
  ]
  for (const [what, changes, writtenAtMs, tokens] of cases) {
    const token: { writtenAtMs: number | undefined } = { writtenAtMs: 1 }
    const counters = new InstanceCounters({ findService: () => undefined, findWrittenAt: () => token.writtenAtMs })
    counters.observe({ ...STARTING, instanceId: 'a' } as unknown as InstanceRecord, new Map())
    counters.forget({ ...SERVICE, ...changes })
    token.writtenAtMs = writtenAtMs
    t.strictSame(
      counters.list(standby).map(counts => counts.tokens),
      tokens,
      what,
    )
  }
})

t.test('a bottleneck is listed while it lasts, also of a service that this leader has not started', async t => {
  const counters = new InstanceCounters({ findService: () => SERVICE, findWrittenAt: () => 1 })
  t.match(counters.list([], new Set(['s'])), [{ serviceId: 's', isAtBottleneck: true }])
  t.match(counters.list(), [{ serviceId: 's', isAtBottleneck: false }])
})

t.test('services that come and go do not push out the counters of one that keeps running', async t => {
  const counters = new InstanceCounters({ findService: () => SERVICE, findWrittenAt: () => 1 })
  const start = (serviceId: string): void =>
    counters.observe({ ...STARTING, serviceId, instanceId: 'a' } as unknown as InstanceRecord, new Map())
  start('s')
  counters.forget(SERVICE)
  start('s')
  for (let index = 0; index < COUNTED_SERVICES_MAX; index++) {
    start(`short-${index}`)
    counters.forget({ ...SERVICE, id: `short-${index}` })
  }
  t.match(counters.list().slice(0, 2), [{ serviceId: 's', starts: { first: 2 } }, { serviceId: 'short-1' }])
  for (let index = 0; index < COUNTED_SERVICES_MAX; index++) start(`long-${index}`)
  t.equal(counters.list().length, COUNTED_SERVICES_MAX, 'the limit also holds if all of them run')
})

t.test('a service on standby keeps its figures, however many others fall asleep', async t => {
  const sleeps = new SleepLog()
  for (const id of ['s', 'ended']) {
    sleeps.fallAsleep(id, 0)
    sleeps.noteMemory(id, 64, 0)
  }
  sleeps.noteMemory('ended', undefined, 1_000)
  for (let index = 0; index < SLEEP_LOGS_MAX; index++) sleeps.fallAsleep(`other-${index}`, 1_000)
  t.strictSame([...sleeps.count(2_000)], [['s', { memMb: 64, seconds: 2, savedStarts: 0 }]])
})
