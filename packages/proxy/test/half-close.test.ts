import t from 'tap'
import type { Outcome } from '../src/index.ts'
import { createHarness, type Harness, ok } from './support/harness.ts'

const HEADS = {
  chunks: 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nevent\r\n',
  close: 'HTTP/1.0 200 OK\r\n\r\nevent',
  length: 'HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nevent',
}

const request = (version: string): string => `GET / HTTP/${version}\r\nHost: a\r\n\r\n`

/** Lets a second pass, and with each step whatever the sockets have to tell. */
async function passSecond(harness: Harness): Promise<void> {
  for (let i = 0; i < 10; i++) {
    harness.clock.advanceSync(100)
    for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
  }
}

t.test('a client that disconnects while waiting, or during an idle stream, is detected within a second', async t => {
  const harness = await createHarness(t)
  const rows: readonly (readonly [version: string, head: keyof typeof HEADS | undefined])[] = [
    ['1.1', undefined],
    ['1.0', undefined],
    ['1.1', 'chunks'],
    ['1.1', 'close'],
    ['1.1', 'length'],
    ['1.0', 'close'],
  ]
  for (const [version, head] of rows) {
    const { client, outcome, upstream } = await harness.forwarded(request(version))
    if (head !== undefined) {
      upstream.write(HEADS[head])
      await client.until('event')
    }
    // A client that only half-closes does so sooner.
    await passSecond(harness)
    let found: Outcome | undefined
    void outcome.then(one => {
      found = one
    })
    client.socket.destroy()
    await passSecond(harness)
    t.match(found, { kind: 'client-gone' }, `HTTP/${version} ${head ?? 'waiting'}`)
  }
})

t.test('a client that gives up before its response has begun is detected at the next tick', async t => {
  const harness = await createHarness(t)
  const { client, outcome } = await harness.forwarded(request('1.1'))
  const turns = async (): Promise<void> => {
    for (let turn = 0; turn < 100; turn++) await new Promise(resolve => setImmediate(resolve))
  }
  client.socket.destroy()
  await turns()
  harness.clock.advanceSync(100)
  t.match(await Promise.race([outcome, turns()]), { kind: 'client-gone' })
})

t.test('a client that only half-closes gets its whole response, however long it takes', async t => {
  const harness = await createHarness(t)
  for (const version of ['1.0', '1.1']) {
    const client = await harness.client()
    client.write(request(version))
    const exchange = await harness.nextExchange()
    client.socket.end()
    for (let i = 0; i < 5; i++) await passSecond(harness)
    const outcome = harness.forward(exchange)
    const upstream = await harness.backend.next()
    await upstream.until('\r\n\r\n')
    for (let i = 0; i < 5; i++) await passSecond(harness)
    upstream.write(ok('patience', 'Connection: close'))
    t.match(await outcome, { kind: 'completed', status: 200 }, `HTTP/${version}`)
    await client.ended()
    const text = client.text.replaceAll('HTTP/1.1 100 Continue\r\n\r\n', '')
    t.match(text, /^HTTP\/1\.1 200 OK\r\n[^\0]*\r\n\r\npatience$/)
    t.equal(text.split('HTTP').length, 2, 'no letter of it comes twice')
  }
})

t.test('a half-closed client gets complete local responses and error responses', async t => {
  const harness = await createHarness(t)
  for (const length of [10, 20_000]) {
    const client = await harness.client()
    client.write(request('1.0'))
    const exchange = await harness.nextExchange()
    client.socket.end()
    await passSecond(harness)
    exchange.respond({ status: 503, headers: [], body: 'x'.repeat(length) })
    await client.ended()
    t.match(client.text, /^HTTP\/1\.1 503 Service Unavailable\r\n/)
    t.equal(client.text.length - client.text.indexOf('\r\n\r\n'), length + 4)
  }
})

t.test('during a stream a half-closed client gets at most two zeros before the next chunk size', async t => {
  const harness = await createHarness(t)
  for (const [head, next] of [
    ['chunks', '4\r\nnext\r\n0\r\n\r\n'],
    ['close', 'next'],
  ] as const) {
    const { client, outcome, upstream } = await harness.forwarded(request('1.1'))
    upstream.write(HEADS[head])
    await client.until('event\r\n')
    client.socket.end()
    for (let i = 0; i < 2; i++) await passSecond(harness)
    upstream.socket.end(next)
    t.match(await outcome, { kind: 'completed' })
    await client.until('\r\n0\r\n\r\n')
    t.match(client.text, /\r\n\r\n5\r\nevent\r\n004\r\nnext\r\n0\r\n\r\n$/)
  }
})

t.test('a client that half-closes with its request may wait during a body that allows no probes', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(request('1.1'))
  upstream.write(HEADS.length)
  await client.until('event')
  client.socket.end()
  await passSecond(harness)
  await passSecond(harness)
  upstream.write('rest.')
  await client.until('eventrest.')
  t.match(await outcome, { kind: 'completed' })
})
