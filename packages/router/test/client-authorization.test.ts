import { createHash } from 'node:crypto'
import { createSimpleEntitlements } from '@waiter/services'
import t from 'tap'
import { HTTPS, providerSettings, ROOT_KEY, startProvider, startWithProvider } from './support/provider.ts'
import { serveTokens } from './support/service-backend.ts'
import { startTestRouter } from './support/started-router.ts'

const basic = (text: string): string => `Basic ${Buffer.from(text).toString('base64')}`
const SERVICE_PASSWORD = '0123456789abcdef'.repeat(4)
const OWN = basic(`waiter:${SERVICE_PASSWORD}`)
const DESCRIPTION = { cmd: 'serve', cpus: 1, mem: 1, version: '1', 'run-as-user': 'alice', 'permitted-user': '*' }

const authentication = {
  authenticator: {
    kind: 'api-keys' as const,
    keys: ['alice', 'bob'].map(user => ({
      principal: user,
      sha256: createHash('sha256').update(`key-of-${user}`).digest('hex'),
    })),
  },
  secrets: ['a secret of this test'],
  clusterName: 'waiter',
  cookie: { maxAgeSecs: 60, sameSite: 'lax' as const },
}
const ALICE = { authorization: 'Bearer key-of-alice' }

t.test('with one user, a service sees what the client sent', async t => {
  const router = await startTestRouter(t, { passwordFor: () => SERVICE_PASSWORD })
  const tokens = {
    plain: {},
    refusing: { 'forward-authorization': false },
    checked: { 'health-check-authentication': 'standard' },
  }
  for (const [token, more] of Object.entries(tokens))
    await router.call({
      method: 'POST',
      path: `/token?token=${token}`,
      body: JSON.stringify({ ...DESCRIPTION, ...more }),
    })
  const old = JSON.stringify({ ...DESCRIPTION, version: 'old', 'last-update-time': '2025-01-01T00:00:00Z' })
  await router.call({ method: 'POST', path: '/token?token=restored&update-mode=admin', body: old })
  const ask = await serveTokens(t, router, ['plain', 'refusing', 'checked', 'restored'])

  for (const value of [
    'Bearer t0ken',
    'Bearer a.b.c',
    basic('alice:secret'),
    'Digest username="a b", x=1',
    'key',
    'Bearer é',
  ])
    t.match(await ask('plain', { Authorization: value }), {
      headers: { authorization: value, 'x-waiter-authorization': OWN },
    })
  const without = await ask('plain')
  t.notOk('authorization' in without.headers!, 'none if it sent none')
  t.equal(without.headers?.['x-waiter-authorization'], OWN)
  t.match(await ask('plain', { authorization: OWN }), { headers: { authorization: undefined } }, 'Waiter’s own')
  t.equal((await ask('plain', { 'x-waiter-authorization': 'forged' })).headers?.['x-waiter-authorization'], OWN)
  t.equal((await ask('plain', { x_waiter_authorization: 'forged' })).headers?.x_waiter_authorization, undefined)
  const hop = { authorization: 'Bearer t0ken', connection: 'authorization' }
  t.match(await ask('plain', hop), { headers: { authorization: undefined } }, 'for this hop only')

  // `hello` is what the leader says that led to each of these services.
  const hello = JSON.stringify({ ...DESCRIPTION, 'forward-authorization': false })
  const byId = async () => {
    const id = (await router.call({ path: '/service-id', headers: { host: 'plain' } })).text
    return await ask('localhost', { 'x-waiter-token': `^SERVICE-ID#${id}`, authorization: 'Bearer t0ken' })
  }
  t.match(await byId(), { headers: { authorization: 'Bearer t0ken' } }, 'by its id')
  await router.call({ method: 'POST', path: '/token?token=hello', body: hello })
  t.match(await byId(), { headers: { authorization: OWN } }, 'by its id it gets what it gets through its token')

  for (const host of ['refusing', 'checked', 'restored']) {
    const { headers } = await ask(host, { authorization: 'Bearer t0ken' })
    t.equal(headers?.authorization, OWN, host)
    t.notOk('x-waiter-authorization' in headers!, host)
  }
})

t.test('Waiter’s API keys never reach a service, in any spelling', async t => {
  const router = await startTestRouter(t, { authentication, entitlements: createSimpleEntitlements(['alice']) })
  const tokens = { closed: {}, open: { authentication: 'disabled', version: '2' } }
  for (const [token, more] of Object.entries(tokens)) {
    const body = JSON.stringify({ ...DESCRIPTION, ...more })
    await router.call({ method: 'POST', path: `/token?token=${token}`, headers: ALICE, body })
  }
  const ask = await serveTokens(t, router, ['closed', 'open'], ALICE)
  const login = await router.call({ path: '/waiter-auth', headers: ALICE })
  const cookie = [login.headers['set-cookie'] ?? []]
    .flat()
    .map(one => one.split(';')[0])
    .join('; ')

  const rows: [story: string, authorization: string | string[], isForwarded: boolean][] = [
    ['a key', 'Bearer key-of-alice', false],
    ['another user’s', 'bearer  key-of-bob', false],
    ['with its name', basic('alice:key-of-alice'), false],
    ['with another name', basic('bob:key-of-alice'), false],
    ['as the name', basic('key-of-alice:'), false],
    ['under another scheme', 'Token key-of-alice', false],
    ['without any', 'key-of-alice', false],
    ['a key of the service', 'Bearer key-of-the-app', true],
    ['a web token of the service', 'Bearer a.b.c', true],
    ['a password of the service', basic('alice:secret'), true],
  ]
  for (const [story, authorization, isForwarded] of rows) {
    const expected = isForwarded ? authorization : undefined
    t.equal((await ask('open', { authorization })).headers?.authorization, expected, `${story}, to anybody’s service`)
    const known = await ask('closed', { authorization, cookie })
    t.equal(known.answer.status, 404, 'the service’s answer')
    t.equal(known.headers?.authorization, expected, `${story}, beside a cookie`)
    const user = authorization === 'bearer  key-of-bob' ? 'bob' : 'alice'
    t.equal(known.headers?.['x-waiter-auth-principal'], user, 'a key counts before the cookie')
  }
  t.match(await ask('closed', ALICE), { headers: { authorization: undefined, 'x-waiter-auth-principal': 'alice' } })
})

t.test('an updated token of 0.1.0 gets Waiter’s credentials in place of a missing header', async t => {
  const router = await startTestRouter(t, {
    authentication,
    entitlements: createSimpleEntitlements(['alice']),
    passwordFor: () => SERVICE_PASSWORD,
  })
  const write = (query: string, more: object) =>
    router.call({
      method: 'POST',
      path: `/token?${query}`,
      headers: ALICE,
      body: JSON.stringify({ ...DESCRIPTION, ...more }),
    })
  for (const [token, more] of Object.entries({ hello: {}, open: { authentication: 'disabled' } })) {
    await write(`token=${token}&update-mode=admin`, { ...more, 'last-update-time': '2025-01-01T00:00:00Z' })
    await write(`token=${token}`, { ...more, version: '2' })
  }
  const ask = await serveTokens(t, router, ['hello', 'open'], ALICE)
  const id = (await router.call({ path: '/service-id', headers: { host: 'hello', ...ALICE } })).text
  const rows: [story: string, host: string, headers: Record<string, string>, expected: string][] = [
    ['no header', 'open', {}, OWN],
    ['the client’s own', 'open', { authorization: 'Bearer t0ken' }, 'Bearer t0ken'],
    ['no header again', 'open', {}, OWN],
    ['a key of Waiter', 'hello', ALICE, OWN],
    ['by service id', 'localhost', { ...ALICE, 'x-waiter-token': `^SERVICE-ID#${id}` }, OWN],
  ]
  for (const [story, host, sent, expected] of rows) {
    const { headers } = await ask(host, sent)
    t.strictSame([headers?.authorization, headers?.['x-waiter-authorization']], [expected, OWN], story)
  }
})

t.test('web tokens that the identity provider signed for Waiter reach no service', async t => {
  const provider = await startProvider(t)
  const router = await startWithProvider(t, providerSettings(provider), {
    tokens: { open: { authentication: 'disabled' }, closed: { version: '2' } },
  })
  const key = { authorization: `Bearer ${ROOT_KEY}` }
  const ask = await serveTokens(t, router, ['open', 'closed'], key)
  const nowSecs = Math.floor(Date.now() / 1_000)
  const rows: [story: string, token: string, isForwarded: boolean][] = [
    ['for this service', provider.token('open'), false],
    ['for another one', provider.token('closed'), false],
    ['for Waiter', provider.token('waiter.example.com'), false],
    ['with a scope', provider.token('open', { claims: { scope: 'x' } }), false],
    ['whose time has not come', provider.token('open', { claims: { nbf: nowSecs + 600 } }), false],
    ['that lasts too long for now', provider.token('open', { claims: { exp: nowSecs + 10_000_000 } }), false],
    ['for an application elsewhere', provider.token('https://api.example.com/'), true],
    ['that has expired', provider.token('open', { claims: { exp: nowSecs - 600 } }), true],
    ['of another issuer', provider.token('open', { claims: { iss: 'https://app.example.com' } }), true],
    ['that is none', 'a.b.c', true],
  ]
  const login = await router.call({ path: '/waiter-auth', headers: { ...HTTPS, ...key } })
  const cookie = [login.headers['set-cookie'] ?? []]
    .flat()
    .map(one => one.split(';')[0])
    .join('; ')
  for (const [story, token, isForwarded] of rows) {
    const authorization = `Bearer ${token}`
    for (const round of ['first', 'second'])
      t.equal(
        (await ask('open', { authorization })).headers?.authorization,
        isForwarded ? authorization : undefined,
        `${story}, ${round} time`,
      )
    if (!isForwarded) continue
    const known = await ask('closed', { authorization, cookie })
    t.equal(known.headers?.authorization, authorization, `${story}, beside a cookie`)
    t.equal(known.headers?.['x-waiter-auth-principal'], 'root', 'who the cookie says it is')
  }
  const ours = await ask('closed', { ...HTTPS, authorization: `Bearer ${provider.token('closed')}`, cookie })
  t.equal(ours.headers?.['x-waiter-auth-principal'], 'alice', 'one for Waiter counts before the cookie')
  t.equal(ours.headers?.authorization, undefined)
})
