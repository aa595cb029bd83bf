import { silentLogger } from '@waiter/base'
import type { InstanceRecord, StandbyRecord } from '@waiter/schedulers'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { readHostMemory } from '../src/process/host-memory.ts'
import { HostStandby, type StandbyInstance } from '../src/process/host-standby.ts'

const MIB = 2 ** 20
const NOTE = { sinceMs: 0, lastRequestMs: 0, wakes: 0, sleptSeconds: 0 }

class FakeInstance implements StandbyInstance {
  record = {} as InstanceRecord
  isActive = true
  isStopping = false
  memMb: number | null
  cpuMs = 0
  memoryReads = 0
  readonly workload = {
    readCpuMs: async () => this.cpuMs,
    readMemoryBytes: async () => {
      this.memoryReads += 1
      return this.memMb === null ? null : this.memMb * MIB
    },
  }

  constructor(memMb: number | null) {
    this.memMb = memMb
  }

  setStandby(standby: StandbyRecord | undefined): void {
    this.record = (standby === undefined ? {} : { standby }) as InstanceRecord
  }
}

function openHost() {
  const clock = new VirtualClock()
  const memory = { totalMb: 1_000, availableMb: 500, stalledShare: 0, startingMb: 0 }
  const options = { clock, log: silentLogger, readHostMemory: () => memory, startingMemMb: () => memory.startingMb }
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) await clock.advance(1_000)
  }
  return { host: new HostStandby(options), memory, pass }
}

t.test('the host measures the memory and the CPU use of an instance on standby', async t => {
  const { host, pass } = openHost()
  t.notOk(await host.set(new FakeInstance(null), NOTE), 'an instance that cannot be measured is refused')
  const instance = new FakeInstance(20.2)
  t.ok(await host.set(instance, NOTE))
  t.strictSame(instance.record.standby, { note: NOTE, place: 'this host', memMb: 21 })
  await pass(61)
  t.equal(instance.record.standby?.cpus, 0)
  t.equal(instance.memoryReads, 2, 'memory is not measured again while the instance does not run')

  Object.assign(instance, { memMb: 30, cpuMs: 12_000 })
  await pass(60)
  t.hasStrict(instance.record.standby, { memMb: 30, cpus: 0.2 })
  t.ok(await host.set(instance, null))
  instance.cpuMs += 1
  await pass(20)
  t.equal(instance.record.standby, undefined)
})

t.test('a host that is short of memory reports how much standby may keep', async t => {
  const { host, memory, pass } = openHost()
  const [large, small] = [new FakeInstance(200), new FakeInstance(50)]
  for (const instance of [large, small]) await host.set(instance, NOTE)
  const limitAfter = async (change: Partial<typeof memory>): Promise<number | undefined> => {
    Object.assign(memory, change)
    await pass(1)
    return small.record.standby?.placeMemMbMax
  }
  t.equal(await limitAfter({ availableMb: 100 }), undefined, 'a tenth is free')
  t.equal(await limitAfter({ availableMb: 70 }), 220)
  t.equal(await limitAfter({ availableMb: 500, startingMb: 500 }), 150, 'a starting instance needs its mem')
  t.equal(await limitAfter({ startingMb: 900 }), 0)
  t.equal(await limitAfter({ startingMb: 0, stalledShare: 0.3 }), 249, 'under pressure one instance must go')
  Object.assign(large, { isActive: false, isStopping: true })
  t.equal(await limitAfter({}), undefined, 'the next one waits until the first has ended')
  large.isStopping = false
  t.equal(await limitAfter({}), 49)
})

t.test('the memory of a host is that of the machine, or of a tighter cgroup', async t => {
  const read = (membership: string, mounts: string, files: Record<string, string>) =>
    readHostMemory({ membership, mounts, read: path => files[path] }, { total: 8_000 * MIB, available: 6_000 * MIB })
  const v2 = '30 25 0:26 / /cg rw - cgroup2 cgroup2 rw'
  t.strictSame(
    read('0::/a', v2, { '/cg/a/memory.max': 'max\n', '/proc/pressure/memory': 'some avg10=25.00 avg60=1.00' }),
    {
      totalMb: 8_000,
      availableMb: 6_000,
      stalledShare: 0.25,
    },
  )
  const limited = { totalMb: 1_000, availableMb: 300, stalledShare: 0 }
  const parent = {
    '/cg/a/memory.max': `${1_000 * MIB}\n`,
    '/cg/a/memory.current': `${900 * MIB}\n`,
    '/cg/a/memory.stat': `anon 1\ninactive_file ${200 * MIB}\n`,
  }
  t.strictSame(read('0::/a/main', v2, parent), limited)
  const v1 = {
    '/cg/memory.limit_in_bytes': `${1_000 * MIB}\n`,
    '/cg/memory.usage_in_bytes': `${900 * MIB}\n`,
    '/cg/memory.stat': `inactive_file 0\ntotal_inactive_file ${200 * MIB}\n`,
  }
  t.strictSame(read('4:memory:/a', '30 25 0:26 /a /cg ro - cgroup cgroup rw,memory', v1), limited)
})
