import type { InstanceRecord } from '@waiter/schedulers'
import t from 'tap'
import { InstanceCounters } from '../src/leader/instance-counters.ts'

const STARTING = { serviceId: 's', state: 'starting', startedAtMs: 0, healthyAtMs: null, endedAtMs: null, flags: [] }

t.test('each start and failure counts once, with its reason', async t => {
  const counters = new InstanceCounters()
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
