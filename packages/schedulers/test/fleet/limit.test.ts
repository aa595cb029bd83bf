import { VirtualClock } from '@waiter/testkit/clock'
import { MemoryMachine, MemoryScheduler } from '@waiter/testkit/memory-scheduler'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { schedulerError } from '../../src/errors.ts'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'
import type { InstanceRecord } from '../../src/scheduler.ts'

const FENCE = { term: 3 }
const STOP_MS = 20_000
const ONE = createExampleDefinition('s', 'true', { 'max-instances': 1 })

/** Hosts with this much memory, on which an instance takes `STOP_MS` to stop. `lead` opens a new leader's fleet. */
function createHosts(t: Test, memories: readonly number[] = [4096, 4096]) {
  const clock = new VirtualClock()
  const program = { startsAs: () => 'healthy' as const, stopMs: () => STOP_MS }
  const hosts = memories.map((memMb, index) => {
    const hostId = `h${index}`
    const scheduler = new MemoryScheduler(new MemoryMachine({ clock, program, host: hostId, idPrefix: hostId }))
    return { hostId, scheduler, capacity: () => ({ cpus: 4, memMb }) }
  })
  const lead = async () => {
    const fleet = new FleetScheduler({ clock })
    fleet.setHosts(hosts)
    const view = new SchedulerView(fleet)
    t.teardown(() => fleet.stop())
    await clock.settle()
    const kill = async (): Promise<void> => {
      const [victim] = view.inState('s', 'healthy') as [InstanceRecord]
      void fleet.kill({ ...victim, graceMs: STOP_MS, reason: 'idle' }, FENCE)
      await clock.settle()
    }
    return { fleet, view, kill }
  }
  const running = async (): Promise<number[]> => {
    await clock.settle()
    return hosts.map(({ scheduler }) => scheduler.machine.running('s').length)
  }
  return { clock, hosts, lead, running }
}

for (const changesLeader of [false, true])
  t.test(
    `an instance that stops on one host delays a start on another${changesLeader ? ', for a new leader too' : ''}`,
    async t => {
      const { clock, lead, running } = createHosts(t)
      let leader = await lead()
      await leader.fleet.create(ONE, 1, FENCE)
      await clock.settle()
      await leader.kill()
      if (changesLeader) {
        leader.fleet.stop()
        leader = await lead()
      }
      leader.fleet.setDraining(new Set(['h0']))
      await leader.fleet.scale('s', 1, FENCE)
      await clock.advance(STOP_MS - 1)
      t.strictSame(await running(), [0, 0])
      t.match(leader.view.services.get('s'), { requested: 1, stopping: 1 })
      await clock.advance(1)
      t.strictSame(await running(), [0, 1])
      t.equal(leader.view.services.get('s')?.requested, 1)
    },
  )

t.test('below the limit, an instance starts while another is stopping', async t => {
  const { clock, lead, running } = createHosts(t)
  const { fleet, kill } = await lead()
  await fleet.create(createExampleDefinition('s', 'true', { 'max-instances': 2 }), 1, FENCE)
  await clock.settle()
  await kill()
  await fleet.scale('s', 2, FENCE)
  t.strictSame(await running(), [1, 0])
  await clock.advance(STOP_MS)
  t.strictSame(await running(), [1, 1])
})

t.test('lowering the count cancels a postponed start', async t => {
  const { clock, lead, running } = createHosts(t)
  const { fleet, view, kill } = await lead()
  await fleet.create(ONE, 1, FENCE)
  await clock.settle()
  await kill()
  await fleet.scale('s', 1, FENCE)
  t.equal(await fleet.lower('s', 0, FENCE), true)
  await clock.advance(STOP_MS)
  t.strictSame([await running(), view.services.get('s')?.requested], [[0, 0], 0])
})

t.test('a stopping instance counts until its host is declared dead', async t => {
  const { clock, hosts, lead, running } = createHosts(t)
  const { fleet, kill } = await lead()
  await fleet.create(ONE, 1, FENCE)
  await clock.settle()
  await kill()
  const { scheduler } = hosts[0]!
  scheduler.watch = () => {
    throw new Error('cut off')
  }
  scheduler.endWatches()
  await clock.settle()
  await fleet.scale('s', 1, FENCE)
  await clock.advance(9_000)
  t.strictSame(await running(), [0, 0])
  await clock.advance(1_000)
  t.strictSame(await running(), [0, 1])
})

t.test('a service that an earlier leader is still deleting can be scaled up afterwards', async t => {
  const { clock, hosts, lead, running } = createHosts(t, [4096])
  const { machine } = hosts[0]!.scheduler
  machine.create(ONE, 1)
  machine.kill({ ...machine.running('s')[0]!, graceMs: STOP_MS, reason: 'deleted' })
  const { fleet } = await lead()
  await clock.advance(STOP_MS)
  machine.delete('s')
  await clock.settle()
  await fleet.scale('s', 1, FENCE)
  t.strictSame(await running(), [1])
})

const LARGE = createExampleDefinition('s', 'true', { mem: 3000 })

for (const [memories, fitting, placed] of [
  [[4096], 1, [1]],
  [[1024, 1024], 1, [1, 0]],
  [[4096, 4096], 2, [1, 1]],
  [[1024, 10_000, 4096], 4, [0, 3, 1]],
] as const)
  t.test(`hosts with ${memories.join(', ')} MiB hold ${fitting} of 3000 MiB, each within its memory`, async t => {
    const { lead, running } = createHosts(t, memories)
    const { fleet } = await lead()
    t.equal(fleet.countFitting(LARGE), fitting)
    await fleet.create(LARGE, fitting, FENCE)
    t.strictSame(await running(), placed)
  })

t.test('a start waits for the memory of a stopping instance', async t => {
  const { clock, lead, running } = createHosts(t, [4096])
  const { fleet, kill } = await lead()
  await fleet.create(LARGE, 1, FENCE)
  await clock.settle()
  await kill()
  await fleet.scale('s', 1, FENCE)
  t.strictSame(await running(), [0])
  await clock.advance(STOP_MS)
  t.strictSame(await running(), [1])
})

t.test('a move that is in progress starts nothing once the service is to be deleted', async t => {
  const { clock, hosts, lead } = createHosts(t)
  const [from, to] = hosts.map(({ scheduler }) => scheduler.machine) as [MemoryMachine, MemoryMachine]
  from.program = { startsAs: () => 'starting', stopMs: () => STOP_MS }
  let starts = 0
  to.program = { startsAs: () => 'starting', started: () => void starts++ }
  const { fleet } = await lead()
  await fleet.create(createExampleDefinition('s', 'true'), 1, FENCE)
  for (let failure = 0; failure < 2; failure++) {
    from.fail(from.running('s')[0]!)
    await clock.settle()
  }
  const deleted = fleet.delete('s', FENCE)
  await clock.advance(2 * STOP_MS)
  await deleted
  t.equal(starts, 0)
})

t.test('a start that a host has left unanswered goes to no other host once the service is to be deleted', async t => {
  const { clock, hosts, lead } = createHosts(t)
  const answer = Promise.withResolvers<void>()
  let asked = 0
  for (const { scheduler } of hosts)
    scheduler.create = () => {
      asked += 1
      return answer.promise
    }
  const { fleet } = await lead()
  const created = fleet.create(ONE, 1, FENCE)
  await clock.settle()
  const deleted = fleet.delete('s', FENCE)
  answer.reject(schedulerError('WTR_HOST_UNREACHABLE', 'The host does not answer.'))
  await Promise.allSettled([created, deleted])
  t.equal(asked, 1)
})

t.test('a service fills the cores only if it does so on every host', async t => {
  const { clock, hosts, lead } = createHosts(t)
  const definition = createExampleDefinition('s', 'true', { 'max-instances': 4 })
  const { fleet, view } = await lead()
  await fleet.create(definition, 2, FENCE)
  const report = async (host: number, filledCores?: number) => {
    await clock.settle()
    hosts[host].scheduler.machine.publish({ kind: 'service', definition, requested: 1, filledCores })
    await clock.settle()
    return view.services.get('s').filledCores
  }
  t.strictSame([await report(0, 4), await report(1, 2), await report(0)], [undefined, 6, undefined])
})
