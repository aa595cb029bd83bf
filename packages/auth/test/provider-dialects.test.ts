import { createHmac } from 'node:crypto'
import { silentLogger } from '@waiter/base'
import { createSigningKey } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { logInAt, startForLogins } from '../../router/test/support/logins.ts'
import { HTTPS, providerSettings, startProvider } from '../../router/test/support/provider.ts'
import { chooseScopes, pkceParameters } from '../src/open-id/login-parameters.ts'
import { ProviderClient } from '../src/open-id/provider-client.ts'
import { ProviderError } from '../src/web-token/fetch-json.ts'
import type { ProviderFeatures } from '../src/web-token/provider-endpoints.ts'

const SECRET = 'the-secret'
const NOW_SECS = Math.floor(Date.now() / 1_000)
const [RSA, EC] = [createSigningKey('RS256'), createSigningKey('ES256')]

async function start(t: Test, changes: Parameters<typeof providerSettings>[1] = {}) {
  const provider = await startProvider(t)
  const document = { id_token_signing_alg_values_supported: ['RS256', 'ES256', 'HS256', 'none'] }
  Object.assign(provider, { issuer: provider.url, clientSecret: SECRET, keys: [EC, RSA], document })
  const settings = providerSettings(provider, {
    endpoints: { discoveryIssuer: provider.issuer },
    algorithms: ['RS256'],
    openId: { clientId: 'waiter', clientSecret: SECRET },
    ...changes,
  })
  const { router, logged } = await startForLogins(t, settings)
  const showBearer = async (token: string): Promise<number> => {
    const headers = { host: 'localhost', ...HTTPS, authorization: `Bearer ${token}` }
    return (await router.call({ path: '/waiter-auth', headers })).status
  }
  return { provider, logged, showBearer, logIn: () => logInAt(router) }
}

t.test('a login accepts ID tokens that are refused as bearer tokens', async t => {
  const { provider, logIn, showBearer } = await start(t)
  t.equal(await showBearer(provider.token('localhost')), 200)
  for (const [story, { header = {}, claims = {}, key = RSA }, status] of [
    ['without a key id', { header: { kid: undefined } }, 401],
    ['with a scope', { claims: { scope: 'openid' } }, 403],
    ['with 200 groups', { claims: { groups: Array.from({ length: 200 }, () => 'g'.repeat(40)) } }, 401],
    ['for a month', { claims: { exp: NOW_SECS + 30 * 86_400 } }, 401],
    ['of the type id_token+jwt', { header: { typ: 'id_token+jwt' } }, 401],
    ['with an algorithm that only the document lists', { key: EC }, 401],
  ] as [string, NonNullable<Parameters<typeof provider.token>[1]>, number][]) {
    Object.assign(provider, { extraHeader: header, extraClaims: claims, keys: [EC, RSA, key] })
    t.equal((await logIn()).principal, 'alice@example.com', story)
    t.equal(await showBearer(provider.token('localhost', { header, claims, key })), status, story)
  }
  const text = provider.token('localhost', { header: { alg: 'HS256' } }).replace(/\.[^.]*$/, '')
  const bySecret = `${text}.${createHmac('sha256', SECRET).update(text).digest('base64url')}`
  t.equal(await showBearer(bySecret), 401, 'the secret of the client signs no bearer token')
})

t.test('a login rejects invalid ID tokens', async t => {
  const { provider, logIn } = await start(t)
  for (const [header, claims, reason] of [
    [{ alg: 'none' }, {}, /algorithm/],
    [{ alg: 'RS384' }, {}, /algorithm/],
    [{ alg: 'HS256' }, {}, /signature/],
    [{ alg: 'ES256', kid: undefined }, {}, /signature/],
    [{ kid: 'unknown' }, {}, /key of the token/],
    [{ typ: 'at+jwt' }, {}, /another type/],
    [{}, { aud: ['other', 'third'] }, /another host/],
    [{}, { aud: ['waiter', 'other'], azp: 'other' }, /another client/],
    [{}, { nonce: undefined }, /not of this login/],
  ] as const) {
    Object.assign(provider, { extraHeader: header, extraClaims: claims })
    t.match(await logIn(), { status: 401, reason }, JSON.stringify([header, claims]))
  }
})

t.test('a login works at once after the provider has replaced its only key', async t => {
  const { provider, logIn } = await start(t)
  provider.extraHeader = { kid: undefined }
  for (const id of ['first', 'second']) {
    provider.keys = [createSigningKey('ES256', id)]
    t.equal((await logIn()).principal, 'alice@example.com', id)
  }
})

t.test('a name that matches the preferred pattern wins, and a lone * is rejected', async t => {
  const names = { subjectKeys: ['sub', 'email'], subjectPattern: '.+', preferredSubjectPattern: '[a-z]+@[a-z.]+' }
  const { provider, logIn } = await start(t, names)
  const sub = 'saml|ada@corp.example'
  const email = { email: 'ada@example.com', email_verified: true }
  for (const [claims, userInfo, principal] of [
    [{ sub, ...email }, {}, email.email],
    [{ sub }, { sub, ...email }, email.email],
    [{ sub }, { sub }, sub],
    [{ sub: '*' }, { sub: '*' }, undefined],
  ] as const) {
    Object.assign(provider, { extraClaims: claims, userInfo })
    t.equal((await logIn()).principal, principal, JSON.stringify([claims, userInfo]))
  }
})

t.test('the client tries the offered methods until one is accepted, and then starts with that one', async t => {
  const basic = (text: string): string => `Basic ${btoa(text)}`
  const rows: readonly [offered: string[] | undefined, accepted: string, callsAtFirst: number][] = [
    [undefined, `${basic('id:a%2Bb')} `, 1],
    [undefined, ' client_id,client_secret', 2],
    [['client_secret_post'], ' client_id,client_secret', 1],
    [['private_key_jwt', 'client_secret_jwt'], ' client_id,client_assertion_type,client_assertion', 1],
    [['none'], ' client_id', 1],
    [['client_secret_basic'], `${basic('id:a%2Bb')} client_id`, 2],
    [['client_secret_basic'], `${basic('id:a+b')} `, 3],
  ]
  for (const [clientAuthMethods, accepted, callsAtFirst] of rows) {
    let calls = 0
    const client = new ProviderClient({
      endpoints: { known: { tokenUri: 'https://login.example.com/token' }, features: { clientAuthMethods } },
      clientSecret: 'a+b',
      requestTimeoutMs: 1,
      nowMs: () => 0,
      log: silentLogger,
      fetchJson: async ({ headers, body }) => {
        calls += 1
        const form = new URLSearchParams(body)
        const shown = `${headers?.['authorization'] ?? ''} ${[...form.keys()].filter(key => key.startsWith('client'))}`
        if (shown !== accepted) throw new ProviderError(401, { error: 'invalid_client' })
        if (form.get('code') !== 'good') throw new ProviderError(400, { error: 'invalid_grant' })
        return { id_token: 'token' }
      },
    })
    const exchange = async (code: string) => {
      calls = 0
      const tokens = await client.exchangeCode({ clientId: 'id', redirectUri: '', code, verifier: '' })
      return [tokens?.idToken, calls]
    }
    t.strictSame(await exchange('good'), ['token', callsAtFirst], accepted)
    t.strictSame(await exchange('good'), ['token', 1], accepted)
    t.strictSame(await exchange('bad'), [undefined, 1], 'a wrong code is not sent again')
  }
})

t.test('scopes and PKCE follow the discovery document', async t => {
  const scopes = 'openid profile email'
  t.equal(chooseScopes({ scopes }, {}), scopes)
  t.equal(chooseScopes({ scopes }, { scopes: ['email'] }), 'openid email')
  t.equal(chooseScopes({ scopes, areScopesChosen: true }, { scopes: ['email'] }), scopes)
  // The example of RFC 7636, appendix B.
  const verifier = 'dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk'
  const hashed = { code_challenge: 'E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM', code_challenge_method: 'S256' }
  const rows: readonly [ProviderFeatures['pkceMethods'], object][] = [
    [undefined, hashed],
    [['plain', 'S256'], hashed],
    [['plain'], { code_challenge: verifier, code_challenge_method: 'plain' }],
    [[], {}],
  ]
  for (const [pkceMethods, parameters] of rows) t.strictSame(pkceParameters(verifier, { pkceMethods }), parameters)
})

t.test('the error of a provider is logged as one short line', async t => {
  const { message } = new ProviderError(400, { error: 'bad\n\u001b[2J', error_description: 'x'.repeat(10_000) })
  t.match(message, /^it answered 400: bad {2}\[2J: x{200}$/)
})
