import t from 'tap'
import { NO_DATA } from '../../src/index.ts'
import type { RaftNodeError } from '../../src/node/index.ts'
import { put, TestCluster } from './support/test-cluster.ts'

const withLeader = async (options?: ConstructorParameters<typeof TestCluster>[0]): Promise<TestCluster> => {
  const cluster = new TestCluster(options)
  await cluster.startAll()
  await cluster.elect(1)
  return cluster
}

const failure = async (work: Promise<unknown>): Promise<RaftNodeError> => {
  try {
    await work
  } catch (error) {
    return error as RaftNodeError
  }
  throw new Error('it did not fail')
}

t.test('a proposal resolves with its result, and every node applies it', async t => {
  const cluster = await withLeader()
  const committed = await cluster.node(1).propose(put('a', '1'))
  t.match(committed, { index: 3, term: 2, result: { kind: 'written', version: 1 } })
  await cluster.until('all are equal', () => cluster.isEqual)
  t.strictSame(
    [1, 2, 3].map(id => cluster.member(id).machine.get('a')?.value),
    ['1', '1', '1'],
  )
  await cluster.stopAll()
})

t.test('proposals of one turn share one sync', async t => {
  const cluster = await withLeader()
  const before = cluster.node(1).metrics
  await Promise.all(Array.from({ length: 100 }, (_, at) => cluster.node(1).propose(put(`k${at}`))))
  const { writes, entriesWritten } = cluster.node(1).metrics
  t.equal(entriesWritten - before.entriesWritten, 100)
  t.equal(writes - before.writes, 1)
  await cluster.stopAll()
})

t.test('a follower refuses proposals, names the leader and says that nothing happened', async t => {
  const cluster = await withLeader()
  const error = await failure(cluster.node(2).propose(put('a')))
  t.match(error, { code: 'RAFT_NOT_LEADER', leader: 1, outcome: 'notHappened', retryable: true })
  await cluster.stopAll()
})

t.test('D2 nothing is acknowledged while the sync is pending', async t => {
  const cluster = await withLeader()
  const gates = [2, 3].map(id => {
    const gate = Promise.withResolvers<void>()
    cluster.member(id).disk.syncGate = gate.promise
    return gate
  })
  let isDone = false
  const done = cluster
    .node(1)
    .propose(put('a'))
    .then(() => (isDone = true))
  await cluster.settle()
  t.notOk(isDone, 'the leader alone is no quorum')
  cluster.member(2).disk.syncGate = undefined
  gates[0]!.resolve()
  await cluster.settle()
  await done
  t.ok(isDone, 'one follower is enough')
  for (const gate of gates) gate.resolve()
  await cluster.stopAll()
})

t.test('a read sees everything that was acknowledged before it, on followers too', async t => {
  const cluster = await withLeader()
  const { index } = await cluster.node(1).propose(put('a', '1'))
  const reads = [1, 2, 3].map(id => cluster.node(id).read())
  await cluster.until('the followers learn of the commit', () => cluster.isEqual)
  for (const applied of await Promise.all(reads)) t.ok(applied >= index)
  t.equal(cluster.node(1).metrics.readsServed, 1)
  await cluster.stopAll()
})

t.test('reads of one turn share one round', async t => {
  const cluster = await withLeader()
  await Promise.all(Array.from({ length: 50 }, () => cluster.node(1).read()))
  t.equal(cluster.node(1).metrics.readRounds, 1)
  t.equal(cluster.node(1).metrics.readsServed, 50)
  await cluster.stopAll()
})

t.test('a partitioned leader serves no reads and loses its leadership', async t => {
  const cluster = await withLeader()
  cluster.network.isolate(1, [2, 3])
  const read = failure(cluster.node(1).read({ timeoutMs: 5000 }))
  const write = failure(cluster.node(1).propose(put('lost'), { timeoutMs: 60_000 }))
  await cluster.until('another leads', () => cluster.node(2).role === 'leader' || cluster.node(3).role === 'leader')
  await cluster.until('it knows', () => cluster.node(1).role !== 'leader')
  t.match(await read, { code: 'RAFT_NOT_LEADER' })
  await cluster.leader!.propose(put('kept'))
  cluster.network.heal()
  await cluster.until('all are equal', () => cluster.isEqual)
  t.match(await write, { code: 'RAFT_OVERWRITTEN', outcome: 'notHappened' }, 'the other leader has overwritten it')
  t.equal(cluster.member(1).machine.get('lost'), undefined)
  await cluster.stopAll()
})

t.test('timeouts and abort signals end the wait and report the possible outcome', async t => {
  const cluster = await withLeader()
  cluster.network.isolate(1, [2, 3])
  const aborted = new AbortController()
  aborted.abort()
  t.match(await failure(cluster.node(1).propose(put('never'), { signal: aborted.signal })), { outcome: 'notHappened' })
  const late = failure(cluster.node(1).propose(put('late'), { timeoutMs: 250 }))
  const abort = new AbortController()
  const given = failure(cluster.node(1).propose(put('given up'), { signal: abort.signal }))
  await cluster.settle()
  abort.abort()
  t.match(await given, { code: 'RAFT_TIMEOUT', outcome: 'unknown' })
  await cluster.tick(3)
  t.match(await late, { code: 'RAFT_TIMEOUT', outcome: 'unknown' })
  await cluster.stopAll()
})

t.test('queues are bounded: the excess is dropped at once', async t => {
  const cluster = await withLeader({ limits: { maxQueuedProposals: 10 } })
  const outcomes = await Promise.allSettled(
    Array.from({ length: 15 }, (_, at) => cluster.node(1).propose(put(`k${at}`))),
  )
  t.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 10)
  const dropped = outcomes.filter(outcome => outcome.status === 'rejected')
  t.equal(dropped.length, 5)
  for (const { reason } of dropped) t.match(reason, { code: 'RAFT_DROPPED', outcome: 'notHappened', retryable: true })
  await cluster.stopAll()
})

t.test('pending requests are limited, including reads', async t => {
  const cluster = new TestCluster({ limits: { maxOpenRequests: 2 } })
  await cluster.startAll()
  const leader = await cluster.elect(1)
  cluster.network.isolate(1, [2, 3])
  const waiting: Promise<unknown>[] = [leader.propose(put('a'), { timeoutMs: 500 }), leader.read({ timeoutMs: 500 })]
  const ends = waiting.map(request => t.rejects(request))
  await t.rejects(leader.read(), { code: 'RAFT_DROPPED', message: /has 2 requests open/ })
  await t.rejects(leader.propose(put('b')), { code: 'RAFT_DROPPED', outcome: 'notHappened' })
  await cluster.tick(12)
  await Promise.all(ends)
  await cluster.stopAll()
})

t.test('data that cannot be applied or transported never enters the log', async t => {
  const cluster = new TestCluster({ limits: { maxProposalBytes: 1000 } })
  await cluster.startAll()
  const leader = await cluster.elect(1)
  const before = leader.status().lastIndex
  const refused = (data: Uint8Array, message: RegExp) =>
    t.rejects(leader.propose(data), { code: 'RAFT_BAD_PROPOSAL', outcome: 'notHappened', message })
  await refused(new Uint8Array(0), /it is empty/)
  await refused(Buffer.from([99]), /unknown command 99/)
  await refused(put('key').subarray(0, 5), /cut off|fewer are left/)
  await refused(put('key', 'v'.repeat(1000)), /it has \d+ bytes, at most 1000 can be/)
  await cluster.settle()
  t.equal(leader.status().lastIndex, before)
  const written = leader.propose(put('key'))
  await cluster.settle()
  t.equal((await written).result.kind, 'written')
  await cluster.stopAll()
})

t.test('leadership is transferred, and all nodes learn of it', async t => {
  const cluster = await withLeader()
  const transferred = cluster.node(1).transferLeader(3)
  await cluster.settle()
  await transferred
  t.equal(cluster.node(3).role, 'leader')
  t.equal(cluster.node(1).leader, 3)
  const told = cluster.member(2).events.filter(event => event.kind === 'leaderChanged')
  t.match(told.at(-1), { leader: 3, role: 'follower' })
  await cluster.stopAll()
})

t.test('a transfer to a dead node times out', async t => {
  const cluster = await withLeader()
  cluster.crash(3)
  const transferred = failure(cluster.node(1).transferLeader(3, { timeoutMs: 1500 }))
  await cluster.tick(20, [1, 2])
  t.match(await transferred, { code: 'RAFT_TIMEOUT' })
  await cluster.node(1).propose(put('goes on'))
  await cluster.stopAll()
})

t.test('a leader repeats its heartbeats during a write, until that has stalled', async t => {
  const cluster = await withLeader()
  await cluster.tick(3)
  const gate = Promise.withResolvers<void>()
  cluster.member(1).disk.syncGate = gate.promise
  const slow = cluster.node(1).propose(put('slow'), { timeoutMs: 600_000 })
  await cluster.settle()
  const countHeard = async (ticks: number) => {
    const before = cluster.node(2).metrics.messagesReceived
    await cluster.tick(ticks, [1])
    return cluster.node(2).metrics.messagesReceived - before
  }
  t.equal(await countHeard(2), 2)
  await countHeard(8)
  t.strictSame([cluster.node(1).metrics.storageStalls, cluster.node(1).role], [1, 'leader'])
  t.equal(await countHeard(2), 0)
  cluster.member(1).disk.syncGate = undefined
  gate.resolve()
  await slow
  await cluster.stopAll()
})

t.test('a leader whose disk hangs loses leadership, and says that its storage stalls', async t => {
  const cluster = await withLeader()
  const gate = Promise.withResolvers<void>()
  cluster.member(1).disk.syncGate = gate.promise
  const stuck = cluster.node(1).propose(put('stuck'), { timeoutMs: 600_000 })
  const queued = failure(cluster.node(1).propose(put('queued behind it'), { timeoutMs: 1000 }))
  await cluster.settle()
  const behind = failure(cluster.node(1).propose(put('came later'), { timeoutMs: 1000 }))
  await cluster.until('another leads', () => cluster.node(2).role === 'leader' || cluster.node(3).role === 'leader')
  await cluster.until('it knows', () => cluster.node(1).role !== 'leader')
  t.ok(cluster.member(1).events.some(event => event.kind === 'storageStalled'))
  t.equal(cluster.node(1).metrics.storageStalls, 1)
  t.match(await behind, { code: 'RAFT_TIMEOUT', outcome: 'notHappened' }, 'it never entered the log')
  t.match(await queued, { code: 'RAFT_TIMEOUT', outcome: 'unknown' })
  await cluster.leader!.propose(put('goes on'))
  cluster.member(1).disk.syncGate = undefined
  gate.resolve()
  await cluster.until('all are equal', () => cluster.isEqual)
  t.ok(cluster.member(1).events.some(event => event.kind === 'storageRecovered'))
  // The followers had it all the while: it is committed by the next leader.
  t.match(await stuck.catch(error => error), { index: 3 })
  t.equal(cluster.member(2).machine.get('stuck')?.value, 'value of stuck')

  const next = Promise.withResolvers<void>()
  cluster.member(1).disk.syncGate = next.promise
  await cluster.leader!.propose(put('slow again'))
  await cluster.settle()
  const { messagesSent } = cluster.node(1).metrics
  await cluster.tick(2, [1])
  t.equal(cluster.node(1).metrics.messagesSent, messagesSent, 'as a follower, it repeats no heartbeat of its term')
  cluster.member(1).disk.syncGate = undefined
  next.resolve()
  await cluster.stopAll()
})

t.test('D8 a failed sync ends the node, is reported to all callers and acknowledges nothing', async t => {
  const cluster = await withLeader()
  const { disk } = cluster.member(1)
  const node = cluster.node(1)
  disk.failAt = { call: disk.calls + 2, code: 'EIO' }
  const error = await failure(node.propose(put('a')))
  t.match(error, { code: 'RAFT_STOPPED', outcome: 'unknown' })
  const why = await node.ended
  t.match(why, { code: 'RAFT_LOG_FAILED', message: /disk failed \(EIO: injected\).*Mend the disk/ })
  t.match(await failure(node.propose(put('b'))), { code: 'RAFT_STOPPED', outcome: 'notHappened' })
  t.ok(cluster.member(1).events.some(event => event.kind === 'failed'))
  const { calls } = disk
  await cluster.tick(5)
  t.equal(disk.calls, calls, 'the disk is not asked again')
  await cluster.stopAll()
})

t.test('a full disk stops the node, the others continue, and it recovers when there is space', async t => {
  const cluster = await withLeader()
  const { disk } = cluster.member(1)
  disk.failAt = { call: disk.calls + 1, code: 'ENOSPC' }
  t.match(await failure(cluster.node(1).propose(put('a'))), { code: 'RAFT_STOPPED' })
  t.match(await cluster.node(1).ended, { code: 'RAFT_LOG_FAILED', message: /ENOSPC.*is it full/ })
  cluster.crash(1)
  disk.restart('nothing is lost', { next: () => 0, below: () => 0 })
  await cluster.until('another leads', () => cluster.leader !== undefined)
  await cluster.leader!.propose(put('b'))
  await cluster.start(1)
  await cluster.until('all are equal', () => cluster.isEqual)
  t.equal(cluster.member(1).machine.get('b')?.value, 'value of b')
  await cluster.stopAll()
})

t.test('a whole group restarts from its disks without losing data', async t => {
  const cluster = await withLeader()
  for (const key of ['a', 'b', 'c']) await cluster.node(1).propose(put(key))
  for (const id of [1, 2, 3]) {
    cluster.crash(id)
    cluster.member(id).disk.restart('everything unsynced is lost', { next: () => 0, below: () => 0 })
  }
  await cluster.startAll()
  await cluster.until('one leads', () => cluster.leader !== undefined)
  await cluster.until('all are equal', () => cluster.isEqual)
  for (const { machine } of cluster.running)
    t.strictSame(
      machine.map.list('').map(({ key }) => key),
      ['a', 'b', 'c'],
    )
  await cluster.stopAll()
})

t.test('D4 a follower behind the compacted log gets a snapshot, and keeps it across a crash', async t => {
  const limits = { snapshotEveryEntries: 10, trailingEntries: 2 }
  const cluster = await withLeader({ limits, segmentBytesMax: 300 })
  cluster.crash(3)
  for (let at = 0; at < 40; at++) await cluster.node(1).propose(put(`k${at}`))
  await cluster.settle()
  t.ok(cluster.node(1).metrics.snapshotsCreated >= 3)
  const files = cluster.member(1).disk.names()
  t.equal(files.filter(name => name.endsWith('.snapshot')).length, 1, 'one snapshot is kept')
  t.ok(files.filter(name => name.endsWith('.wal')).length < 12, 'old segments are gone')
  cluster.member(3).disk.restart('everything unsynced is lost', { next: () => 0, below: () => 0 })
  await cluster.start(3)
  await cluster.until('all are equal', () => cluster.isEqual)
  t.equal(cluster.node(3).metrics.snapshotsReceived, 1)
  t.equal(cluster.network.snapshotsSent, 1)
  cluster.crash(3)
  cluster.member(3).disk.restart('everything unsynced is lost', { next: () => 0, below: () => 0 })
  await cluster.start(3)
  await cluster.until('all are equal', () => cluster.isEqual)
  t.equal(cluster.member(3).machine.get('k0')?.value, 'value of k0')
  await cluster.stopAll()
})

t.test('the snapshot interval grows with the snapshot size, and few trailing entries are kept', async t => {
  const limits = { snapshotEveryBytes: 1_000, trailingEntries: 50 }
  const cluster = await withLeader({ limits })
  const node = cluster.node(1)
  const value = 'x'.repeat(500)
  for (let at = 0; at < 40; at++) await node.propose(put(`k${at}`, value))
  await cluster.settle()
  const before = node.metrics.snapshotsCreated
  t.ok(before <= 7, `${before} snapshots while 20 KB were written: each after twice as much as the one before`)
  for (let at = 0; at < 80; at++) await node.propose(put('k0', value))
  await cluster.settle()
  const { snapshotsCreated } = node.metrics
  t.ok(snapshotsCreated - before <= 2, `${snapshotsCreated - before} more while 40 KB were written`)
  cluster.crash(3)
  cluster.member(3).disk.restart('nothing is lost', { next: () => 0, below: () => 0 })
  const restarted = await cluster.start(3)
  for (let at = 0; at < 36; at++) await node.propose(put('k0', value))
  await cluster.until('all are equal', () => cluster.isEqual)
  t.ok(restarted.metrics.snapshotsCreated <= 1, 'the size is known after a restart')
  await cluster.stopAll()
})

t.test('D8 a disk that fills up while a snapshot is received ends the node', async t => {
  const limits = { snapshotEveryEntries: 10, trailingEntries: 2 }
  const cluster = await withLeader({ limits })
  cluster.crash(3)
  for (let at = 0; at < 40; at++) await cluster.node(1).propose(put(`k${at}`))
  const { disk } = cluster.member(3)
  disk.restart('nothing is lost', { next: () => 0, below: () => 0 })
  const node = await cluster.start(3)
  // Whatever it is asked to write next, which is the snapshot.
  disk.failAt = { call: disk.calls + 2, code: 'ENOSPC' }
  await cluster.until('the snapshot has been tried', () => disk.calls >= disk.failAt!.call)
  t.match(await node.ended, { code: 'RAFT_LOG_FAILED' })
  cluster.crash(3)
  disk.restart('nothing is lost', { next: () => 0, below: () => 0 })
  await cluster.start(3)
  await cluster.until('all are equal', () => cluster.isEqual)
  await cluster.stopAll()
})

t.test('C7 D9 a newcomer starts empty, is sent a snapshot that includes it, and becomes a voter', async t => {
  const cluster = await withLeader()
  await cluster.node(1).propose(put('before'))
  cluster.add(4)
  await cluster.start(4)
  const change = (kind: 'addLearner' | 'addVoter' | 'remove', id: number) =>
    cluster.node(1).changeMembers({ changes: [{ kind, id }], transition: 'auto', context: NO_DATA })
  t.match((await change('addLearner', 4)).result, { voters: [1, 2, 3], learners: [4] })
  await cluster.until('all are equal', () => cluster.isEqual)
  t.equal(cluster.member(4).machine.get('before')?.value, 'value of before')
  await change('addVoter', 4)
  await change('remove', 3)
  await cluster.tick()
  t.strictSame(cluster.node(4).conf.voters, [1, 2, 4])
  await cluster.stopAll()
})

t.test('C6 an impossible membership change is refused permanently', async t => {
  const cluster = await withLeader()
  const changes = [1, 2, 3].map(id => ({ kind: 'remove', id }) as const)
  const refused = cluster.node(1).changeMembers({ changes, transition: 'auto', context: NO_DATA })
  t.match(await failure(refused), { code: 'RAFT_BAD_PROPOSAL', retryable: false, message: /removes all voters/ })
  t.match(await cluster.node(1).propose(put('a')), { result: { kind: 'written' } })
  await cluster.stopAll()
})

t.test(
  'D6 the remaining voters elect a leader after a power failure, even without writes since the change',
  async t => {
    const cluster = new TestCluster({ ids: [1, 2] })
    await cluster.startAll()
    await cluster.elect(1)
    await cluster.node(1).changeMembers({ changes: [{ kind: 'remove', id: 2 }], transition: 'auto', context: NO_DATA })
    for (const id of [1, 2]) cluster.crash(id)
    cluster.member(1).disk.restart('everything unsynced is lost', { next: () => 0, below: () => 0 })
    const node = await cluster.start(1)
    await cluster.until('it leads alone', () => node.role === 'leader')
    t.strictSame(node.conf.voters, [1])
    await cluster.stopAll()
  },
)

t.test('stopping fails pending calls, and a stopped node refuses new ones', async t => {
  const cluster = await withLeader()
  cluster.network.isolate(1, [2, 3])
  const waiting = failure(cluster.node(1).propose(put('a')))
  await cluster.settle()
  await cluster.node(1).stop()
  t.match(await waiting, { code: 'RAFT_STOPPED', outcome: 'unknown' })
  t.equal(await cluster.node(1).ended, undefined)
  t.match(await failure(cluster.node(1).read()), { code: 'RAFT_STOPPED' })
  t.equal(cluster.member(1).events.at(-1)?.kind, 'stopped')
  await cluster.stopAll()
})

t.test('stopping does not wait forever for a hung disk', async t => {
  const cluster = await withLeader()
  cluster.member(1).disk.syncGate = new Promise(() => undefined)
  const waiting = failure(cluster.node(1).propose(put('a')))
  await cluster.settle()
  await cluster.node(1).stop()
  t.match(await waiting, { code: 'RAFT_STOPPED' })
  await cluster.stopAll()
})

t.test('a group may begin in a later term', async t => {
  const cluster = new TestCluster({ bootstrapTerm: 70 })
  await cluster.startAll()
  await cluster.elect(1)
  t.equal(cluster.node(1).status().hardState.term, 71)
  t.match(await cluster.node(1).propose(put('a', '1')), { index: 3, term: 71 })
  await cluster.stopAll()
})

t.test('E10 a leader whose process has exited is replaced without a tick', async t => {
  const cluster = await withLeader()
  cluster.crash(1)
  cluster.network.tellGone(1)
  await cluster.settle()
  t.equal(cluster.leader?.id, 2)
  t.equal(cluster.node(3).leader, 2)
  t.equal(cluster.node(3).metrics.peersGone, 1)
  t.match(await cluster.node(2).propose(put('a')), { result: { kind: 'written' } })
  await cluster.stopAll()
})

t.test('the only member of a group takes ticks only while it has work', async t => {
  const cluster = await withLeader({ ids: [1] })
  const node = cluster.node(1)
  const countTicks = async (): Promise<number> => {
    await cluster.tick(2)
    const before = node.metrics.ticks
    await cluster.tick(5)
    return node.metrics.ticks - before
  }
  t.equal(await countTicks(), 0, 'idle')
  const refused = failure(node.transferLeader(9, { timeoutMs: 300 }))
  await cluster.tick(3)
  t.match(await refused, { code: 'RAFT_TIMEOUT' }, 'a request that causes no work still has its deadline')
  await node.propose(put('a'))
  t.equal(await countTicks(), 0, 'idle again')
  await node.changeMembers({ changes: [{ kind: 'addLearner', id: 2 }], transition: 'auto', context: NO_DATA })
  t.equal(await countTicks(), 5, 'a learner needs heartbeats')
  await cluster.stopAll()
})
