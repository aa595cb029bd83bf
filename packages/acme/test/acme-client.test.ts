import { execFileSync } from 'node:child_process'
import { makeCertificate } from '@waiter/testkit'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { AcmeClient } from '../src/client/acme-client.ts'
import { createTransport, type Reply } from '../src/client/transport.ts'
import { createKey, createRequest, readIssued } from '../src/client/x509.ts'

const ACCOUNT = { url: 'account', key: createKey() }
const DIRECTORY = JSON.stringify({ newNonce: 'nonce', newOrder: 'order' })
const problem = (type: string, detail = '') => JSON.stringify({ type: `urn:ietf:params:acme:error:${type}`, detail })

/** Creates a client whose signed requests all get the same reply. */
function createClient(reply: Partial<Reply>) {
  const sent: { readonly nonce: string; readonly payload: string }[] = []
  const decode = (text: string) => Buffer.from(text, 'base64url').toString()
  const client = new AcmeClient({
    directory: 'directory',
    profile: 'shortlived',
    clock: new VirtualClock(Date.UTC(2030, 0, 1)),
    transport: async (_method, _url, body) => {
      if (body === undefined) return { status: 200, headers: { 'replay-nonce': 'first' }, text: DIRECTORY }
      const signed = JSON.parse(body)
      sent.push({ nonce: JSON.parse(decode(signed.protected)).nonce, payload: decode(signed.payload) })
      return { status: 200, text: '', ...reply, headers: { 'replay-nonce': `after-${sent.length}`, ...reply.headers } }
    },
  })
  return { sent, order: () => client.createOrder(ACCOUNT, 'a.test', 'id') }
}

t.test('what an answer of the authority means for the order', async t => {
  const rows: [Partial<Reply>, object][] = [
    [
      { status: 429, text: problem('rateLimited'), headers: { 'retry-after': '60' } },
      { consequence: 'retry', retryAfterMs: 60_000 },
    ],
    [
      { status: 503, headers: { 'retry-after': 'Tue, 01 Jan 2030 01:00:00 GMT' } },
      { consequence: 'retry', retryAfterMs: 3_600_000 },
    ],
    [
      { status: 403, text: problem('caa', 'no\u001b[2J\n') },
      { consequence: 'reject', type: 'caa', message: /: no \[2J $/ },
    ],
    [{ status: 403, text: problem('unauthorized') }, { consequence: 'check-account' }],
    [{ status: 400, text: problem('accountDoesNotExist') }, { consequence: 'check-account' }],
    [{ status: 404, text: problem('malformed', 'Expired order') }, { consequence: 'reject' }],
    [{ status: 400, text: problem('malformed', 'x'.repeat(9_000)) }, { message: /^.{500}$/ }],
    [
      { status: 302, text: '<html>' },
      { type: 'unknown', message: /HTTP status 302/ },
    ],
    [{ status: 201, text: 'null', headers: { location: 'order' } }, { type: 'bad-answer' }],
  ]
  for (const [reply, error] of rows) await t.rejects(createClient(reply).order(), error)
})

t.test('a rejected nonce is replaced by the one from the error, a limited number of times', async t => {
  const { order, sent } = createClient({ status: 400, text: problem('badNonce') })
  await t.rejects(order(), { type: 'badNonce' })
  t.strictSame(
    sent.map(({ nonce }) => nonce),
    ['first', ...Array.from({ length: 11 }, (_, index) => `after-${index + 1}`)],
  )
  t.equal(sent[0]?.payload, '{"identifiers":[{"type":"dns","value":"a.test"}],"profile":"shortlived"}')
})

t.test('the transport refuses what is not an HTTPS URL', async t => {
  const send = createTransport({ ca: undefined, userAgent: 'test', signal: AbortSignal.abort() })
  await t.rejects(send('GET', 'not a URL'), { type: 'bad-answer' })
})

t.test('OpenSSL accepts the request for a short and for the longest name', async t => {
  for (const name of ['*.a.test', `${`${'a'.repeat(61)}.`.repeat(4)}tests`]) {
    const args = ['req', '-inform', 'DER', '-verify', '-noout', '-text']
    const text = execFileSync('openssl', args, {
      input: createRequest(name, ACCOUNT.key),
      encoding: 'utf8',
      stdio: 'pipe',
    })
    t.match(text, `DNS:${name}\n`)
  }
})

t.test('a certificate is accepted only for its name and key', async t => {
  const { cert, key } = await makeCertificate({ names: ['a.test'], days: 6 })
  const { notBeforeMs, notAfterMs, id } = readIssued(cert, 'a.test', key)
  t.equal(Math.round((notAfterMs - notBeforeMs) / 86_400_000), 6)
  t.match(id, /^[\w-]{27}\.[\w-]+$/)
  t.throws(() => readIssued(cert, 'b.test', key), /another name or key/)
  t.throws(() => readIssued(cert, 'a.test', ACCOUNT.key), /another name or key/)
  t.throws(() => readIssued('<html>', 'a.test', key), /cannot be read/)
})
