import { silentLogger } from '@waiter/base'
import { eventually } from '@waiter/testkit'
import { VirtualClock } from '@waiter/testkit/clock'
import t, { type Test } from 'tap'
import { ClusterServiceService } from '../src/generated/waiter/v1/cluster.ts'
import { createClockReader } from '../src/rpc/clock-reader.ts'
import { type ClusterNode, createClusterHandlers } from '../src/rpc/cluster-service.ts'
import { createNodeAuth } from '../src/rpc/node-auth.ts'
import { startRpcServer } from '../src/rpc/rpc-server.ts'
import { SECRET } from './support/rpc-world.ts'

const NEWS = { term: 1, leaderId: '', address: '', members: [], membersVersion: 0 }
const MINUTE_MS = 60_000

/** A reader that has read the clock of a control node once. */
async function openPair(t: Test, { aheadMs = 0, isEarlierRelease = false } = {}) {
  const [own, other] = [new VirtualClock(), new VirtualClock()]
  own.setWallClock(-aheadMs)
  const authOf = (clocks: VirtualClock) => createNodeAuth({ secrets: [SECRET], nodeId: 'node', clocks })
  const accepted = { calls: 0, listeners: new Set<() => void>() }
  const node: Pick<ClusterNode, 'leaderNews' | 'onLeaderNews' | 'wallMs'> = {
    ...(isEarlierRelease ? {} : { wallMs: other.wallMs }),
    leaderNews: () => NEWS,
    onLeaderNews: listener => {
      accepted.calls++
      accepted.listeners.add(listener)
      return () => accepted.listeners.delete(listener)
    },
  }
  const handlers = { ...createClusterHandlers(node as ClusterNode, silentLogger) }
  const services = [{ definition: ClusterServiceService, handlers }]
  const server = await startRpcServer({ host: '127.0.0.1', port: 0 }, services, authOf(other))
  t.teardown(() => server.close())
  const reader = createClockReader(authOf(own), own)
  t.teardown(() => reader.close())
  const read = () => reader.read(server.address)
  t.equal(await read(), 0)
  const untilNoCall = () => eventually(() => accepted.listeners.size === 0 || undefined, 'the call to end')
  return { own, other, accepted, server, reader, read, untilNoCall }
}

t.test('one call answers the readings of a minute', async t => {
  const { own, other, accepted, read } = await openPair(t)
  own.advanceSync(MINUTE_MS - 1)
  other.advanceSync(3 * MINUTE_MS)
  t.strictSame([await read(), accepted.calls], [0, 1])
  own.advanceSync(1)
  t.equal(await read(), 2 * MINUTE_MS)
})

t.test('a node whose clock may soon be refused, or that would not say that it was set, is asked each time', async t => {
  for (const options of [{ aheadMs: -MINUTE_MS / 2 }, { isEarlierRelease: true }]) {
    const { accepted, read } = await openPair(t, options)
    t.strictSame([await read(), accepted.calls], [0, 2])
  }
})

t.test("the next reading shows that this host's clock was set, and set back", async t => {
  const { own, read } = await openPair(t)
  own.setWallClock(2 * MINUTE_MS)
  t.equal(await read(), -2 * MINUTE_MS)
  own.setWallClock(-2 * MINUTE_MS)
  t.equal(await read(), 0)
})

t.test('a node is asked again after a further message, and after a refusal', async t => {
  const { other, accepted, read, untilNoCall } = await openPair(t)
  other.setWallClock(2 * MINUTE_MS)
  for (const listener of accepted.listeners) listener()
  await untilNoCall()
  t.equal(await read(), 2 * MINUTE_MS)
  other.setWallClock(-2 * MINUTE_MS)
  t.equal(await read(), 0)
})

t.test('a node that has ended has no reading', async t => {
  const { server, read } = await openPair(t)
  server.close()
  await t.resolves(eventually(async () => (await read()) === undefined || undefined, 'no reading'))
})

t.test('a closed reader leaves no call and no timer', async t => {
  const { own, reader, untilNoCall } = await openPair(t)
  reader.close()
  await untilNoCall()
  t.equal(own.pendingTimers, 0)
})
