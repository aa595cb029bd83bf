import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { createProcessScheduler } from '@waiter/drivers/process'
import type { Fence } from '@waiter/schedulers'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { HostKeeper } from '../src/leading/host-keeper.ts'

/** Control processes of one host. */
function createHost(test: Test) {
  const dataDir = mkdtempSync(join(tmpdir(), 'waiter-keeper-'))
  const opened: string[] = []
  const createKeeper = (name: string): HostKeeper => {
    const open = (fence?: Fence) => {
      opened.push(name)
      return createProcessScheduler({ dataDir, ...(fence === undefined ? {} : { fence }) })
    }
    const keeper = new HostKeeper({
      hostId: 'a',
      capacity: { cpus: 2, memMb: 4096 },
      open,
      drains: () => false,
      log: silentLogger,
    })
    test.teardown(() => keeper.release())
    return keeper
  }
  test.teardown(() => rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 }))
  return { createKeeper, opened }
}

const SLEEPS = createExampleDefinition('s', 'exec sleep 1000')
const NOT_HERE = { code: 'WTR_NOT_HOST_KEEPER' }

t.test('the scheduler is opened once, when the first leader connects', async test => {
  const { createKeeper, opened } = createHost(test)
  const one = createKeeper('one')
  test.throws(() => one.current(), NOT_HERE)
  test.strictSame(opened, [])
  const [kept, again] = await Promise.all([one.take({ term: 3 }), one.take({ term: 3 })])
  test.equal(kept.scheduler, again.scheduler)
  test.equal((await one.take({ term: 4 })).scheduler, kept.scheduler, 'the next leader finds it open')
  test.strictSame(opened, ['one'])
  test.ok(kept.capacity.cpus >= 1 && kept.capacity.memMb > 0)
})

t.test('the process that the leader connects to takes over, and the previous one can take over again', async test => {
  const { createKeeper, opened } = createHost(test)
  const [one, two] = [createKeeper('one'), createKeeper('two')]
  const first = await one.take({ term: 3 })
  await first.scheduler.create(SLEEPS, 1, { term: 3 })
  const second = await two.take({ term: 3 })
  await test.rejects(first.scheduler.scale('s', 2, { term: 3 }), { code: 'WTR_SCHEDULER_STOPPED' })
  await second.scheduler.scale('s', 2, { term: 3 })
  const third = await one.take({ term: 4 })
  test.not(third.scheduler, first.scheduler)
  test.strictSame(opened, ['one', 'two', 'one'])
  await one.stopAll(0)
})

t.test('a leader of an earlier term cannot take over', async test => {
  const { createKeeper } = createHost(test)
  const [one, two] = [createKeeper('one'), createKeeper('two')]
  const { scheduler } = await one.take({ term: 5 })
  await test.rejects(two.take({ term: 4 }), { code: 'WTR_FENCED' })
  await test.rejects(one.take({ term: 4 }), { code: 'WTR_FENCED' })
  await scheduler.create(SLEEPS, 0, { term: 5 })
})

t.test('a stopping host reports the end of its instances, and accepts no more orders', async test => {
  const { createKeeper } = createHost(test)
  const one = createKeeper('one')
  const { scheduler } = await one.take({ term: 1 })
  await using view = new SchedulerView(scheduler)
  await scheduler.create(SLEEPS, 1, { term: 1 })
  const [running] = await view.until('it runs', () => view.inState('s', 'starting').length > 0 && view.instances('s'))
  const stopping = one.stopAll(0)
  test.throws(() => one.current(), NOT_HERE)
  await test.rejects(one.take({ term: 2 }), NOT_HERE)
  await stopping
  test.match(view.history.at(-1), { kind: 'service-removed', serviceId: 's' })
  const ends = view.history.filter(event => event.kind === 'instance' && event.instance.state === 'killed')
  test.match(ends, [{ instance: { instanceId: running?.instanceId } }])
})
