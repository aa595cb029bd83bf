import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { ContainerUsage } from '../src/containers/run/container-usage.ts'
import { createService } from '../src/kubernetes/state/kube-service.ts'
import { PodUsage } from '../src/kubernetes/state/pod-usage.ts'
import type { CgroupMemory } from '../src/process/cgroup.ts'
import { HostUsage, type MeasuredInstance } from '../src/process/host-usage.ts'
import type { ProcessStat } from '../src/process/process-table.ts'
import { type PendingReading, UsageMeter, type UsageReading } from '../src/process/usage-meter.ts'

const MIB = 1024 * 1024
const reading = (mem: number, peak: number, cpuMs: number): UsageReading => ({
  memBytes: mem * MIB,
  peakBytes: peak * MIB,
  cpuMs,
})

t.test('the memory of a cgroup leaves out the cache, and keeps the peak between two readings', async t => {
  let cgroup: CgroupMemory | null = null
  const meter = new UsageMeter(() => cgroup)
  for (const [story, [used, cache, peak], ticks, wanted] of [
    ['a start', [50, 10, 50], [3, 0], reading(40, 40, 30)],
    ['a spike that has passed', [50, 10, 210], [5, 4], reading(40, 200, 90)],
    ['a cache that fills the cgroup', [512, 470, 512], [6, 4], reading(42, 200, 100)],
    ['a cache that has been dropped', [42, 0, 512], [7, 4], reading(42, 200, 110)],
    ['an instance that has not run', [99, 0, 512], [7, 4], reading(42, 200, 110)],
    ['an orphan that took its time with it', [42, 0, 512], [2, 0], reading(42, 200, 110)],
    ['an exit', [1, 0, 600], undefined, reading(42, 600, 110)],
  ] as const) {
    cgroup = { usedBytes: used * MIB, cacheBytes: cache * MIB, peakBytes: peak * MIB }
    const processes = ticks ? [{ pid: -1, cpuTicks: ticks[0], childTicks: ticks[1] } as ProcessStat] : []
    t.strictSame(meter.read(processes), { ...wanted, cpuWaitMs: 0 }, story)
  }
  t.equal(new UsageMeter(() => null).read([]), null, 'nothing is known of an instance that was never seen')
})

function openHost() {
  const clock = new VirtualClock()
  const usage = new HostUsage(clock, silentLogger)
  const add = (serviceId: string, readUsage: () => PendingReading, isAdopted = false, isKilled = false) => {
    const flags = isKilled ? (['memory-limit-exceeded'] as const) : []
    const instance: MeasuredInstance = {
      record: { serviceId, startedAtMs: clock.wallMs(), flags },
      workload: { readUsage },
    }
    usage.follow(instance, isAdopted)
    return instance
  }
  return { clock, usage, add }
}

t.test('a report adds up the instances of a service, also those that have ended, and counts nothing twice', async t => {
  const { clock, usage, add } = openHost()
  add('s', () => reading(100, 120, 500))
  const stopped = add('s', async () => reading(50, 200, 70))
  add('adopted', () => reading(10, 10, 99_000), true)
  add('unknown', () => null)
  usage.finish(
    add('killed', () => null, false, true),
    64,
  )
  await clock.advance(1_000)
  await usage.measureLast(stopped)
  usage.finish(stopped, 256)
  await clock.advance(500)
  t.strictSame(await usage.take(), [
    { serviceId: 'killed', measuredMs: 1, cpuMs: 0, memMbMs: 64, peakMemMb: 64 },
    { serviceId: 's', measuredMs: 2_500, cpuMs: 570, memMbMs: 200_000, peakMemMb: 200 },
  ])
  await clock.advance(100)
  t.strictSame(await usage.take(), [
    { serviceId: 's', measuredMs: 100, cpuMs: 0, memMbMs: 10_000, peakMemMb: 120 },
    { serviceId: 'adopted', measuredMs: 100, cpuMs: 0, memMbMs: 1_000, peakMemMb: 10 },
  ])
})

t.test('an instance that exits after ten seconds is reported, and an older one is measured only on demand', async t => {
  const { clock, usage, add } = openHost()
  let readings = 0
  const brief = add('brief', () => reading(30, 30, 40))
  add('old', () => reading(1, 1, ++readings))
  await clock.advance(10_000)
  usage.finish(brief, 256)
  await clock.advance(3_600_000)
  t.equal(readings, 2)
  t.strictSame((await usage.take())[0], {
    serviceId: 'brief',
    measuredMs: 8_000,
    cpuMs: 40,
    memMbMs: 240_000,
    peakMemMb: 30,
  })
})

t.test('more than a thousand instances are measured in turns', async t => {
  const { usage, add } = openHost()
  for (let at = 0; at < 1_100; at++) add(`s${at}`, () => reading(1, 1, 0))
  t.equal((await usage.take()).length, 1_000)
  t.equal((await usage.take())[0]?.serviceId, 's1000')
})

t.test('a container whose cgroup is out of sight is measured by its engine, though not at once again', async t => {
  const clock = new VirtualClock()
  const stats = { inactive_file: 20 * MIB, active_file: 10 * MIB }
  const usages = [100 * MIB, 50 * MIB, 0]
  const container = new ContainerUsage({
    clock,
    identify: async () => ({ id: 'another-namespace', pid: process.pid }),
    readStats: async () => ({
      memory_stats: { usage: usages.shift() ?? 0, stats },
      cpu_stats: { cpu_usage: { total_usage: 7e6 } },
    }),
  })
  const seen = []
  for (const pauseMs of [0, 1_000, 10_000, 10_000]) {
    await clock.advance(pauseMs)
    seen.push(await container.read())
  }
  t.strictSame(seen, [reading(70, 70, 7), null, reading(20, 70, 7), null])
})

t.test('pods are measured by the metrics API, and a namespace without it is probed every ten minutes', async t => {
  const clock = new VirtualClock()
  const services = new Map<string, ReturnType<typeof createService>>()
  const calls: string[] = []
  const containers = [
    { name: 'proxy', usage: { cpu: '1', memory: '1Gi' } },
    { name: 'app', usage: { cpu: '250000000n', memory: '65536Ki' } },
  ]
  const get = async <T>(path: string): Promise<T> => {
    calls.push(path.replace('/apis/metrics.k8s.io/v1beta1/namespaces/', ''))
    if (path.includes('closed')) throw new Error('Forbidden')
    return {
      items: [{ metadata: { name: 'pod' }, containers }, { metadata: { name: 'foreign' }, containers }, {}],
    } as T
  }
  const usage = new PodUsage({ api: { get }, cache: { services }, clusterName: 'waiter', clock, log: silentLogger })
  t.strictSame([await usage.take(), calls], [[], []], 'no call without pods')
  for (const namespace of ['open', 'closed']) {
    const service = Object.assign(createService(namespace), { set: { uid: 'set', namespace } })
    const facts = { name: 'pod', namespace, ownerUid: 'set', runs: [] }
    service.pods.set('uid', { facts, instance: { record: { startedAtMs: clock.wallMs() } } } as never)
    services.set(namespace, service)
  }
  await clock.advance(20_000)
  t.strictSame(await usage.take(), [
    { serviceId: 'open', measuredMs: 20_000, cpuMs: 5_000, memMbMs: 1_280_000, peakMemMb: 64 },
  ])
  for (const pauseMs of [1_000, 20_000, 600_000]) {
    await clock.advance(pauseMs)
    await usage.take()
  }
  t.strictSame(calls, ['open/pods', 'closed/pods', 'open/pods', 'open/pods', 'closed/pods'])
})

t.test('the wait for a core is reported once', async t => {
  const { usage, add } = openHost()
  let cpuWaitMs = 700
  add('s', () => ({ ...reading(1, 1, 10), cpuWaitMs }))
  t.equal((await usage.take())[0]?.cpuWaitMs, 700)
  cpuWaitMs = 750
  t.equal((await usage.take())[0]?.cpuWaitMs, 50)
})
