import { once } from 'node:events'
import { type ClientHttp2Stream, connect, type OutgoingHttpHeaders } from 'node:http2'
import t from 'tap'
import { DEFAULT_LIMITS, type Outcome, type ProxyLimits } from '../src/index.ts'
import { createHarness, get, type Harness, ok } from './support/harness.ts'
import type { RawPeer } from './support/raw-peer.ts'

async function settled(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise(resolve => setImmediate(resolve))
}

/** Lets time pass until the outcome is known. */
async function passTime(harness: Harness, outcome: Promise<Outcome>): Promise<Outcome> {
  let isOver = false
  void outcome.then(() => {
    isOver = true
  })
  while (!isOver) {
    harness.clock.advanceSync(1_000)
    await new Promise(resolve => setImmediate(resolve))
  }
  return outcome
}

t.test('a head that takes too long is answered 408, even when its bytes keep dripping', async t => {
  const harness = await createHarness(t)
  const client = await harness.client()
  client.write('GET / HTTP/1.1\r\n')
  await settled(() => harness.proxy.stats().bufferedBytes === 16)
  harness.clock.advanceSync(9_000)
  client.write('X')
  await settled(() => harness.proxy.stats().bufferedBytes === 17)
  harness.clock.advanceSync(1_500)
  t.match(await client.until('\r\n\r\n'), /^HTTP\/1\.1 408 /)
  await client.ended()
})

t.test('an idle connection is closed silently, whether new or used', async t => {
  const harness = await createHarness(t)
  harness.onExchange = exchange => exchange.respond({ status: 200, headers: [], body: 'hi' })
  const fresh = await harness.client()
  const used = await harness.client()
  used.write(get('/'))
  await used.until('hi')
  harness.clock.advanceSync(59_000)
  t.equal(harness.proxy.stats().clientConnections, 2)
  harness.clock.advanceSync(1_500)
  await fresh.ended()
  await used.ended()
  t.equal(fresh.text, '')
})

t.test('a backend that never answers: response-timeout, and the owner answers', async t => {
  const harness = await createHarness(t)
  const { client, exchange, outcome, upstream } = await harness.forwarded(get('/'), { responseTimeoutMs: 2_000 })
  harness.clock.advanceSync(1_900)
  t.notOk(exchange.isFinished)
  harness.clock.advanceSync(500)
  t.strictSame(await outcome, { kind: 'response-timeout' })
  exchange.respond({ status: 504, headers: [], body: 'too late' })
  await client.until('too late')
  await upstream.ended()
})

t.test('an interim response does not satisfy the response timeout', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(get('/'), { responseTimeoutMs: 2_000 })
  upstream.write('HTTP/1.1 102 Processing\r\n\r\n')
  await client.until('102')
  harness.clock.advanceSync(2_500)
  t.strictSame(await outcome, { kind: 'response-timeout' })
})

t.test('a backend that cannot be connected to: connect-timeout', async t => {
  const harness = await createHarness(t)
  const client = await harness.client()
  client.write(get('/'))
  const exchange = await harness.nextExchange()
  const outcome = harness.forward(exchange, { connectTimeoutMs: 1_000 })
  // Before the event loop has run once no connection can be established.
  harness.clock.advanceSync(1_500)
  t.strictSame(await outcome, { kind: 'not-sent', reason: 'connect-timeout', code: 'ETIMEDOUT' })
  exchange.respond({ status: 502, headers: [] })
  await client.until('502')
})

t.test('a backend that stalls in the middle of its body aborts the client connection', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(get('/'), { streamIdleTimeoutMs: 3_000 })
  upstream.write('HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n')
  await client.until('\r\n\r\n')
  for (let i = 0; i < 3; i++) {
    harness.clock.advanceSync(2_500)
    upstream.write(`${i}`)
    await client.until(new RegExp(`${i}$`))
  }
  harness.clock.advanceSync(3_500)
  t.match(await outcome, { kind: 'failed-mid-response', status: 200 })
  await client.ended()
})

const POST_1000 = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n'

t.test('a client that stalls within its body gets 408, and a merely slow one is served', async t => {
  const harness = await createHarness(t)
  const { client, exchange, outcome, upstream } = await harness.forwarded(`${POST_1000}x`, {
    responseTimeoutMs: 600_000,
  })
  await upstream.until('x')
  for (let count = 1; count <= 5; count++) {
    harness.clock.advanceSync(55_000)
    client.write('y')
    await upstream.until('y'.repeat(count))
  }
  harness.clock.advanceSync(59_000)
  t.notOk(exchange.isFinished, 'a byte a minute is enough')
  harness.clock.advanceSync(1_500)
  t.strictSame(await outcome, { kind: 'client-stalled', phase: 'request-body' })
  t.match(await client.until('\r\n\r\n'), /^HTTP\/1\.1 408 /)
  await upstream.ended()
})

t.test('a minimum rate of request bodies is enforced only if the owner sets it or its window', async t => {
  const {
    waitingBodyBytesMax: _,
    waitingBodiesBytesMax: __,
    clientStreamsMax: ___,
    ...earlierDefaults
  } = DEFAULT_LIMITS
  const rows: [story: string, limits: Partial<ProxyLimits>, isCut: boolean][] = [
    ['both', { bodyBytesPerSecondMin: 10, bodyRateWindowMs: 30_000 }, true],
    ['the default rate', { bodyBytesPerSecondMin: DEFAULT_LIMITS.bodyBytesPerSecondMin }, true],
    ['a window in a copy of the defaults', { ...DEFAULT_LIMITS, bodyRateWindowMs: 29_000 }, true],
    ['a copy of the defaults', { ...DEFAULT_LIMITS }, false],
    ['a copy of the defaults of an earlier release', earlierDefaults, false],
    ['a rate of 0', { bodyBytesPerSecondMin: 0 }, false],
  ]
  for (const [story, limits, isCut] of rows) {
    const harness = await createHarness(t, limits)
    const { client, exchange, upstream } = await harness.forwarded(`${POST_1000}${'x'.repeat(600)}`, {
      responseTimeoutMs: 600_000,
    })
    await upstream.until('x'.repeat(600))
    harness.clock.advanceSync(31_000)
    t.notOk(exchange.isFinished, `${story}: the first window is fast enough`)
    client.write('y')
    await upstream.until('y')
    harness.clock.advanceSync(31_000)
    t.equal(exchange.isFinished, isCut, story)
    if (isCut) t.match(await client.until('\r\n\r\n'), /^HTTP\/1\.1 408 /)
  }
})

t.test('the minimum rate also holds over HTTP/2, and ends with the body', async t => {
  const harness = await createHarness(t, { bodyBytesPerSecondMin: 10, bodyRateWindowMs: 10_000 })
  const session = connect(`http://127.0.0.1:${harness.port}`)
  t.teardown(() => session.destroy())
  for (const isComplete of [true, false]) {
    const stream = session.request({ ':method': 'POST' }).on('error', () => undefined)
    stream.write('x')
    const exchange = await harness.nextExchange()
    const outcome = harness.forward(exchange, { responseTimeoutMs: 600_000 })
    const upstream = await harness.backend.next()
    if (isComplete) stream.end()
    await upstream.until(isComplete ? '0\r\n\r\n' : '1\r\nx\r\n')
    harness.clock.advanceSync(11_000)
    if (isComplete) t.notOk(exchange.isFinished)
    else t.match(await outcome, { kind: 'client-stalled', phase: 'request-body' })
  }
})

t.test('the backend sends an interim and a final response while the client is idle', async t => {
  const harness = await createHarness(t)
  const { client, exchange, outcome, upstream } = await harness.forwarded(`${POST_1000}x`, {
    responseTimeoutMs: 600_000,
    streamIdleTimeoutMs: 600_000,
  })
  for (let count = 1; count <= 3; count++) {
    harness.clock.advanceSync(55_000)
    upstream.write('HTTP/1.1 102 Processing\r\n\r\n')
    await client.until(text => text.split(' 102 ').length > count)
  }
  upstream.write('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n1')
  await client.until(/\r\n\r\n1$/)
  harness.clock.advanceSync(300_000)
  t.notOk(exchange.isFinished, 'the limits of the response count')
  upstream.write('2')
  t.match(await outcome, { kind: 'completed', status: 200 })
})

t.test('over HTTP/2', async t => {
  const harness = await createHarness(t)
  const session = connect(`http://127.0.0.1:${harness.port}`)
  t.teardown(() => session.destroy())
  const begin = async (
    headers: OutgoingHttpHeaders,
  ): Promise<{ stream: ClientHttp2Stream; outcome: Promise<Outcome>; upstream: RawPeer }> => {
    const stream = session.request({ ':method': 'POST', ...headers })
    stream.on('error', () => undefined)
    stream.write('x')
    const outcome = harness.forward(await harness.nextExchange(), {
      responseTimeoutMs: 3_600_000,
      streamIdleTimeoutMs: 3_600_000,
    })
    const upstream = await harness.backend.next()
    await upstream.until('1\r\nx\r\n')
    return { stream, outcome, upstream }
  }

  await t.test('a slow client is served, a silent one answered 408', async t => {
    const { stream, outcome, upstream } = await begin({})
    for (let count = 1; count <= 3; count++) {
      harness.clock.advanceSync(55_000)
      stream.write('y')
      await upstream.until(text => text.split('1\r\ny\r\n').length > count)
    }
    const response = once(stream, 'response')
    harness.clock.advanceSync(61_500)
    t.strictSame(await outcome, { kind: 'client-stalled', phase: 'request-body' })
    t.match((await response)[0], { ':status': 408 })
  })

  await t.test('a bidirectional call stays open while either side sends data', async t => {
    const { stream, outcome, upstream } = await begin({ 'content-type': 'application/grpc' })
    harness.clock.advanceSync(600_000)
    upstream.write('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n')
    await once(stream, 'response')
    for (let count = 1; count <= 3; count++) {
      harness.clock.advanceSync(3_000_000)
      upstream.write('1\r\nz\r\n')
      await once(stream, 'data')
    }
    stream.end()
    upstream.write('0\r\n\r\n')
    t.match(await outcome, { kind: 'completed', status: 200 })
  })
})

t.test('the response timeout does not run while the client is still sending', async t => {
  const harness = await createHarness(t)
  const { client, exchange, outcome, upstream } = await harness.forwarded(
    'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nhi',
    { responseTimeoutMs: 2_000 },
  )
  await upstream.until('hi')
  harness.clock.advanceSync(7_000)
  t.notOk(exchange.isFinished)
  client.write('ho')
  await upstream.until('hiho')
  harness.clock.advanceSync(1_900)
  upstream.write(ok('in time'))
  await client.until('in time')
  t.match(await outcome, { kind: 'completed', status: 200 })
})

t.test('a stream that waits for events may be silent for longer than an ordinary body', async t => {
  const harness = await createHarness(t)
  const times = { streamIdleTimeoutMs: 3_000, eventStreamIdleTimeoutMs: 60_000 }
  for (const [type, isLong] of [
    ['text/event-stream; charset=utf-8', true],
    ['application/grpc', true],
    ['application/grpc-web+proto', true],
    ['application/x-ndjson', true],
    ['application/stream+json;charset=UTF-8', true],
    ['multipart/x-mixed-replace; boundary=frame', true],
    ['application/json', false],
    ['text/event-stream-of-mine', false],
  ] as const) {
    const { client, exchange, outcome, upstream } = await harness.forwarded(get('/'), times)
    upstream.write(`HTTP/1.1 200 OK\r\nContent-Type: ${type}\r\nTransfer-Encoding: chunked\r\n\r\n`)
    await client.until('\r\n\r\n')
    if (isLong) {
      harness.clock.advanceSync(50_000)
      t.notOk(exchange.isFinished, type)
      upstream.write('4\r\nnews\r\n')
      await client.until('news')
      harness.clock.advanceSync(59_000)
      t.notOk(exchange.isFinished, 'an event gives it the whole time again')
      harness.clock.advanceSync(1_500)
    } else harness.clock.advanceSync(3_500)
    t.match(await outcome, { kind: 'failed-mid-response' }, type)
    client.socket.destroy()
  }
})

t.test("the owner is notified periodically of a long body's progress, in either direction", async t => {
  const harness = await createHarness(t)
  let told = 0
  const target = { streamIdleTimeoutMs: 60_000, responseTimeoutMs: 60_000, onProgress: () => void told++ }
  const post = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\n0'
  const { client, outcome, upstream } = await harness.forwarded(post, target)
  await upstream.until('\r\n\r\n0')
  t.equal(told, 0, 'short ones are not worth a word')
  harness.clock.advanceSync(11_000)
  client.write('1')
  await upstream.until('\r\n\r\n01')
  t.equal(told, 1)
  client.write('2')
  await upstream.until('\r\n\r\n012')
  t.equal(told, 1)
  upstream.write('HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\na')
  await client.until('\r\n\r\na')
  harness.clock.advanceSync(11_000)
  upstream.write('b')
  await client.until('\r\n\r\nab')
  upstream.write('c')
  t.match(await outcome, { kind: 'completed' })
  t.equal(told, 2)
})

t.test('traffic of either direction keeps a response alive', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(
    'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\n0',
    { streamIdleTimeoutMs: 3_000 },
  )
  upstream.write('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n')
  await client.until('\r\n\r\n')
  for (const byte of '1234') {
    harness.clock.advanceSync(2_500)
    client.write(byte)
    await upstream.until(new RegExp(`${byte}$`))
  }
  upstream.write('ok')
  t.match(await outcome, { kind: 'completed' })
})

t.test('the client gets 100 Continue if the backend ignores the expectation', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(
    'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n',
  )
  harness.clock.advanceSync(200)
  t.equal(client.text, '')
  harness.clock.advanceSync(300)
  t.equal(await client.until('\r\n\r\n'), 'HTTP/1.1 100 Continue\r\n\r\n')
  client.write('body')
  await upstream.until('body')
  upstream.write(`HTTP/1.1 100 Continue\r\n\r\n${ok('done')}`)
  t.match(await outcome, { kind: 'completed' })
  t.notMatch((await client.until('done')).slice(25), '100 Continue', 'it is said once')
})

t.test('the backend gets its full timeout if a client expects 100 but sends its body at once', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(
    'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\nbody',
    { responseTimeoutMs: 60_000 },
  )
  await upstream.until('body')
  harness.clock.advanceSync(50_000)
  upstream.write(ok('in time'))
  await client.until('in time')
  t.match(await outcome, { kind: 'completed', status: 200 })
})

t.test('a client that does not read uses bounded memory, and is eventually disconnected', async t => {
  const harness = await createHarness(t, { writeBufferBytesMax: 64 * 1024 })
  const { client, outcome, upstream } = await harness.forwarded(get('/'), { streamIdleTimeoutMs: 3_000 })
  client.socket.pause()
  const total = 24 * 1024 * 1024
  upstream.write(`HTTP/1.1 200 OK\r\nContent-Length: ${total}\r\n\r\n`)
  upstream.write(Buffer.alloc(total, 'x'))
  let mostBytes = 0
  let stillFor = 0
  let last = -1
  while (stillFor < 100) {
    await new Promise(resolve => setImmediate(resolve))
    mostBytes = Math.max(mostBytes, harness.proxy.stats().bufferedBytes)
    stillFor = upstream.socket.writableLength === last ? stillFor + 1 : 0
    last = upstream.socket.writableLength
  }
  t.ok(mostBytes > 0 && mostBytes < 1024 * 1024, `held ${mostBytes} bytes of ${total}`)
  t.strictSame(await passTime(harness, outcome), { kind: 'client-stalled', phase: 'response' })
  await upstream.ended()
})

t.test('a slow reader gets every byte unchanged', async t => {
  // The default bound lets several read buffers wait at once: none of them may be read into meanwhile.
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(get('/'))
  const body = Buffer.alloc(12 * 1024 * 1024)
  for (let i = 0; i < body.length; i += 4) body.writeUInt32LE((i * 2654435761) >>> 0, i)
  upstream.write(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n`)
  upstream.write(body)
  const pieces: Buffer[] = [client.received]
  client.socket.removeAllListeners('data')
  await new Promise<void>(resolve => {
    client.socket.on('data', (chunk: Buffer) => {
      pieces.push(chunk)
      // One chunk per turn of the loop: slower than the backend in any case.
      client.socket.pause()
      setImmediate(() => client.socket.resume())
      if (pieces.reduce((sum, piece) => sum + piece.length, 0) > body.length) resolve()
    })
  })
  t.match(await outcome, { kind: 'completed' })
  const all = Buffer.concat(pieces)
  t.ok(all.subarray(all.indexOf('\r\n\r\n') + 4).equals(body))
})

t.test('a backend that stops reading the request body: failed, not retryable', async t => {
  const harness = await createHarness(t, { writeBufferBytesMax: 64 * 1024 })
  const total = 24 * 1024 * 1024
  const { client, exchange, outcome, upstream } = await harness.forwarded(
    `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${total}\r\n\r\n`,
    { responseTimeoutMs: 900_000, streamIdleTimeoutMs: 3_000 },
  )
  upstream.socket.pause()
  client.write(Buffer.alloc(total, 'x'))
  let mostBytes = 0
  let stillFor = 0
  let last = -1
  while (stillFor < 100) {
    await new Promise(resolve => setImmediate(resolve))
    mostBytes = Math.max(mostBytes, harness.proxy.stats().bufferedBytes)
    stillFor = client.socket.writableLength === last ? stillFor + 1 : 0
    last = client.socket.writableLength
  }
  t.ok(mostBytes > 0 && mostBytes < 1024 * 1024, `held ${mostBytes} bytes of ${total}`)
  const stalledAtMs = harness.clock.nowMs()
  t.match(await passTime(harness, outcome), {
    kind: 'failed-before-response',
    reason: 'request-stalled',
    retryable: false,
  })
  t.ok(harness.clock.nowMs() - stalledAtMs < 10_000, 'after the time for streaming, not that for an answer')
  exchange.respond({ status: 503, headers: [], body: 'unable to stream request bytes' })
  await client.until('unable to stream request bytes')
  await client.ended()
})

t.test('a backend that read the body slowly still gets its full response timeout', async t => {
  const harness = await createHarness(t)
  const total = 8 * 1024 * 1024
  const { client, outcome, upstream } = await harness.forwarded(
    `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${total}\r\n\r\n`,
    { responseTimeoutMs: 60_000, streamIdleTimeoutMs: 3_000 },
  )
  upstream.socket.pause()
  upstream.socket.removeAllListeners('data')
  client.write(Buffer.alloc(total, 'x'))
  while (harness.proxy.stats().bufferedBytes === 0) await new Promise(resolve => setImmediate(resolve))
  harness.clock.advanceSync(2_000)
  let received = 0
  await new Promise<void>(resolve => {
    upstream.socket.on('data', piece => {
      received += piece.length
      if (received >= total) resolve()
    })
    upstream.socket.resume()
  })
  for (let second = 0; second < 30; second++) {
    harness.clock.advanceSync(1_000)
    await new Promise(resolve => setImmediate(resolve))
  }
  upstream.write(ok('late'))
  t.match(await outcome, { kind: 'completed', status: 200 })
  await client.until('late')
})

t.test('idle backend connections age out', async t => {
  const harness = await createHarness(t)
  const { outcome, upstream } = await harness.forwarded(get('/'))
  upstream.write(ok('1'))
  await outcome
  harness.clock.advanceSync(3_900)
  t.equal(harness.proxy.stats().upstreamIdle, 1)
  harness.clock.advanceSync(500)
  await upstream.ended()
  t.match(harness.proxy.stats(), { upstreamIdle: 0, upstreamConnections: 0 })
})

t.test('one backend connection outlasts a pause, if the backend announces that it keeps connections', async t => {
  const rows = [
    { field: 'x-other: 1', limitMs: 60_000, idle: [2, 0, 0, 0] },
    { field: 'Keep-Alive: timeout=5', limitMs: 60_000, idle: [2, 0, 0, 0] },
    { field: 'Keep-Alive: timeout=30', limitMs: 60_000, idle: [2, 1, 0, 0] },
    { field: 'Keep-Alive: timeout=900', limitMs: 60_000, idle: [2, 1, 1, 0] },
    { field: 'Keep-Alive: timeout=900', limitMs: undefined, idle: [2, 0, 0, 0] },
  ]
  for (const { field, limitMs, idle } of rows) {
    const harness = await createHarness(t)
    const send = () => harness.forwarded(get('/'), limitMs === undefined ? {} : { announcedIdleMsMax: limitMs })
    for (const { upstream, outcome } of [await send(), await send()]) {
      upstream.write(ok('a', field))
      await outcome
    }
    const counts = [3_500, 1_500, 24_500, 31_500].map(stepMs => {
      harness.clock.advanceSync(stepMs)
      return harness.proxy.stats().upstreamIdle
    })
    t.strictSame(counts, idle, `${field}, with the limit ${limitMs}`)
  }
})
