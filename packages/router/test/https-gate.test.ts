import { createHash } from 'node:crypto'
import type { Exchange } from '@waiter/proxy'
import t from 'tap'
import { HttpsGate } from '../src/gates/https-gate.ts'
import { startTestRouter } from './support/started-router.ts'

const SITE = 'shop.example.com'
const SELF_SIGNED = 'test.example.com'
const INSIDE_PORT = 9091
const certificates = {
  hasCertificate: (host: string) => host === SITE || host === SELF_SIGNED,
  hasIssuedCertificate: (host: string) => host === SITE,
}
const gate = new HttpsGate({
  ...certificates,
  httpsPort: () => 8443,
  insidePort: () => INSIDE_PORT,
  trustedProxies: ['10.0.0.9'],
  isPassedOn: ({ head }) => head.has('x-waiter-hop-secret'),
  nowMs: () => 0,
  readInterfaces: () =>
    ({
      eth0: [{ address: '192.0.2.1', cidr: '192.0.2.1/24' }],
      docker0: [{ address: '172.17.0.1', cidr: '172.17.0.1/16' }],
    }) as never,
})

function describe({ headers = {}, authority = SITE, method = 'GET', isUpgrade = false, ...connection }): Exchange {
  const fields = new Map(Object.entries(headers))
  const head = {
    method,
    authority,
    isUpgrade,
    host: authority.split(':')[0],
    path: '/a',
    query: 'b',
    httpVersion: '2.0',
  }
  return {
    isSecure: false,
    remoteAddress: '192.0.2.7',
    localPort: 8080,
    ...connection,
    head: { ...head, get: name => fields.get(name), has: name => fields.has(name) },
  } as Exchange
}

const CLIENT = { 'x-forwarded-for': '198.51.100.1' }
const REDIRECT = `301 https://${SITE}/a?b`
for (const [title, request, redirect, login] of [
  ['a visitor through port 80', {}, REDIRECT, 403],
  ["a visitor on the router's own port", { authority: `${SITE}:8080` }, `301 https://${SITE}:8443/a?b`, 403],
  ['a visitor through an unknown port', { authority: `${SITE}:3000` }, undefined, 403],
  ['a POST', { method: 'POST' }, `307 https://${SITE}/a?b`, 403],
  ['a browser', { headers: { 'sec-fetch-mode': 'navigate', 'user-agent': 'Mozilla/5.0' } }, REDIRECT, 307],
  ['a WebSocket', { isUpgrade: true }, undefined, 403],
  ['a gRPC call', { method: 'POST', headers: { 'content-type': 'application/grpc' } }, undefined, 403],
  ['a self-signed certificate', { authority: SELF_SIGNED }, undefined, 403],
  ['a name without a certificate', { authority: '192.0.2.1' }, undefined, 403],
  ['HTTPS', { isSecure: true }],
  ['loopback', { remoteAddress: '::ffff:127.0.0.1' }],
  ["this machine's address", { remoteAddress: '192.0.2.1' }],
  ['a container of this machine', { remoteAddress: '172.17.0.5' }],
  ['the inside port', { localPort: INSIDE_PORT }],
  ['a proxy that ends TLS', { headers: { ...CLIENT, 'x-forwarded-proto': 'https' } }],
  ['two proxies', { headers: { 'x-forwarded-proto': 'https, http' } }],
  ['a proxy with the standard header', { headers: { forwarded: 'for=x;proto=https' } }],
  ['a proxy that names no scheme', { headers: CLIENT }],
  [
    'a front end on this machine',
    { remoteAddress: '::1', headers: { ...CLIENT, 'x-forwarded-proto': 'http', 'x-waiter-hop-secret': 'x' } },
  ],
  ['a trusted proxy without headers', { remoteAddress: '10.0.0.9' }],
  [
    'a local proxy without TLS',
    { remoteAddress: '::1', headers: { ...CLIENT, 'x-forwarded-proto': 'http' } },
    REDIRECT,
    403,
  ],
] as const)
  t.test(`plain HTTP: ${title}`, async t => {
    const answer = gate.redirect(describe(request), { metadata: {} } as never)
    t.equal(answer && `${answer.status} ${Object.fromEntries(answer.headers).location}`, redirect)
    t.equal(gate.refuseLogin(describe(request))?.status, login)
  })

const KEY = { authorization: 'Bearer the-key' }
const FROM_AFAR = { ...CLIENT, 'x-forwarded-proto': 'http' }
const keys = [{ principal: 'alice', sha256: createHash('sha256').update('the-key').digest('hex') }]
const settings = { secrets: ['a secret'], clusterName: 'waiter', cookie: { maxAgeSecs: 60, sameSite: 'lax' } } as const
const WITH_KEYS = {
  ...certificates,
  authentication: { ...settings, authenticator: { kind: 'api-keys', keys } },
} as const

t.test('a router that serves HTTPS accepts no key and no cookie from another machine without it', async t => {
  const router = await startTestRouter(t, WITH_KEYS)
  const local = await router.call({ path: '/waiter-auth', headers: KEY })
  t.equal(local.status, 200)
  const cookie = local.headers['set-cookie'].map(line => line.split(';')[0]).join('; ')
  t.equal((await router.call({ path: '/tokens', headers: { cookie } })).status, 200)
  for (const proof of [KEY, { cookie }, {}])
    for (const path of ['/tokens', '/.well-known/auth/keep-alive?offset=5', '/a-page']) {
      const answer = await router.call({ path, headers: { ...FROM_AFAR, ...proof, host: 'localhost' } })
      t.match(answer, { status: 403, text: 'Use https://localhost' }, path)
    }
  t.equal((await router.call({ path: '/status', headers: FROM_AFAR })).status, 200)
})

t.test('logins stay open on plain HTTP without TLS, by a setting, and behind a proxy that logs users in', async t => {
  const authenticator = { kind: 'trusted-header', header: 'x-user', addresses: ['127.0.0.1'] } as const
  for (const options of [
    { authentication: WITH_KEYS.authentication },
    { ...WITH_KEYS, allowsPlainLogins: true },
    { ...certificates, authentication: { ...settings, authenticator } },
  ]) {
    const router = await startTestRouter(t, options)
    const headers = { ...FROM_AFAR, ...KEY, 'x-user': 'alice' }
    t.equal((await router.call({ path: '/tokens', headers })).status, 200)
  }
})

t.test('a site is redirected without a setting, unless its owner says no', async t => {
  const router = await startTestRouter(t, WITH_KEYS)
  const visit = async (more: object) => {
    // The rule in `no-wake` answers an admitted request without an instance.
    const site = { cmd: 'true', version: '1', cpus: 1, mem: 1, 'run-as-user': 'alice', 'permitted-user': '*' }
    const open = { authentication: 'disabled', 'no-wake': [{ path: '/', status: 204 }] }
    const body = JSON.stringify({ ...site, ...open, ...more })
    t.equal((await router.call({ method: 'POST', path: `/token?token=${SITE}`, headers: KEY, body })).status, 200)
    return await router.call({ path: '/', headers: { ...FROM_AFAR, host: SITE } })
  }
  t.match(await visit({}), { status: 301, headers: { location: `https://${SITE}/`, 'cache-control': 'max-age=3600' } })
  t.equal((await visit({ 'https-redirect': false })).status, 204)
})
