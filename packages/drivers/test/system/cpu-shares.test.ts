import { existsSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import type { InstanceRecord } from '../../../schedulers/src/scheduler.ts'
import { locateCgroup, readCgroupFacts } from '../../src/process/cgroup-place.ts'
import { listThreads } from '../../src/process/cpu/cpu-activity.ts'
import { findCpuPlace } from '../../src/process/cpu/service-cgroups.ts'
import { CGROUP_PLACE } from '../support/cgroup-modes.ts'
import { healthyCommand } from '../support/commands.ts'
import { FENCE, openScheduler } from '../support/open.ts'

const pidOf = (instance: InstanceRecord): number => Number(instance.extra['shell-scheduler/pid'])
const hasAutogroups = existsSync('/proc/self/autogroup')

t.test('without cgroups, instances become nicer as their number grows, and Waiter does not', async t => {
  const { scheduler, view } = await openScheduler(t, { cgroupPlace: null })
  const readOwn = () => [getPriority(), hasAutogroups && readFileSync('/proc/self/autogroup', 'utf8')]
  const own = readOwn()
  const hasGroupNice = (pid: number, steps: number): boolean =>
    !hasAutogroups || readFileSync(`/proc/${pid}/autogroup`, 'utf8').endsWith(` nice ${steps}\n`)
  const hasNice = (pid: number, steps: number): boolean =>
    hasGroupNice(pid, steps) && listThreads(pid).every(id => getPriority(id) === Math.min(19, getPriority() + steps))

  await scheduler.create(createExampleDefinition('s', healthyCommand()), 1, FENCE)
  const [first = 0] = (await view.untilHealthy('s', 1)).map(pidOf)
  await eventually(() => hasNice(first, 3) || undefined, 'half the weight')
  await scheduler.scale('s', 2, FENCE)
  const both = await view.untilHealthy('s', 2)
  await eventually(() => both.every(one => hasNice(pidOf(one), 6)) || undefined, 'a quarter of the weight each')
  await scheduler.kill({ ...both.find(one => pidOf(one) !== first)!, graceMs: 0, reason: 'Test' }, FENCE)
  await eventually(() => hasGroupNice(first, 3) || undefined, 'half the weight again')
  t.strictSame(readOwn(), own)
})

t.test('the time that an instance waits for a core is measured', async t => {
  const { scheduler, view } = await openScheduler(t)
  // Two processes compute on one core, so one of them waits all the time.
  const core = /^Cpus_allowed_list:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]
  const spin = `taskset -c ${core} bash -c 'while :; do :; done'`
  await scheduler.create(createExampleDefinition('s', `${spin} & ${spin}`), 1, FENCE)
  await view.until('it runs', () => view.instances('s')[0])
  let waitedMs = 0
  await eventually(async () => {
    waitedMs += (await scheduler.takeUsage())[0]?.cpuWaitMs ?? 0
    return waitedMs >= 200 || undefined
  }, 'a wait of 200 ms')
  t.ok(waitedMs >= 200)
})

const cpuPlace = CGROUP_PLACE && findCpuPlace(CGROUP_PLACE, readCgroupFacts())
const skip = cpuPlace === null && 'optional: this user may not use the CPU controller'

t.test(
  'with cgroups, the instances of a service share one, which is removed with the last of them',
  { skip },
  async t => {
    const { scheduler, view } = await openScheduler(t)
    const isV1 = cpuPlace?.version === 1
    const serviceCgroupOf = (instance: InstanceRecord): string => {
      const facts = { ...readCgroupFacts(), membership: readFileSync(`/proc/${pidOf(instance)}/cgroup`, 'utf8') }
      return isV1 ? String(locateCgroup(facts, 'cpu')) : dirname(String(locateCgroup(facts)))
    }
    await scheduler.create(createExampleDefinition('a', healthyCommand()), 2, FENCE)
    await scheduler.create(createExampleDefinition('b', healthyCommand()), 1, FENCE)
    const folders = [...(await view.untilHealthy('a', 2)), ...(await view.untilHealthy('b', 1))].map(serviceCgroupOf)
    const all = dirname(String(folders[0]))
    t.strictSame(folders, [join(all, 'a'), join(all, 'a'), join(all, 'b')])
    t.strictSame([dirname(all), basename(all).startsWith('waiter-services-')], [cpuPlace?.folder, true])
    t.equal(readFileSync(join(all, isV1 ? 'cpu.shares' : 'cpu.weight'), 'utf8'), isV1 ? '512\n' : '50\n')
    await scheduler.delete('a', FENCE)
    t.strictSame(folders.map(existsSync), [false, false, true])
    await scheduler.kill({ ...view.instances('b')[0]!, graceMs: 0, reason: 'Test' }, FENCE)
    await eventually(() => !existsSync(all) || undefined, 'the cgroups to go')
  },
)
