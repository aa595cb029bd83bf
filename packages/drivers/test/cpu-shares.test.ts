import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { CpuShares } from '../src/process/cpu/cpu-shares.ts'
import { HeavyUsers } from '../src/process/cpu/heavy-users.ts'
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
    const cgroups = new ServiceCgroups({ version: 2, folder }, 'all', { pids: { folder, max: 99 }, usage: folder })
    const provided = cgroups.provide({ name: 's', user: 'alice', identity: null, weight: 0.1 })
    t.strictSame(provided, cgroups.list())
    const user = relative(folder, dirname(provided[0]!))
    const want = {
      'cgroup.subtree_control': '+cpu +memory +pids',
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
  const crowds: number[] = []
  const shareCpu = (divisor: number, crowd: number): Promise<boolean> => {
    crowds.push(crowd)
    divisors.push(divisor)
    return answer()
  }
  return { record, workload: { shareCpu }, divisors, crowds }
}

t.test('the weight of a service is divided among the instances that serve', async t => {
  const clock = new VirtualClock()
  const shares = new CpuShares(clock, silentLogger)
  const [first, starting] = [createInstance(), createInstance()]
  starting.record.healthyAtMs = null
  const others = Array.from({ length: 8 }, () => createInstance())
  for (const count of [0, 3, 4, 8, 0]) {
    shares.divide('s', [first, starting, ...others.slice(0, count)])
    await clock.advance(2_000)
  }
  t.strictSame([first.divisors, starting.divisors], [[1, 4, 8, 1], []])
})

t.test('many services lower the weight of all, until they have ended', async t => {
  const clock = new VirtualClock()
  const shares = new CpuShares(clock, silentLogger)
  const first = createInstance()
  shares.divide('first', [first])
  const others = Array.from({ length: 99 }, () => createInstance())
  for (const [services, crowd] of [
    [5, 1],
    [6, 2],
    [11, 2],
    [12, 4],
    [100, 4],
    [1, 1],
  ] as const) {
    for (const [at, other] of others.entries()) shares.divide(`s${at}`, at < services - 1 ? [other] : [])
    await clock.advance(60_000)
    t.equal(first.crowds.at(-1), crowd, `${services} services`)
  }
  t.strictSame(first.divisors, [1, 1, 1, 1])
})

t.test('a change that is put off is repeated ten times at most, and one that fails is not', async t => {
  const clock = new VirtualClock()
  const instances = [createInstance(async () => false), createInstance(() => Promise.reject(new Error('no')))]
  new CpuShares(clock, silentLogger).divide('s', instances)
  await clock.advance(60_000)
  t.strictSame(
    instances.map(({ divisors }) => divisors.length),
    [10, 1],
  )
})

/** Lets users compute for a look of 250 ms on two cores, and returns the heavy ones. What they leave is idle. */
function watchUsers(): (cores: Record<string, number>, coresOfWaiter?: number) => string {
  const usedMs = new Map<string, number>()
  let [atMs, idleMs] = [0, 0]
  const heavy = new HeavyUsers({ cores: 2, readIdleMs: () => idleMs })
  return (cores, coresOfWaiter = 0) => {
    atMs += 250
    idleMs += 250 * Object.values(cores).reduce((rest, used) => rest - used, 2 - coresOfWaiter)
    for (const [user, used] of Object.entries(cores)) usedMs.set(user, (usedMs.get(user) ?? 0) + 250 * used)
    return [...heavy.find(new Map(usedMs), atMs)].join()
  }
}

for (const [story, cores, coresOfWaiter, want] of [
  ['a lone user', { bob: 2 }, 0, ''],
  ['an idle host', { alice: 0, bob: 0 }, 0, ''],
  ['a host with room', { alice: 0, bob: 1.2 }, 0, ''],
  ['a full host', { alice: 0.2, bob: 1.8 }, 0, 'bob'],
  ['a host that Waiter helps to fill', { alice: 0.1, bob: 0.9 }, 1, 'bob'],
  ['rivals who are nearly equal', { alice: 0.9, bob: 1.1 }, 0, 'alice,bob'],
  ['two rivals and a light user', { alice: 0.3, bob: 0.8, carol: 0.9 }, 0, 'bob,carol'],
] as const)
  t.test(`finds the users who take all of their share of the CPU: ${story}`, async t => {
    const look = watchUsers()
    t.strictSame([look(cores, coresOfWaiter), look(cores, coresOfWaiter)], ['', want])
  })

t.test('a heavy user gives way to a new rival for one look, and turns light after a rest', async t => {
  const look = watchUsers()
  look({ alice: 0, bob: 2 })
  const looks = [look({ alice: 0, bob: 2 }), look({ alice: 2, bob: 0 })]
  for (let count = 0; count < 20; count++) looks.push(look({ alice: 1, bob: 1 }))
  t.strictSame([...new Set(looks)], ['bob', 'alice,bob'])
  t.equal(Array.from({ length: 5 }, () => look({ alice: 2, bob: 0 })).at(-1), 'alice')
})

t.test('a light user stays light while Waiter takes nearly everything', async t => {
  const look = watchUsers()
  for (let count = 0; count < 2; count++) look({ alice: 0.2, bob: 1.8 })
  t.equal(look({ alice: 0.2, bob: 0.1 }, 1.7), 'bob')
})

t.test('a heavy user becomes idle for Linux, or gets a low weight where it lacks that', async t => {
  const folder = t.testdir({
    all: { new: { 'cpu.idle': '0', 'cpu.stat': 'usage_usec 7000\nuser_usec 1\n' }, old: { 'cpu.weight': '100' } },
  })
  const cgroups = new ServiceCgroups({ version: 2, folder }, 'all', { usage: folder })
  t.strictSame(Object.fromEntries(cgroups.readUsedMs()), { new: 7, old: 0 })
  for (const [heavy, want] of [
    [
      ['new', 'old'],
      ['1', '3'],
    ],
    [[], ['0', '100']],
  ]) {
    cgroups.putLast(new Set(heavy))
    t.strictSame(
      ['new/cpu.idle', 'old/cpu.weight'].map(file => readFileSync(join(folder, 'all', file), 'utf8')),
      want,
    )
  }
})
