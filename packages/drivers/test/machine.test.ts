import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { CgroupFacts } from '../src/process/cgroup-place.ts'
import { findShell, requireMachine } from '../src/process/machine-needs.ts'
import { findCpuLimits, findMemoryLimits, readMachineSize } from '../src/process/machine-size.ts'

const V1 = [
  '30 25 0:26 /docker/3f2 /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory',
  '31 25 0:27 /docker/3f2 /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct',
].join('\n')
const V2 = '30 25 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw'
const MIB = 2 ** 20

for (const [story, membership, mounts, files, cpus, memory] of [
  [
    'a container, version 1',
    '4:memory:/docker/3f2\n3:cpu,cpuacct:/docker/3f2\n0::/docker/3f2',
    V1,
    {
      '/sys/fs/cgroup/memory/memory.stat': `cache 0\nhierarchical_memory_limit ${512 * MIB}\n`,
      '/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us': '50000\n',
      '/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us': '100000\n',
    },
    [0.5],
    [512 * MIB],
  ],
  [
    'no limits, version 1',
    '4:memory:/docker/3f2\n3:cpu,cpuacct:/docker/3f2',
    V1,
    {
      '/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us': '-1\n',
      '/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us': '100000\n',
    },
    [],
    [],
  ],
  [
    'a service of systemd with a part of its own, version 2',
    '0::/system.slice/waiter.service/waiter',
    V2,
    {
      '/sys/fs/cgroup/system.slice/waiter.service/waiter/memory.max': 'max\n',
      '/sys/fs/cgroup/system.slice/waiter.service/memory.max': `${2048 * MIB}\n`,
      '/sys/fs/cgroup/system.slice/waiter.service/cpu.max': '150000 100000\n',
      '/sys/fs/cgroup/system.slice/cpu.max': 'max 100000\n',
    },
    [1.5],
    [2048 * MIB],
  ],
  ['no cgroups', '', '', {}, [], []],
] as const) {
  t.test(`limits of the machine: ${story}`, async t => {
    const facts: CgroupFacts = { membership, mounts, read: path => (files as Record<string, string>)[path] }
    t.strictSame(findCpuLimits(facts), cpus)
    t.strictSame(findMemoryLimits(facts), memory)
    const size = readMachineSize(facts)
    t.ok(size.cpus > 0 && size.cpus <= (cpus[0] ?? 4096), 'cores')
    t.ok(size.memMb > 0 && size.memMb * MIB <= (memory[0] ?? 2 ** 50), 'memory')
  })
}

t.test('missing requirements of the machine are named', async t => {
  requireMachine()
  t.throws(() => requireMachine(null), { code: 'WTR_MACHINE', message: /install the package bash/ })
  const hidden = (): string => {
    throw Object.assign(new Error('no'), { code: 'ENOENT' })
  }
  t.throws(() => requireMachine('/bin/bash', hidden), { code: 'WTR_MACHINE', message: /\(ENOENT\).*ProcSubset=pid/ })
  t.throws(() => requireMachine('/bin/bash', hidden, 'darwin'), { message: /need Linux, and this is darwin/ })
})

t.test('Bash is searched for at its usual path, then in the PATH', async t => {
  const home = t.testdir({ none: {}, plain: { bash: '' }, good: { bash: '' } })
  chmodSync(join(home, 'good/bash'), 0o755)
  const path = `none:${home}/none:${home}/plain:${home}/good`
  t.equal(findShell(path, join(home, 'none/bash')), join(home, 'good/bash'))
  t.equal(findShell(path, join(home, 'good/bash')), join(home, 'good/bash'))
  t.equal(findShell(`${home}/plain`, join(home, 'none/bash')), null)
})
