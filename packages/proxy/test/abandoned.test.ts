import t from 'tap'
import type { ForwardTarget, Outcome } from '../src/index.ts'
import { createHarness, get, type Harness, ok } from './support/harness.ts'
import type { RawPeer } from './support/raw-peer.ts'

const turns = async (): Promise<void> => {
  for (let turn = 0; turn < 20; turn++) await new Promise(resolve => setImmediate(resolve))
}

/** A request whose client is gone; tells what happens in order. */
async function abandoned(
  harness: Harness,
  { head = '', ...overrides }: Partial<ForwardTarget> & { head?: string } = {},
): Promise<{ told: string[]; outcome: Outcome; upstream: RawPeer }> {
  const told: string[] = []
  const { client, outcome, upstream } = await harness.forwarded(get('/'), {
    onBackendFree: () => told.push('free'),
    ...overrides,
  })
  if (head !== '') {
    upstream.write(head)
    await client.until('\r\n\r\n')
  }
  client.socket.resetAndDestroy()
  const found = await outcome
  await upstream.ended()
  return { told, outcome: found, upstream }
}

t.test('a backend that works on is busy until it has answered, closed, or had its time', async t => {
  const harness = await createHarness(t)
  type Row = readonly [name: string, end: (upstream: RawPeer) => void]
  const rows: readonly Row[] = [
    ['answered', upstream => upstream.write(ok('too late'))],
    ['answered in pieces', upstream => upstream.write('HTTP/1.0 200 OK\r\n\r\ntoo')],
    ['closed its side', upstream => upstream.socket.end()],
    ['reset', upstream => upstream.socket.resetAndDestroy()],
    ['asked whether we are there', upstream => upstream.write('HTTP/1.1 100 Continue\r\n\r\n')],
    ['had its time', () => harness.clock.advance(5_500)],
  ]
  for (const [name, end] of rows) {
    const { told, outcome, upstream } = await abandoned(harness)
    t.same(outcome, { kind: 'client-gone', phase: 'waiting', isBackendBusy: true }, name)
    harness.clock.advance(4_000)
    await turns()
    t.same(told, [], 'the backend has seen the disconnect and keeps working')
    end(upstream)
    if (name === 'answered in pieces') {
      await turns()
      t.same(told, [])
      upstream.socket.end(' late')
    }
    while (told.length === 0) await turns()
    t.same(told, ['free'], name)
  }
  t.match(harness.proxy.stats(), { upstreamConnections: 0, activeExchanges: 0 })
})

t.test('one that is retired is not waited for as long', async t => {
  const harness = await createHarness(t)
  const { told } = await abandoned(harness, { responseTimeoutMs: 900_000 })
  harness.clock.advance(40_000)
  t.same(told, [])
  harness.proxy.closeUpstream('127.0.0.1', harness.backend.port)
  harness.clock.advance(20_000)
  t.same(told, [])
  harness.clock.advance(10_500)
  t.same(told, ['free'])
})

t.test('one that streams on and does not look is cut soon after', async t => {
  const harness = await createHarness(t)
  const head = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
  const { told, outcome, upstream } = await abandoned(harness, { head })
  t.match(outcome, { kind: 'client-gone', phase: 'response', isBackendBusy: true })
  upstream.write('5\r\nevent\r\n')
  await turns()
  t.same(told, [], 'this was in flight')
  harness.clock.advance(2_500)
  upstream.write('5\r\nevent\r\n')
  while (told.length === 0) await turns()
  while (!upstream.isClosed) {
    upstream.write('5\r\nevent\r\n')
    await turns()
  }
  t.same(told, ['free'])
})

t.test('a long answer is not read to its end', async t => {
  const harness = await createHarness(t)
  const { told, upstream } = await abandoned(harness)
  upstream.write(`HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n${'x'.repeat(400_000)}`)
  while (told.length === 0) await turns()
  t.equal(harness.proxy.stats().upstreamConnections, 0)
})

t.test('an answer of the owner’s own leaves the backend at work, too', async t => {
  const harness = await createHarness(t)
  const told: string[] = []
  const { client, exchange, outcome, upstream } = await harness.forwarded(get('/'), {
    onBackendFree: () => told.push('free'),
  })
  exchange.respond({ status: 504, headers: [], body: 'enough' })
  t.same(await outcome, { kind: 'aborted', isBackendBusy: true })
  await client.until('enough')
  await upstream.ended()
  upstream.write(ok('too late'))
  while (told.length === 0) await turns()
  t.notMatch(client.text, 'too late')
})

t.test('without onBackendFree the connection is closed at once', async t => {
  const harness = await createHarness(t)
  const { client, outcome } = await harness.forwarded(get('/'))
  client.socket.resetAndDestroy()
  t.same(await outcome, { kind: 'client-gone', phase: 'waiting' })
  t.equal(harness.proxy.stats().upstreamConnections, 0)
})
