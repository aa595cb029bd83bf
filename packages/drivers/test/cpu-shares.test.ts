import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { CpuShares } from '../src/process/cpu/cpu-shares.ts'
import { findCpuPlace, ServiceCgroups } from '../src/process/cpu/service-cgroups.ts'

const mount = (name: string): string => `33 32 0:30 / /cg/${name} rw - cgroup cgroup rw,${name}`
const DELEGATED = { '/unit/cgroup.type': 'domain' }

for (const [story, version, folder, membership, files, want] of [
  ['version 1: below the own one', 1, '/cg/memory', '1:cpu:/a', {}, '/cg/cpu/a'],
  ['version 1 without the controller', 1, '/cg/memory', '4:memory:/', {}, undefined],
  ['version 1 with one hierarchy for both', 1, '/cg/cpu', '1:cpu,memory:/', {}, undefined],
  ['version 2: delegated', 2, '/unit', '', { ...DELEGATED, '/unit/cgroup.controllers': 'cpu memory' }, '/unit'],
  [
    'version 2: not delegated',
    2,
    '/unit',
    '',
    { ...DELEGATED, '/unit/cgroup.controllers': 'cpuset memory' },
    undefined,
  ],
  ['version 2: enabled on the machine', 2, '/cg', '', { '/cg/cgroup.subtree_control': 'cpu memory' }, '/cg'],
  ['version 2: not enabled on the machine', 2, '/cg', '', { '/cg/cgroup.controllers': 'cpu memory' }, undefined],
] as const)
  t.test(`finds the parent of the services' cgroups: ${story}`, async t => {
    const read = (path: string): string | undefined => (files as Record<string, string>)[path]
    t.equal(findCpuPlace({ version, folder }, { membership, mounts: mount('cpu'), read })?.folder, want)
  })

t.test(
  'with version 2, a user gets a share of the CPU and a limit on processes, and instances one on memory',
  async t => {
    const folder = t.testdir()
    const cgroups = new ServiceCgroups({ version: 2, folder }, 'all', { folder, max: 99 })
    const provided = cgroups.provide({ name: 's', user: 'alice', identity: null, weight: 0.1 })
    t.strictSame(provided, cgroups.list())
    const user = relative(folder, dirname(provided[0]!))
    const want = {
      'cgroup.subtree_control': '+cpu +pids',
      'all/cpu.weight': '50',
      'all/cgroup.subtree_control': '+cpu +memory +pids',
      [`${user}/pids.max`]: '99',
      [`${user}/cgroup.subtree_control`]: '+cpu +memory',
      [`${user}/s/cpu.weight`]: '10',
      [`${user}/s/cgroup.subtree_control`]: '+memory',
    }
    for (const [file, text] of Object.entries(want)) t.equal(readFileSync(join(folder, file), 'utf8'), text, file)
  },
)

function createInstance(answer: () => Promise<boolean> = async () => true) {
  const divisors: number[] = []
  const record = { instanceId: 's.1', healthyAtMs: 1 as number | null, endedAtMs: null as number | null }
  const shareCpu = (divisor: number): Promise<boolean> => {
    divisors.push(divisor)
    return answer()
  }
  return { record, workload: { shareCpu }, divisors }
}

t.test('the weight of a service is divided among the instances that serve', async t => {
  const clock = new VirtualClock()
  const shares = new CpuShares(clock, silentLogger)
  const [first, starting] = [createInstance(), createInstance()]
  starting.record.healthyAtMs = null
  const others = Array.from({ length: 8 }, () => createInstance())
  for (const count of [0, 3, 4, 8, 0]) {
    shares.divide([first, starting, ...others.slice(0, count)])
    await clock.advance(2_000)
  }
  t.strictSame([first.divisors, starting.divisors], [[1, 4, 8, 1], []])
})

t.test('a change that is put off is repeated ten times at most, and one that fails is not', async t => {
  const clock = new VirtualClock()
  const instances = [createInstance(async () => false), createInstance(() => Promise.reject(new Error('no')))]
  new CpuShares(clock, silentLogger).divide(instances)
  await clock.advance(60_000)
  t.strictSame(
    instances.map(({ divisors }) => divisors.length),
    [10, 1],
  )
})
