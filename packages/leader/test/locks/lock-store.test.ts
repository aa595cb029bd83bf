import { LeaderWriter, silentLogger } from '@waiter/base'
import { createMemoryStore } from '@waiter/store'
import { StoreMirror } from '@waiter/store/port'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { LockStore } from '../../src/locks/lock-store.ts'
import type { LeaderState } from '../../src/state/leader-state.ts'

t.test('a write that finds its lock deleted is not repeated before the watch has reported that', async t => {
  const [store, clock, log] = [createMemoryStore(), new VirtualClock(), silentLogger]
  const lockOf = (holder: string) => ({ holder, 'awaited-hosts': [], 'released-hosts': [] })
  await store.compareAndSet('locks/db', 0, JSON.stringify(lockOf('old')))
  // The writer's store has lost the record already, and the watched one still has it.
  const ahead = createMemoryStore()
  let writes = 0
  const compareAndSet: typeof ahead.compareAndSet = (...call) => {
    writes += 1
    return ahead.compareAndSet(...call)
  }
  const { signal } = new AbortController()
  const openWriter = (prefix: string) =>
    new LeaderWriter({ store: { get: ahead.get, compareAndSet }, prefix, clock, signal, log })
  const openMirror = (options: Parameters<LeaderState['openMirror']>[0]) => new StoreMirror({ ...options, store, log })
  const state = { openMirror, openWriter } as unknown as LeaderState
  const locks = new LockStore(state, token => writes < 10 && locks.ensure(token, lockOf('new')))
  void locks.mirror.run()
  t.teardown(() => locks.mirror.stop())
  await locks.mirror.ready
  locks.ensure('db', lockOf('new'))
  await clock.advance(1_000)
  t.equal(writes, 1)
  await store.compareAndSet('locks/db', 1, undefined)
  await clock.settle()
  t.strictSame(JSON.parse((await ahead.get('locks/db'))?.value ?? '{}'), lockOf('new'))
})
