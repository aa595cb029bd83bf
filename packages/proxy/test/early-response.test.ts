import t from 'tap'
import { createHarness, ok } from './support/harness.ts'

const UPLOAD_BYTES = 8 * 1024 * 1024
const UPLOAD = `POST /upload HTTP/1.1\r\nHost: a\r\nContent-Length: ${UPLOAD_BYTES}\r\n\r\n`

t.test('the client gets the response of a backend that rejects an upload and closes', async t => {
  type Row = readonly [name: string, answer: string]
  const rows: readonly Row[] = [
    ['with a length', 'HTTP/1.1 401 Unauthorized\r\nContent-Length: 9\r\n\r\nwho, you?'],
    ['that ends with the connection', 'HTTP/1.0 413 Too Large\r\n\r\nwho, you?'],
    ['in chunks', 'HTTP/1.1 401 Unauthorized\r\nTransfer-Encoding: chunked\r\n\r\n9\r\nwho, you?\r\n0\r\n\r\n'],
  ]
  const harness = await createHarness(t)
  for (const [name, answer] of rows) {
    const { client, outcome, upstream } = await harness.forwarded(`${UPLOAD}begin`)
    await upstream.until('begin')
    // The client's next piece is read first, so that it is written to a connection that is dead already.
    client.write('x'.repeat(1000))
    upstream.write(answer)
    upstream.socket.resetAndDestroy()
    t.match(await outcome, { kind: 'completed' }, name)
    t.match(await client.until('who, you?'), /^HTTP\/1\.1 4\d\d .*\r\n/)
    client.socket.destroy()
  }
})

t.test('a backend closes in the middle of an upload without a response', async t => {
  const harness = await createHarness(t)
  const { client, exchange, outcome, upstream } = await harness.forwarded(`${UPLOAD}begin`)
  await upstream.until('begin')
  client.write('x'.repeat(1000))
  upstream.socket.resetAndDestroy()
  t.match(await outcome, { kind: 'failed-before-response', reason: 'reset', retryable: false })
  exchange.respond({ status: 502, headers: [], body: 'sorry' })
  await client.until('sorry')
})

t.test('data on a dead idle connection is not taken as the response to the next request', async t => {
  const harness = await createHarness(t)
  const first = await harness.forwarded('GET /first HTTP/1.1\r\nHost: a\r\n\r\n')
  first.upstream.write(ok('1'))
  await first.outcome
  first.client.write('POST /second HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n')
  const exchange = await harness.nextExchange()
  first.upstream.write('HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n')
  first.upstream.socket.resetAndDestroy()
  t.match(await harness.forward(exchange), { kind: 'not-sent', reason: 'stale' })
  exchange.respond({ status: 502, headers: [] })
  t.notMatch(await first.client.until('502'), '408')
})
