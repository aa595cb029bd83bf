import t from 'tap'
import type { ForwardTarget, Outcome } from '../src/index.ts'
import { standsStill } from './relay/support.ts'
import { createHarness, get, type Harness, ok } from './support/harness.ts'
import type { RawPeer } from './support/raw-peer.ts'
import { until } from './support/until.ts'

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
    onBackendFree: status => told.push(status === undefined ? 'free' : `free after ${status}`),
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

t.test('an abandoned backend is busy until it responds, closes or times out', async t => {
  const harness = await createHarness(t)
  type Row = readonly [name: string, end: (upstream: RawPeer) => void]
  const rows: readonly Row[] = [
    ['answered', upstream => upstream.write(ok('too late'))],
    ['answered in pieces', upstream => upstream.write('HTTP/1.0 200 OK\r\n\r\ntoo')],
    ['closed its side', upstream => upstream.socket.end()],
    ['reset', upstream => upstream.socket.resetAndDestroy()],
    ['asked whether we are there', upstream => upstream.write('HTTP/1.1 100 Continue\r\n\r\n')],
    ['had its time', () => harness.clock.advanceSync(5_500)],
  ]
  for (const [name, end] of rows) {
    const { told, outcome, upstream } = await abandoned(harness)
    t.strictSame(outcome, { kind: 'client-gone', phase: 'waiting', isBackendBusy: true }, name)
    harness.clock.advanceSync(4_000)
    await turns()
    t.strictSame(told, [], 'the backend has seen the disconnect and keeps working')
    end(upstream)
    if (name === 'answered in pieces') {
      await turns()
      t.strictSame(told, [])
      upstream.socket.end(' late')
    }
    while (told.length === 0) await turns()
    t.strictSame(told, [name.startsWith('answered') ? 'free after 200' : 'free'], name)
  }
  t.match(harness.proxy.stats(), { upstreamConnections: 0, activeExchanges: 0 })
})

t.test('the wait for a retired backend is shorter', async t => {
  const harness = await createHarness(t)
  const { told } = await abandoned(harness, { responseTimeoutMs: 900_000 })
  harness.clock.advanceSync(40_000)
  t.strictSame(told, [])
  harness.proxy.closeUpstream('127.0.0.1', harness.backend.port)
  harness.clock.advanceSync(20_000)
  t.strictSame(told, [])
  harness.clock.advanceSync(10_500)
  t.strictSame(told, ['free'])
})

t.test('a backend that keeps streaming and ignores the half-close is disconnected soon', async t => {
  const harness = await createHarness(t)
  const head = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
  const { told, outcome, upstream } = await abandoned(harness, { head })
  t.match(outcome, { kind: 'client-gone', phase: 'response', isBackendBusy: true })
  upstream.write('5\r\nevent\r\n')
  await turns()
  t.strictSame(told, [], 'this was in flight')
  harness.clock.advanceSync(2_500)
  upstream.write('5\r\nevent\r\n')
  while (told.length === 0) await turns()
  while (!upstream.isClosed) {
    upstream.write('5\r\nevent\r\n')
    await turns()
  }
  t.strictSame(told, ['free'])
})

t.test('a long abandoned response is not read to its end', async t => {
  const harness = await createHarness(t)
  const { told, upstream } = await abandoned(harness)
  upstream.write(`HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n${'x'.repeat(400_000)}`)
  while (told.length === 0) await turns()
  t.equal(harness.proxy.stats().upstreamConnections, 0)
})

t.test('a response by the owner also leaves the backend busy', async t => {
  const harness = await createHarness(t)
  const told: string[] = []
  const { client, exchange, outcome, upstream } = await harness.forwarded(get('/'), {
    onBackendFree: () => told.push('free'),
  })
  exchange.respond({ status: 504, headers: [], body: 'enough' })
  t.strictSame(await outcome, { kind: 'aborted', isBackendBusy: true })
  await client.until('enough')
  await upstream.ended()
  upstream.write(ok('too late'))
  while (told.length === 0) await turns()
  t.notMatch(client.text, 'too late')
})

t.test('after an early head, the owner learns whether the backend went on to answer', async t => {
  const harness = await createHarness(t)
  for (const rest of ['late', '']) {
    const free = Promise.withResolvers<boolean | undefined>()
    const head = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n'
    const { upstream } = await abandoned(harness, {
      head,
      onBackendFree: (_, hasAnswered) => free.resolve(hasAnswered),
    })
    upstream.socket.end(rest)
    t.equal(await free.promise, rest !== '')
  }
})

t.test('without onBackendFree the connection is closed at once', async t => {
  const harness = await createHarness(t)
  const { client, outcome } = await harness.forwarded(get('/'))
  client.socket.resetAndDestroy()
  t.strictSame(await outcome, { kind: 'client-gone', phase: 'waiting' })
  t.equal(harness.proxy.stats().upstreamConnections, 0)
})

const CHUNKED = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
const TIME_OUTS = [
  { kind: 'response-timeout', head: '', rest: ok('too late') },
  { kind: 'failed-mid-response', head: CHUNKED, rest: '0\r\n\r\n' },
] as const

for (const { kind, head, rest } of TIME_OUTS)
  t.test(`after ${kind} the backend is busy until it has answered, or until abandonedTimeoutMs`, async t => {
    const harness = await createHarness(t)
    for (const end of ['answer', 'limit', 'no limit given'] as const) {
      const told: string[] = []
      const { client, outcome, upstream } = await harness.forwarded(get('/'), {
        onBackendFree: () => told.push('free'),
        ...(end === 'no limit given' ? {} : { abandonedTimeoutMs: 30_000 }),
      })
      upstream.write(head)
      if (head !== '') await client.until('\r\n\r\n')
      harness.clock.advanceSync(5_500)
      const found = await outcome
      t.equal(found.kind, kind)
      t.equal('isBackendBusy' in found, end !== 'no limit given', end)
      if (end === 'no limit given') continue
      await upstream.ended()
      harness.clock.advanceSync(20_000)
      if (head === '') upstream.write('HTTP/1.1 102 Processing\r\n\r\n')
      await turns()
      t.strictSame(told, [])
      if (end === 'answer') upstream.write(rest)
      else harness.clock.advanceSync(10_500)
      await until(() => told.length > 0)
      t.strictSame(told, ['free'], end)
    }
    t.equal(harness.proxy.stats().upstreamConnections, 0)
  })

const UPLOAD = 'x'.repeat(24 * 1024 * 1024)

/** Forwards an upload that the backend does not read. */
async function stalledUpload(harness: Harness, overrides: Partial<ForwardTarget>) {
  const head = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${UPLOAD.length}\r\n\r\n`
  const { client, outcome, upstream } = await harness.forwarded(`${head}x`, overrides)
  upstream.socket.removeAllListeners('data').pause()
  client.write(UPLOAD.slice(1))
  await standsStill(() => harness.proxy.stats().bufferedBytes)
  return { outcome, upstream }
}

t.test('a backend that stopped reading an upload is busy until it has answered', async t => {
  const harness = await createHarness(t)
  const free = Promise.withResolvers<void>()
  const overrides = { abandonedTimeoutMs: 30_000, onBackendFree: free.resolve }
  const { outcome, upstream } = await stalledUpload(harness, overrides)
  harness.clock.advanceSync(10_000)
  t.match(await outcome, { kind: 'failed-before-response', reason: 'request-stalled', isBackendBusy: true })
  upstream.write(ok('too late'))
  await free.promise
})

t.test('an upload without a time limit may stall, and the response time-out still follows it', async t => {
  const harness = await createHarness(t)
  const { outcome, upstream } = await stalledUpload(harness, { streamIdleTimeoutMs: Number.POSITIVE_INFINITY })
  harness.clock.advanceSync(200_000)
  t.equal(harness.proxy.stats().upstreamConnections, 1)
  upstream.socket.resume()
  await until(() => upstream.socket.bytesRead > UPLOAD.length)
  harness.clock.advanceSync(12_000)
  t.equal((await outcome).kind, 'response-timeout')
})

t.test('a response without time limits may be late and silent', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(get('/'), {
    responseTimeoutMs: Number.POSITIVE_INFINITY,
    streamIdleTimeoutMs: Number.POSITIVE_INFINITY,
  })
  harness.clock.advanceSync(7_200_000)
  upstream.write(CHUNKED)
  await client.until('\r\n\r\n')
  harness.clock.advanceSync(7_200_000)
  upstream.write('0\r\n\r\n')
  t.equal((await outcome).kind, 'completed')
})

const EMPTY_SETTINGS = '\x00\x00\x00\x04\x00\x00\x00\x00\x00'
const SETTINGS_ACK = '\x00\x00\x00\x04\x01\x00\x00\x00\x00'

t.test('an HTTP/2 backend is busy until it has read the reset, has closed, or has had its time', async t => {
  type Row = readonly [name: string, isGreeted: boolean, end: (upstream: RawPeer, harness: Harness) => void]
  const rows: readonly Row[] = [
    ['acknowledged', true, upstream => upstream.write(SETTINGS_ACK)],
    ['blocked before its greeting', false, upstream => upstream.write(EMPTY_SETTINGS + SETTINGS_ACK)],
    ['closed', true, upstream => upstream.socket.end()],
    ['had its time', true, (_, harness) => harness.clock.advanceSync(30_000)],
  ]
  for (const [name, isGreeted, end] of rows) {
    const harness = await createHarness(t)
    const told: string[] = []
    const { outcome, upstream } = await harness.forwarded(get('/'), {
      protocol: 'h2c',
      responseTimeoutMs: 20_000,
      abandonedTimeoutMs: 120_000,
      onBackendFree: () => told.push('free'),
    })
    if (isGreeted) {
      upstream.write(EMPTY_SETTINGS + SETTINGS_ACK)
      await upstream.until(SETTINGS_ACK)
    }
    harness.clock.advanceSync(20_500)
    t.strictSame(await outcome, { kind: 'response-timeout', isBackendBusy: true }, name)
    if (isGreeted) await upstream.until(EMPTY_SETTINGS)
    harness.clock.advanceSync(100_000)
    await turns()
    t.strictSame(told, [], name)
    end(upstream, harness)
    await until(() => told.length > 0)
    harness.clock.advanceSync(60_000)
    t.strictSame(told, ['free'], name)
  }
})
