import { silentLogger } from '@waiter/base'
import t from 'tap'
import { createPeerTest, ForwardedFields } from '../src/request/forwarded-fields.ts'
import { FakeExchange, headOf } from './support/fake-exchange.ts'

const ONE_USER = { kind: 'one-user', principal: 'alice' } as const
const lines = (fields: Record<string, string>): string =>
  Object.entries(fields)
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join('')

/** What a service is told of a request from this peer. */
function told(
  fields: ForwardedFields,
  remoteAddress: string,
  headers: Record<string, string> | [string, string][] = {},
  isSecure = false,
): string {
  const given = Array.isArray(headers) ? headers : Object.entries(headers)
  const head = headOf({ headers: [['host', 'app.example.com:8080'], ...given] })
  const exchange = Object.assign(new FakeExchange({ head }), {
    remoteAddress,
    isSecure,
    hasWithheldFields: given.length > 0,
  })
  return fields.linesOf(exchange.exchange)
}

t.test('decides which proxies are trusted', async t => {
  const header = { kind: 'trusted-header', header: 'x-user', addresses: ['10.0.0.0/8'] } as const
  const rows: [story: string, isTrusted: (address: string) => boolean, trusted: string[], others: string[]][] = [
    ['loopback', createPeerTest([], ONE_USER), ['127.0.0.1', '127.9.9.9', '::1', '::ffff:127.0.0.1'], ['10.0.0.1', '']],
    ['who names the user', createPeerTest([], header), ['127.0.0.1', '10.1.2.3'], ['192.0.2.1']],
    [
      'nobody but who is configured',
      createPeerTest(['192.0.2.0/24'], header),
      ['192.0.2.1'],
      ['127.0.0.1', '10.1.2.3'],
    ],
  ]
  for (const [story, isTrusted, trusted, others] of rows) {
    for (const address of trusted) t.ok(isTrusted(address), `${story}: ${address}`)
    for (const address of others) t.notOk(isTrusted(address), `${story}: ${address}`)
  }
})

t.test('sends forwarding headers to the service', async t => {
  const fields = new ForwardedFields(createPeerTest([], ONE_USER), silentLogger)
  const own = { 'x-forwarded-proto': 'http', 'x-forwarded-host': 'app.example.com:8080' }
  t.equal(told(fields, '192.0.2.7'), lines({ 'x-forwarded-for': '192.0.2.7', ...own }))
  t.equal(told(fields, '192.0.2.7'), lines({ 'x-forwarded-for': '192.0.2.7', ...own }))
  t.equal(
    told(fields, '2001:db8::1', {}, true),
    lines({ 'x-forwarded-for': '2001:db8::1', ...own, 'x-forwarded-proto': 'https' }),
  )

  const said = {
    forwarded: 'for=203.0.113.9',
    'x-forwarded-for': '203.0.113.9',
    'x-forwarded-host': 'shop.example.com',
    'x-forwarded-port': '443',
    'x-forwarded-proto': 'https',
    'x-real-ip': '203.0.113.9',
  }
  t.equal(told(fields, '192.0.2.7', said), lines({ 'x-forwarded-for': '192.0.2.7', ...own }), 'anybody could say so')
  t.equal(
    told(fields, '127.0.0.1', said),
    lines({
      'x-forwarded-for': '203.0.113.9, 127.0.0.1',
      forwarded: 'for=203.0.113.9',
      'x-forwarded-host': 'shop.example.com',
      'x-forwarded-port': '443',
      'x-forwarded-proto': 'https',
      'x-real-ip': '203.0.113.9',
    }),
    'a proxy that is trusted',
  )
  const twice: [string, string][] = [
    ['X-Forwarded-For', '203.0.113.9'],
    ['x-forwarded-for', '198.51.100.1'],
  ]
  t.equal(
    told(fields, '127.0.0.1', twice),
    lines({ 'x-forwarded-for': '203.0.113.9, 198.51.100.1, 127.0.0.1', ...own }),
  )
  t.equal(told(fields, '127.0.0.1', { 'x-forwarded-for': '' }), lines({ 'x-forwarded-for': '127.0.0.1', ...own }))
  t.equal(told(fields, '127.0.0.1', { authorization: 'Bearer x' }), lines({ 'x-forwarded-for': '127.0.0.1', ...own }))
})

t.test('logs dropped headers once per peer, up to a limit', async t => {
  const logged: unknown[] = []
  const fields = new ForwardedFields(() => false, { ...silentLogger, warn: about => void logged.push(about) })
  for (let round = 0; round < 2; round++) {
    told(fields, '192.0.2.1', { 'x-forwarded-for': '203.0.113.9', 'x-real-ip': '203.0.113.9' })
    told(fields, '192.0.2.2', { authorization: 'Bearer x' })
  }
  t.strictSame(logged, [{ peer: '192.0.2.1', fields: ['x-forwarded-for', 'x-real-ip'] }])
  for (let peer = 0; peer < 1_000; peer++) told(fields, `10.0.${peer >> 8}.${peer & 255}`, { 'x-forwarded-for': 'x' })
  t.equal(logged.length, 16)
})

t.test('a request never gets the lines of the one before it', async t => {
  const create = () => new ForwardedFields(() => true, silentLogger)
  const shared = create()
  const usual = { remoteAddress: '10.0.0.1', isSecure: false, head: headOf({ headers: [['host', 'a']] }) }
  const proxied = headOf({
    headers: [
      ['host', 'a'],
      ['x-forwarded-for', '192.0.2.1'],
    ],
  })
  const changes = [
    { remoteAddress: '10.0.0.2' },
    { isSecure: true },
    { head: headOf({ headers: [['host', 'b']] }) },
    { head: proxied, hasWithheldFields: true },
  ]
  const requests = changes.flatMap(change => [usual, usual, usual, { ...usual, ...change }, { ...usual, ...change }])
  t.strictSame(
    requests.map(request => shared.linesOf(request)),
    requests.map(request => create().linesOf(request)),
  )
})
