import { eventually } from '@waiter/testkit'
import { encodeCommand } from 'raft-ts'
import { KeyValueStateMachine } from 'raft-ts/node'
import t from 'tap'
import type { Change, ProposeOutcome, RaftStore, Versioned } from '../src/index.ts'
import { ReplicatedMap } from '../src/raft/replicated-map.ts'
import { RaftGroup } from './support/raft-group.ts'

const value = async (store: RaftStore, key: string): Promise<string | undefined> => (await store.get(key))?.value

async function* snapshotOf(entries: readonly Versioned[], version: number): AsyncGenerator<Uint8Array> {
  const machine = new KeyValueStateMachine()
  machine.map.seed(entries, version)
  yield* machine.capture()
}

t.test('every member accepts writes, and every member reads the writes of all others', async t => {
  const group = await RaftGroup.start()
  t.teardown(() => group.closeAll())
  for (const id of group.ids) {
    t.match(await group.store(id).compareAndSet(`key-${id}`, 0, `from ${id}`), { kind: 'written' })
    for (const other of group.ids) t.equal(await value(group.store(other), `key-${id}`), `from ${id}`)
  }
})

t.test('a small store that is written again and again keeps a short log', async t => {
  const events = new Set<string>()
  const group = await RaftGroup.start({ ids: [1], more: { onEvent: ({ kind }) => events.add(kind) } })
  t.teardown(() => group.closeAll())
  for (let version = 0; version < 64; version++) await group.store(1).compareAndSet('a', version, 'x'.repeat(50_000))
  await t.resolves(eventually(() => events.has('compacted') || undefined, 'a compaction within 3 MiB of writes'))
})

t.test('a forwarded write whose response is lost is retried and applied once', async t => {
  let lost = 0
  const spoil = async (send: () => Promise<ProposeOutcome>): Promise<ProposeOutcome> => {
    const outcome = await send()
    if (lost >= 3) return outcome
    lost++
    return { kind: 'failed', mayHaveHappened: true, leader: 0, why: 'the answer was lost' }
  }
  const group = await RaftGroup.start({ spoil })
  t.teardown(() => group.closeAll())
  const follower = await group.follower()
  const outcomes = []
  for (let count = 0; count < 5; count++) outcomes.push(await follower.compareAndSet(`key-${count}`, 0, 'x'))
  t.equal(lost, 3)
  const versions = [1, 2, 3, 4, 5].map(version => ({ kind: 'written', version }))
  t.strictSame(outcomes, versions, 'a second application would have been a conflict, or taken a version')
})

t.test('a forwarded write that never arrives is tried again', async t => {
  let attempts = 0
  const spoil = async (send: () => Promise<ProposeOutcome>): Promise<ProposeOutcome> =>
    ++attempts % 2 === 1
      ? { kind: 'failed', mayHaveHappened: true, leader: 0, why: 'the connection broke' }
      : await send()
  const group = await RaftGroup.start({ spoil })
  t.teardown(() => group.closeAll())
  t.match(await (await group.follower()).compareAndSet('a', 0, '1'), { kind: 'written', version: 1 })
  t.equal(attempts, 4, 'the session took two, the write took two')
})

t.test('running and new reads and writes succeed when the leader is lost', async t => {
  const group = await RaftGroup.start({ patienceMs: 20_000 })
  t.teardown(() => group.closeAll())
  const leader = await group.leader()
  const others = [...group.stores.values()].filter(store => store !== leader)
  let isWriting = true
  const written: string[] = []
  const writers = others.map(async (store, writer) => {
    for (let count = 0; isWriting; count++) {
      const key = `${writer}-${count}`
      t.match(await store.compareAndSet(key, 0, 'x'), { kind: 'written' })
      written.push(key)
    }
  })
  await group.close(leader.node.id)
  await group.leader()
  const atElection = written.length
  while (written.length < atElection + 10) await new Promise(setImmediate)
  isWriting = false
  await Promise.all(writers)
  const back = await group.open(leader.node.id)
  for (const key of written) t.equal(await value(back, key), 'x')
})

t.test("a write that is bound to a leader's term is never applied in a later term", async t => {
  const group = await RaftGroup.start()
  t.teardown(() => group.closeAll())
  const leader = await group.leader()
  const { term } = leader.node.status().hardState
  const write = { key: 'a', expected: 0, value: '1' }
  t.match(await leader.compareAndSetAsLeader(term, write), { kind: 'written' })
  t.match(await leader.compareAndSetAsLeader(term, write), { kind: 'conflict', current: { value: '1' } })
  const refusal = {
    code: 'WTR_STORE_UNAVAILABLE',
    message: `This control node does not lead in term ${term} any more.`,
  }
  const other = await group.follower()
  await t.rejects(other.compareAndSetAsLeader(term, { ...write, key: 'b' }), refusal)
  await leader.node.transferLeader(other.node.id)
  await group.leader()
  await t.rejects(leader.compareAndSetAsLeader(term, { ...write, key: 'b' }), refusal)
  t.match(await leader.compareAndSet('b', 0, 'forwarded'), { kind: 'written' })
})

t.test('without a majority, writes and linearizable reads fail; watches continue with local data', async t => {
  const group = await RaftGroup.start({ patienceMs: 200 })
  t.teardown(() => group.closeAll())
  const [one = 0, two = 0, three = 0] = group.ids
  const survivor = group.store(one)
  // On a busy machine, the short patience may end even for a write that has a majority.
  await eventually(() => survivor.compareAndSet('a', 0, '1'), 'the first write')
  await Promise.all([group.close(two), group.close(three)])
  const refusal = { name: 'WaiterError', code: 'WTR_STORE_UNAVAILABLE', status: 503, retryable: true }
  const reason = /2 of the 3 control nodes must answer, and they do not.*requests are served as before/
  await t.rejects(survivor.compareAndSet('b', 0, '1'), { ...refusal, message: reason })
  await t.rejects(survivor.get('a'), { ...refusal, message: reason })
  const seen: Change[] = []
  for await (const change of survivor.watch('', new AbortController().signal)) {
    seen.push(change)
    if (change.kind === 'synced') break
  }
  t.match(seen, [{ kind: 'put', entry: { key: 'a', value: '1' } }, { kind: 'synced' }])
  await group.open(two)
  await group.leader()
  let attempts = 0
  const healed = await eventually(() => survivor.compareAndSet(`c${attempts++}`, 0, '1'), 'a write')
  t.match(healed, { kind: 'written' }, 'it heals')
})

t.test('a member that was far behind is sent everything, and serves it', async t => {
  const group = await RaftGroup.start({ limits: { snapshotEveryEntries: 10, trailingEntries: 1 } })
  t.teardown(() => group.closeAll())
  const leader = await group.leader()
  const { id } = (await group.follower()).node
  await group.close(id)
  for (let count = 0; count < 50; count++) await leader.compareAndSet(`key-${count}`, 0, 'x')
  const again = await group.open(id)
  t.equal(await value(again, 'key-49'), 'x')
  t.ok(again.node.metrics.snapshotsReceived > 0)
})

t.test('watchers that missed changes because of a snapshot must start again', async t => {
  const here = new ReplicatedMap()
  await here.restore(snapshotOf([{ key: 'a', value: '1', version: 1 }], 1))
  const watch = here.state.watch('', new AbortController().signal)[Symbol.asyncIterator]()
  t.match((await watch.next()).value, { kind: 'put', entry: { key: 'a' } })
  t.match((await watch.next()).value, { kind: 'synced' })
  await here.restore(snapshotOf([{ key: 'b', value: '2', version: 5 }], 5))
  await t.rejects(watch.next(), { code: 'WTR_WATCH_LAGGED', message: /sent everything anew/ })
  t.strictSame(here.state.list(''), [{ key: 'b', value: '2', version: 5 }])
})

t.test('a group begins in a term that was not used before', async t => {
  const group = await RaftGroup.start({ ids: [1], bootstrapTerm: 42 })
  t.teardown(() => group.closeAll())
  t.ok((await group.leader()).node.status().hardState.term > 42)
})

t.test('an evicted session is replaced by a new one', async t => {
  const group = await RaftGroup.start({ ids: [1] })
  t.teardown(() => group.closeAll())
  const store = group.store(1)
  await store.compareAndSet('a', 0, '1')
  const MAX_SESSIONS = 4096
  const opening = encodeCommand({ kind: 'openSession' })
  await Promise.all(Array.from({ length: MAX_SESSIONS }, () => store.propose(opening, 10_000)))
  t.strictSame(await store.compareAndSet('b', 0, '2'), { kind: 'written', version: 2 })
})

t.test('all writes succeed even if more are in flight than a session can cache', async t => {
  const group = await RaftGroup.start()
  t.teardown(() => group.closeAll())
  const follower = await group.follower()
  const outcomes = await Promise.all(
    Array.from({ length: 3000 }, (_, at) => follower.compareAndSet(`key-${at}`, 0, 'x')),
  )
  t.ok(outcomes.every(({ kind }) => kind === 'written'))
})

t.test('a write to an unresponsive leader moves to the next leader as soon as it is known', async t => {
  let isSilent = true
  let silenced = 0
  const spoil = async (send: () => Promise<ProposeOutcome>): Promise<ProposeOutcome> => {
    if (!isSilent) return await send()
    silenced++
    void send()
    return await new Promise(() => undefined)
  }
  const group = await RaftGroup.start({ spoil, patienceMs: 20_000 })
  t.teardown(() => group.closeAll())
  const leader = await group.leader()
  const [writer, next] = [...group.stores.values()].filter(store => store !== leader) as [RaftStore, RaftStore]
  const writing = writer.compareAndSet('a', 0, '1')
  while (silenced === 0) await new Promise(resolve => setImmediate(resolve))
  isSilent = false
  await leader.node.transferLeader(next.node.id)
  t.match(await writing, { kind: 'written', version: 1 })
})

t.test('a write with an id is applied once on any member, and rejected after its session is evicted', async t => {
  const group = await RaftGroup.start()
  t.teardown(() => group.closeAll())
  const [first, second] = [...group.stores.values()] as [RaftStore, RaftStore]
  const id = { session: await first.openSession(), sequence: 1, firstPending: 1 }
  const write = { key: 'a', expected: 0, value: '1' }
  t.strictSame(await first.compareAndSetOnce(write, id), { kind: 'written', version: 1 })
  t.strictSame(await second.compareAndSetOnce(write, id), { kind: 'written', version: 1 })
  t.match(await second.compareAndSetOnce(write, { ...id, sequence: 2 }), { kind: 'conflict', current: { value: '1' } })
  t.strictSame(await second.compareAndSetOnce(write, { ...id, session: 999 }), {
    kind: 'refused',
    mayHaveHappened: false,
  })
})
