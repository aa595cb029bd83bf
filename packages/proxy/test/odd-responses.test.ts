import { createPrng } from '@waiter/base'
import t from 'tap'
import { createHarness, get, undated } from './support/harness.ts'

const OK = 'HTTP/1.1 200 OK\r\n'
const DATE = 'Date: Fri, 01 Jan 2027 00:00:00 GMT\r\n'
const LENGTH = 'Content-Length: 5\r\n'
const CHUNKED = 'Transfer-Encoding: chunked\r\n'

/** Each row has an application's response and the unambiguous form that its client gets. */
const ROWS: readonly (readonly [deed: string, sent: string, received: string])[] = [
  [
    'ends its lines with LF alone',
    'HTTP/1.1 200 OK\nX: y\nContent-Length: 5\n\nhello',
    `${OK}X: y\r\n${LENGTH}\r\nhello`,
  ],
  ['ends only its head with LF alone', `${OK}${LENGTH}\nhello`, `${OK}${LENGTH}\r\nhello`],
  ['begins with an empty line', `\r\n${OK}${LENGTH}\r\nhello`, `${OK}${LENGTH}\r\nhello`],
  ['says its length twice', `${OK}${LENGTH}X: y\r\n${LENGTH}\r\nhello`, `${OK}X: y\r\n${LENGTH}\r\nhello`],
  ['says its length in a list', `${OK}Content-Length: 5, 5\r\n\r\nhello`, `${OK}${LENGTH}\r\nhello`],
  ['puts zeros before its length', `${OK}Content-Length: ${'0'.repeat(20)}5\r\n\r\nhello`, `${OK}${LENGTH}\r\nhello`],
  ['sends a length of zeros', `${OK}Content-Length: 00\r\n\r\n`, `${OK}Content-Length: 0\r\n\r\n`],
  ['puts a blank before the colon', `${OK}Content-Length \t: 5\r\n\r\nhello`, `${OK}${LENGTH}\r\nhello`],
  [
    'puts tabs around its values',
    `${OK}X:\ta\tb \t\r\nContent-Length:\t5\r\n\r\nhello`,
    `${OK}X: a\tb\r\n${LENGTH}\r\nhello`,
  ],
  ['folds a line', `${OK}X: a\r\n \t b\r\n${LENGTH}\r\nhello`, `${OK}X: a b\r\n${LENGTH}\r\nhello`],
  ['sends control characters', `${OK}X: a\x1bb\0\r\n${LENGTH}\r\nhello`, `${OK}X: a b\r\n${LENGTH}\r\nhello`],
  ['sends an odd status', `HTTP/1.1 999 No\r\n${LENGTH}\r\nhello`, `HTTP/1.1 999 No\r\n${LENGTH}\r\nhello`],
  ['sends another version', `HTTP/2.0  200\tOK\r\n${LENGTH}\r\nhello`, `${OK}${LENGTH}\r\nhello`],
  ['says identity', `${OK}Transfer-Encoding: identity\r\n${LENGTH}\r\nhello`, `${OK}${LENGTH}\r\nhello`],
  [
    'sends 120 fields',
    `${OK}${'X: y\r\n'.repeat(119)}${LENGTH}\r\nhello`,
    `${OK}${'X: y\r\n'.repeat(119)}${LENGTH}\r\nhello`,
  ],
  [
    'sends a length and chunks',
    `${OK}${LENGTH}${CHUNKED}X: y\r\n\r\n2\r\nhi\r\n0\r\n\r\n`,
    `${OK}X: y\r\ntransfer-encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n`,
  ],
  ['says chunked with a comma', `${OK}Transfer-Encoding: ,chunked,\r\n\r\n0\r\n\r\n`, chunked('0\r\n\r\n')],
  [
    'puts zeros before a chunk size',
    `${OK}${CHUNKED}\r\n006\r\nhello!\r\n000\r\n\r\n`,
    chunked('006\r\nhello!\r\n000\r\n\r\n'),
  ],
  ['puts a blank behind a chunk size', `${OK}${CHUNKED}\r\n2 \r\nhi\r\n0\t\r\n\r\n`, chunked('2\r\nhi\r\n0\r\n\r\n')],
  ['sends chunk extensions', `${OK}${CHUNKED}\r\n2 ;a=\x01\r\nhi\r\n0;b\r\n\r\n`, chunked('2\r\nhi\r\n0\r\n\r\n')],
  ['ends chunks with LF alone', `${OK}${CHUNKED}\r\n2\nhi\n1;a\n!\r\n0\n\n`, chunked('2\r\nhi\r\n1\r\n!\r\n0\r\n\r\n')],
  [
    'sends odd trailers',
    `${OK}${CHUNKED}\r\n2\r\nhi\r\n0\r\nX-Sum : 1\nX-Fold: a\r\n b\r\nSet-Cookie: a=b\r\n\r\n`,
    chunked('2\r\nhi\r\n0\r\nX-Sum: 1\r\nX-Fold: a b\r\n\r\n'),
  ],
  [
    'sends odd interim responses',
    `HTTP/1.1 103 Hint\nLink: a\n\n${OK}${LENGTH}\r\nhello`,
    `HTTP/1.1 103 Hint\r\nLink: a\r\n\r\n${OK}${LENGTH}\r\nhello`,
  ],
]

function chunked(body: string): string {
  return `${OK}transfer-encoding: chunked\r\n\r\n${body}`
}

t.test('slightly malformed responses are repaired, in any segmentation', async t => {
  const harness = await createHarness(t)
  const prng = createPrng(11)
  for (const [deed, sent, received] of ROWS) {
    const bytes = Buffer.from(sent, 'latin1')
    for (const piece of [bytes.length, 1, 1 + prng.below(9)]) {
      const client = await harness.client()
      client.write(get('/'))
      const outcome = harness.forward(await harness.nextExchange())
      const upstream = harness.backend.peers.find(peer => !peer.isClosed) ?? (await harness.backend.next())
      await upstream.until('\r\n\r\n')
      upstream.take()
      for (let at = 0; at < bytes.length; at += piece) {
        upstream.write(bytes.subarray(at, at + piece))
        if (piece < bytes.length) await new Promise(resolve => setImmediate(resolve))
      }
      t.match(await outcome, { kind: 'completed' }, `a backend that ${deed}`)
      await client.when(() => undated(client.text).length >= received.length)
      t.equal(undated(client.text), received, `in pieces of ${piece}`)
      client.socket.destroy()
    }
  }
  t.equal(harness.backend.peers.length, 1, 'all over one backend connection')
})

t.test('chunks in HTTP/1.0 are served, and their connection is not used again', async t => {
  const harness = await createHarness(t)
  const { client, outcome, upstream } = await harness.forwarded(get('/'))
  upstream.write(`HTTP/1.0 200 OK\r\nConnection: keep-alive\r\n${CHUNKED}\r\n2\r\nhi\r\n0\r\n\r\n`)
  t.equal(undated(await client.until('0\r\n\r\n')), chunked('2\r\nhi\r\n0\r\n\r\n'))
  t.match(await outcome, { kind: 'completed' })
  await upstream.ended()
})

t.test('an invalid chunk aborts the response, and the outcome names the error', async t => {
  const rows = [
    ['5 a\r\nhello', 'a chunk size is followed by a forbidden character'],
    ['0x5\r\nhello', 'a chunk size is followed by a forbidden character'],
    ['5;a\rb\r\nhello', 'a chunk size line ends with CR but no LF'],
    ['5\r\nhello0', 'chunk data is not followed by CRLF'],
    ['+5\r\nhello', 'a chunk size has no hexadecimal digit'],
    ['fffffffffffffff\r\nhello', 'a chunk size is too long'],
    [`${'0'.repeat(70)}\r\n`, 'a chunk size is too long'],
    [`5;${'a'.repeat(20_000)}`, 'the chunk extensions are too long'],
    ['0\r\nnonsense\r\n\r\n', 'trailers: a line without a colon'],
  ] as const
  const harness = await createHarness(t)
  for (const [body, detail] of rows) {
    const { client, outcome, upstream } = await harness.forwarded(get('/'))
    upstream.write(`${OK}${CHUNKED}\r\n${body}`)
    t.strictSame(await outcome, { kind: 'failed-mid-response', status: 200, detail })
    await client.ended()
    t.notMatch(client.text, /\r\n0+\r\n\r\n$/, 'the client can see that it is not whole')
  }
})

t.test('a missing Date is added, and a 426 keeps its Upgrade header', async t => {
  const harness = await createHarness(t)
  const rows = [
    [
      `${OK}${LENGTH}`,
      /^HTTP\/1\.1 200 OK\r\nContent-Length: 5\r\ndate: \w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT\r\n\r\n/,
    ],
    [`${OK}${DATE}${LENGTH}`, `${OK}${DATE}${LENGTH}\r\n`],
    [
      `HTTP/1.1 426 No\r\n${DATE}Connection: Upgrade\r\nUpgrade: foo/2\r\n${LENGTH}`,
      `HTTP/1.1 426 No\r\n${DATE}${LENGTH}connection: upgrade\r\nupgrade: foo/2\r\n\r\n`,
    ],
  ] as const
  for (const [head, expected] of rows) {
    const { client, upstream } = await harness.forwarded(get('/'))
    upstream.write(`${head}\r\nhello`)
    t.match(await client.until('hello'), expected)
    upstream.socket.destroy()
    await harness.clock.advanceSync(10_000)
  }
})
