import { connect } from 'node:tls'
import { makeCertificate, waitForEvent, within } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { type Exchange, loadCertificate } from '../src/index.ts'
import { createPairing, gather, pattern, standsStill } from './relay/support.ts'
import { createHarness, type Harness, ok } from './support/harness.ts'
import { RawPeer } from './support/raw-peer.ts'
import { until } from './support/until.ts'

const KIB = 1024
const MIB = 1024 * KIB
const BODY = pattern(3 * MIB)
const certificate = loadCertificate(await makeCertificate({ names: ['a.example'] }))

function post(bytes: number, isChunked = false): Buffer {
  const framing = isChunked ? `Transfer-Encoding: chunked\r\n\r\n${bytes.toString(16)}` : `Content-Length: ${bytes}\r\n`
  const head = Buffer.from(`POST / HTTP/1.1\r\nHost: a\r\n${framing}\r\n`)
  return Buffer.concat([head, BODY.subarray(0, bytes), Buffer.from(isChunked ? '\r\n0\r\n\r\n' : '')])
}

async function dialTls(t: Test, harness: Harness): Promise<RawPeer> {
  const tls = { certificates: [certificate] as const, ticketSecret: Buffer.alloc(32, 1) }
  const { port } = await harness.proxy.listen({ host: '127.0.0.1', port: 0, tls })
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false })
  t.teardown(() => void socket.destroy())
  await waitForEvent(socket, 'secureConnect')
  return new RawPeer(socket)
}

/** Lets the engine's time pass until the condition holds. */
function tickUntil(harness: Harness, condition: () => boolean): Promise<void> {
  return until(() => {
    harness.clock.advanceSync(100)
    return condition()
  })
}

/** Returns how much the engine holds once it has read all that it wants to read. */
async function readAll(harness: Harness): Promise<number> {
  const buffered = (): number => harness.proxy.stats().bufferedBytes
  await standsStill(buffered)
  harness.clock.advanceSync(200)
  await standsStill(buffered)
  return buffered()
}

async function queue(harness: Harness, request: Buffer, peer?: RawPeer): Promise<[RawPeer, Exchange]> {
  const client = peer ?? (await harness.client())
  client.write(request)
  return [client, await harness.nextExchange()]
}

/** Closes the connection behind the whole request, as a client does that gives up waiting for its response. */
function leave({ socket }: RawPeer): void {
  socket.destroySoon()
}

for (const transport of ['plain', 'TLS'] as const) {
  t.test(`${transport}: a waiting request whose client has left is not forwarded`, async t => {
    const harness = await createHarness(t)
    for (const request of [post(100_000), post(1_000_000), post(2 * MIB), post(1_000_000, true)]) {
      const [client, exchange] = await queue(
        harness,
        request,
        transport === 'TLS' ? await dialTls(t, harness) : undefined,
      )
      leave(client)
      await tickUntil(harness, () => exchange.isFinished)
      t.strictSame(await harness.forward(exchange), { kind: 'client-gone', phase: 'waiting' })
    }
    t.equal(harness.backend.peers.length, 0)
    t.equal(harness.proxy.stats().bufferedBytes, 0)
  })
}

t.test('a client that half-closes behind a large body gets its response', async t => {
  const harness = await createHarness(t)
  const [client, exchange] = await queue(harness, post(1_000_000))
  client.socket.end()
  await tickUntil(harness, () => client.text.includes('100 Continue'))
  const outcome = harness.forward(exchange)
  const upstream = await harness.backend.next()
  await upstream.when(() => upstream.received.subarray(-1_000_000).equals(BODY.subarray(0, 1_000_000)))
  upstream.write(ok('done'))
  t.match(await outcome, { kind: 'completed', status: 200 })
  await client.ended()
  t.match(client.text, /^(HTTP\/1\.1 100 Continue\r\n\r\n)+HTTP\/1\.1 200 OK\r\n[^\0]*done$/)
})

t.test('a client that half-closes behind a large body is still watched after the request is forwarded', async t => {
  const harness = await createHarness(t)
  const [client, exchange] = await queue(harness, post(1_000_000))
  client.socket.end()
  await tickUntil(harness, () => client.text.includes('100 Continue'))
  const outcome = harness.forward(exchange, { responseTimeoutMs: 3_600_000 })
  const upstream = await harness.backend.next()
  await upstream.when(() => upstream.receivedLength > 1_000_000)
  client.socket.destroy()
  await tickUntil(harness, () => exchange.isFinished)
  t.match(await outcome, { kind: 'client-gone' })
})

t.test('a body is not read ahead if it is too large, or if the budget is 0', async t => {
  for (const [bytes, limits] of [
    [2 * MIB + 1, {}],
    [MIB, { waitingBodiesBytesMax: 0 }],
  ] as const) {
    const harness = await createHarness(t, limits)
    await queue(harness, post(bytes))
    t.ok((await readAll(harness)) <= 192 * KIB)
  }
})

t.test('a chunked body is read ahead only up to the limit', async t => {
  const harness = await createHarness(t)
  await queue(harness, post(3 * MIB, true))
  const bytes = await readAll(harness)
  t.ok(bytes > 2 * MIB && bytes <= 2 * MIB + 192 * KIB, `${bytes} bytes`)
})

t.test('all connections share one budget, and a request gets the room that another frees', async t => {
  const ways: Readonly<Record<string, (harness: Harness, client: RawPeer, exchange: Exchange) => unknown>> = {
    'its client leaves': (_harness, client) => leave(client),
    'it is answered': (_harness, _client, exchange) => exchange.respond({ status: 503, headers: [] }),
    'it is forwarded': (harness, _client, exchange) => harness.forward(exchange, { responseTimeoutMs: 3_600_000 }),
  }
  for (const [name, free] of Object.entries(ways)) {
    const harness = await createHarness(t, { waitingBodiesBytesMax: 3_000_000 })
    const first = await queue(harness, post(1_000_000))
    t.equal(await readAll(harness), 1_000_000)
    const others: Exchange[] = []
    for (let i = 0; i < 3; i++) {
      const [client, exchange] = await queue(harness, post(1_000_000))
      leave(client)
      others.push(exchange)
    }
    t.ok((await readAll(harness)) <= 1_000_000 + 3 * 192 * KIB, 'the others do not fit')
    void free(harness, ...first)
    await tickUntil(harness, () => others.every(({ isFinished }) => isFinished))
    t.equal(harness.proxy.stats().activeExchanges, name === 'it is forwarded' ? 1 : 0, name)
  }
})

for (const backend of ['http', 'h2c'] as const) {
  t.test(`a body that was read ahead reaches a backend of ${backend} whole`, async t => {
    const pairing = await createPairing(t, 'h1', backend, { waitingBodyBytesMax: 3 * MIB })
    pairing.handler = (request, response) => void request.pipe(response)
    pairing.onExchange = () => {}
    for (const isStreamed of [false, true]) {
      const answer = pairing.ask({ method: 'POST', body: BODY, isStreamed })
      await until(() => pairing.proxy.stats().bufferedBytes >= BODY.length)
      pairing.forward(pairing.exchanges.at(-1)!)
      t.ok((await answer).body.equals(BODY))
    }
  })

  t.test(`large calls on one HTTP/2 connection pass two slots of a backend of ${backend}`, async t => {
    const pairing = await createPairing(t, 'h2', backend)
    pairing.handler = (request, response) => void request.pipe(response)
    pairing.onExchange = () => {}
    const body = BODY.subarray(0, 400_000)
    const answers = Array.from({ length: 40 }, () => pairing.ask({ method: 'POST', body }))
    await until(() => pairing.proxy.stats().bufferedBytes > 4 * MIB)
    await standsStill(() => pairing.proxy.stats().bufferedBytes)
    t.ok(pairing.proxy.stats().bufferedBytes <= 6 * MIB)
    for (const [index, exchange] of pairing.exchanges.entries()) {
      await pairing.when(() => pairing.outcomes.length >= index - 1)
      pairing.forward(exchange)
    }
    const all = await within(Promise.all(answers), 'all answers')
    t.equal(all.filter(answer => answer.body.equals(body)).length, 40)
  })
}

t.test('HTTP/2: waiting requests with large bodies end when their client cancels or disconnects', async t => {
  const pairing = await createPairing(t, 'h2', 'http')
  pairing.onExchange = () => {}
  const streams = Array.from({ length: 30 }, () => pairing.open({ method: 'POST' }))
  for (const stream of streams) stream.end(BODY.subarray(0, 1_000_000))
  await until(() => pairing.proxy.stats().bufferedBytes > 4 * MIB)
  streams[0]!.destroy()
  await until(() => pairing.exchanges[0]!.isFinished)
  t.equal(pairing.proxy.stats().activeExchanges, 29)
  pairing.session.destroy()
  await until(() => pairing.proxy.stats().activeExchanges === 0)
  t.equal(pairing.proxy.stats().bufferedBytes, 0)
})

t.test('HTTP/2: the first byte of a waiting body can be seen through a narrow window', async t => {
  const pairing = await createPairing(t, 'h2', 'http', { waitingBodiesBytesMax: 0 })
  pairing.handler = (request, response) => void request.pipe(response)
  pairing.onExchange = () => {}
  pairing.open({ method: 'POST' }).end('holds the budget')
  await until(() => pairing.session.remoteSettings.initialWindowSize === 4 * KIB)
  pairing.onExchange = exchange => exchange.peekBody(() => pairing.forward(exchange))
  t.ok((await pairing.ask({ method: 'POST', body: BODY })).body.equals(BODY))
})

t.test('the limit of streams can be raised, is counted when it is reached, and all may be cancelled', async t => {
  const pairing = await createPairing(t, 'h2', 'http', { clientStreamsMax: 600 })
  await pairing.ask()
  pairing.onExchange = () => {}
  const streams = Array.from({ length: 599 }, () => pairing.open({ isWhole: true }))
  await pairing.when(() => pairing.exchanges.length === 600)
  t.equal(pairing.proxy.stats().streamLimitReachedTotal, 0)
  const last = gather(pairing.open({ isWhole: true }))
  await pairing.when(() => pairing.exchanges.length === 601)
  t.equal(pairing.proxy.stats().streamLimitReachedTotal, 1)
  for (const stream of streams) stream.destroy()
  await until(() => pairing.proxy.stats().activeExchanges <= 1)
  pairing.forward(pairing.exchanges[600]!)
  t.equal((await last).status, 200)
})

t.test(
  'bodies that are due at once are read ahead in turns, and one whose client has gone takes no memory',
  async t => {
    const harness = await createHarness(t)
    const queued = []
    for (let count = 0; count < 4; count++) queued.push(await queue(harness, post(MIB)))
    const countLarge = (): number => queued.filter(([, exchange]) => exchange.heldBytes >= MIB).length
    await standsStill(() => harness.proxy.stats().bufferedBytes)
    harness.clock.advanceSync(200)
    t.equal(countLarge(), 1)
    queued.find(([, exchange]) => exchange.heldBytes < MIB)[1].abort()
    await readAll(harness)
    t.equal(countLarge(), 3)
  },
)
