import { connect } from 'node:http2'
import t from 'tap'
import { DEFAULT_LIMITS, type Exchange } from '../src/index.ts'
import { createHarness, ok } from './support/harness.ts'

const head = (...fields: string[]): string =>
  `POST / HTTP/1.1\r\nHost: a\r\n${fields.map(field => `${field}\r\n`).join('')}\r\n`
const peek = (exchange: Exchange): Promise<number | undefined> =>
  new Promise(resolve => exchange.peekBody(octet => resolve(octet)))

t.test('peekBody reports the first octet for any framing', async t => {
  const rows: [string, string[], number | undefined][] = [
    ['with a length', [head('Content-Length: 3'), 'a', '=1'], 0x61],
    ['in the same segment', [`${head('Content-Length: 3')}a=1`], 0x61],
    ['in chunks, octet by octet', [head('Transfer-Encoding: chunked'), ...'3\r\n{ }\r\n0\r\n\r\n'], 0x7b],
    ['empty', [head('Content-Length: 0')], undefined],
    ['empty, in chunks', [head('Transfer-Encoding: chunked'), ...'0\r\n\r\n'], undefined],
    ['malformed', [head('Transfer-Encoding: chunked'), 'x'], undefined],
  ]
  for (const [name, pieces, expected] of rows) {
    const harness = await createHarness(t)
    const client = await harness.client()
    for (const piece of pieces) client.write(piece)
    t.equal(await peek(await harness.nextExchange()), expected, name)
  }
})

t.test('a client that expects 100 Continue gets it, and the body reaches the backend', async t => {
  const harness = await createHarness(t)
  const client = await harness.client()
  client.write(head('Content-Length: 3', 'Expect: 100-continue'))
  const exchange = await harness.nextExchange()
  const octet = peek(exchange)
  await client.until('HTTP/1.1 100 Continue\r\n\r\n')
  client.write('a=1')
  t.equal(await octet, 0x61)
  const outcome = harness.forward(exchange)
  const upstream = await harness.backend.next()
  await upstream.until('a=1')
  upstream.write(ok('hello'))
  await client.until('hello')
  t.match(await outcome, { kind: 'completed', status: 200 })
})

t.test('a client that sends no body is refused when the body is read', async t => {
  const harness = await createHarness(t)
  const client = await harness.client()
  client.write(head('Content-Length: 3'))
  const exchange = await harness.nextExchange()
  const octet = peek(exchange)
  harness.clock.advanceSync(DEFAULT_LIMITS.bodyIdleTimeoutMs + 1_000)
  t.equal(await octet, undefined)
  const body = exchange.readBody(10)
  harness.clock.advanceSync(DEFAULT_LIMITS.bodyIdleTimeoutMs + 1_000)
  await t.rejects(body, { code: 'WTR_BODY_TIMEOUT' })
})

t.test('data that arrives after the peek is kept for the reader of the body', async t => {
  const harness = await createHarness(t)
  const session = connect(`http://127.0.0.1:${harness.port}`)
  t.teardown(() => session.destroy())
  /** Until the proxy has read all that was sent. */
  const settled = () => new Promise<void>(resolve => session.ping(() => resolve()))
  const stream = session.request({ ':method': 'POST' }, { endStream: false })
  const exchange = await harness.nextExchange()
  await settled()
  const octet = peek(exchange)
  harness.clock.advanceSync(DEFAULT_LIMITS.bodyIdleTimeoutMs + 1_000)
  t.equal(await octet, undefined)
  stream.end('a=1')
  await settled()
  t.equal(Buffer.from(await exchange.readBody(10)).toString(), 'a=1')
})

t.test('a disconnect ends a pending peek', async t => {
  const harness = await createHarness(t)
  const client = await harness.client()
  client.write(head('Content-Length: 3'))
  const exchange = await harness.nextExchange()
  exchange.peekBody(() => t.fail('there is nothing to see'))
  const gone = new Promise<void>(resolve => {
    exchange.onClientGone = resolve
  })
  client.socket.destroy()
  await gone
  t.ok(exchange.isFinished)
})
