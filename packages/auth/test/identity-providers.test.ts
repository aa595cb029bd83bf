import { createSigningKey, type SigningKey, type TestResponse } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { logInAt } from '../../router/test/support/logins.ts'
import { HTTPS, providerSettings, startProvider, startWithProvider } from '../../router/test/support/provider.ts'
import type { IdentityProviderSettings } from '../src/identity-provider.ts'

type Claims = Readonly<Record<string, unknown>>

/** What somebody's ID token says, and how Waiter is configured for it. */
interface Profile {
  readonly name: string
  /** The public page that says so. */
  readonly source: string
  readonly algorithm: SigningKey['algorithm']
  /** Over `alg`, `typ: JWT` and `kid`. */
  readonly header: Claims
  /** Over `iss`, `aud`, `sub`, `iat`, `exp` for an hour and `nonce`. */
  readonly claims: Claims
  readonly userInfo: Claims
  readonly asksUserInfo?: boolean
  /** Of the issuer, after the host. */
  readonly path: string
  readonly settings?: Partial<IdentityProviderSettings>
  readonly principal: string
}

const NO_TYPE = { typ: undefined }
const NOW_SECS = Math.floor(Date.now() / 1_000)
/** As the configuration has it when it says nothing of it. */
const DEFAULTS = { subjectKeys: ['sub', 'email'], subjectPattern: '[a-zA-Z0-9._-]+@[a-zA-Z0-9.-]+' }

const PROFILES: readonly Profile[] = [
  {
    name: 'Google',
    source: 'https://developers.google.com/identity/openid-connect/reference',
    algorithm: 'RS256',
    header: {},
    claims: {
      sub: '10769150350006150715113082367',
      azp: 'waiter',
      email: 'jsmith@example.com',
      email_verified: true,
      hd: 'example.com',
      at_hash: 'HK6E_P6Dh8Y93mRNtsDB1Q',
    },
    userInfo: {},
    path: '',
    principal: 'jsmith@example.com',
  },
  {
    name: 'Okta: the ID token is thin when an access token comes with it',
    source: 'https://developer.okta.com/docs/reference/api/oidc/',
    algorithm: 'RS256',
    header: NO_TYPE,
    claims: { ver: 1, sub: '00uid4BxXw6I6TV4m0g3', amr: ['pwd'], preferred_username: 'john.doe@example.com' },
    userInfo: { sub: '00uid4BxXw6I6TV4m0g3', email: 'john.doe@example.com', email_verified: true },
    asksUserInfo: true,
    path: '/oauth2/default',
    principal: 'john.doe@example.com',
  },
  {
    name: 'Entra ID: no email_verified, ever',
    source: 'https://learn.microsoft.com/entra/identity-platform/id-token-claims-reference',
    algorithm: 'RS256',
    header: {},
    claims: {
      ver: '2.0',
      sub: 'AAAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bbtaQ',
      tid: '9122040d-6c67-4c5b-b112-36a304b66dad',
      oid: '00000000-0000-0000-66f3-3332eca7ea81',
      preferred_username: 'AbeLi@example.com',
      email: 'somebody.else@example.com',
    },
    userInfo: { sub: 'AAAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bbtaQ', email: 'somebody.else@example.com' },
    path: '/9122040d-6c67-4c5b-b112-36a304b66dad/v2.0',
    settings: { subjectKeys: ['preferred_username'] },
    principal: 'AbeLi@example.com',
  },
  {
    name: 'Keycloak: names without a domain',
    source: 'https://www.keycloak.org/securing-apps/oidc-layers',
    algorithm: 'RS256',
    header: {},
    claims: {
      typ: 'ID',
      sub: '36fa0f91-f94d-4a0c-afed-6b7d952e47da',
      azp: 'waiter',
      aud: ['waiter', 'account'],
      exp: NOW_SECS + 300,
      preferred_username: 'alice',
      email: 'alice@example.com',
      email_verified: false,
    },
    userInfo: {},
    path: '/realms/demo',
    settings: { subjectKeys: ['preferred_username'], subjectPattern: '[a-z0-9._-]+' },
    principal: 'alice',
  },
  {
    name: 'Dex: tokens for a day',
    source: 'https://dexidp.io/docs/configuration/tokens/',
    algorithm: 'RS256',
    header: NO_TYPE,
    claims: {
      sub: 'CgcyMzQyNzQ5EgZnaXRodWI',
      exp: NOW_SECS + 86_400,
      email: 'jane.doe@example.com',
      email_verified: true,
      groups: ['admins', 'developers'],
    },
    userInfo: {},
    path: '/dex',
    principal: 'jane.doe@example.com',
  },
  {
    name: 'any: its opaque subject as the name',
    source: 'https://openid.net/specs/openid-connect-core-1_0.html#SubjectIDTypes',
    algorithm: 'ES256',
    header: NO_TYPE,
    claims: { sub: 'auth0|5f7c8ec7c33c6c004bbafe82' },
    userInfo: {},
    path: '/',
    settings: { subjectKeys: ['sub'], subjectPattern: '.+' },
    principal: 'auth0|5f7c8ec7c33c6c004bbafe82',
  },
]

type Behaviour = Pick<Profile, 'header' | 'claims' | 'userInfo'>

const KEYS = { RS256: createSigningKey('RS256'), ES256: createSigningKey('ES256'), EdDSA: createSigningKey('EdDSA') }

/** A router that finds a provider by its issuer, and logins there, from the first request to who the user then is. */
async function start(t: Test, { path, algorithm, settings }: Pick<Profile, 'path' | 'algorithm' | 'settings'>) {
  const provider = await startProvider(t)
  provider.issuer = provider.url + path
  provider.keys = [KEYS[algorithm]]
  const discovered = { endpoints: { discoveryIssuer: provider.issuer }, openId: { clientId: 'waiter' } }
  const router = await startWithProvider(t, providerSettings(provider, { ...discovered, ...DEFAULTS, ...settings }), {
    kind: 'jwt',
  })
  const logIn = ({ header, claims, userInfo }: Behaviour) => {
    Object.assign(provider, { extraHeader: header, extraClaims: claims, userInfo })
    return logInAt(router)
  }
  return { provider, logIn }
}

for (const profile of PROFILES)
  t.test(`a login with the documented claims of ${profile.name}`, async t => {
    const { provider, logIn } = await start(t, profile)
    const { page, status, principal } = await logIn(profile)
    t.equal(page.searchParams.get('scope'), 'openid profile email')
    t.equal(status, 302)
    t.equal(principal, profile.principal)
    t.equal(provider.userInfoRequests, profile.asksUserInfo === true ? 1 : 0)
  })

t.test('rejects logins that identify no user, with the reason', async t => {
  const { logIn } = await start(t, { path: '', algorithm: 'RS256' })
  const email = { sub: 'opaque', email: 'alice@example.com' }
  const rows: readonly (readonly [story: string, behaviour: Partial<Behaviour>, reason: RegExp])[] = [
    ['an address that is not verified', { claims: { ...email, email_verified: false } }, /`email` is verified/],
    ['an address of which nobody knows', { claims: email, userInfo: email }, /`email` is verified/],
    ['no claim that names him', { claims: { sub: 'opaque' }, userInfo: { sub: 'opaque' } }, /has no `email`/],
    [
      'user information of somebody else',
      { claims: { sub: 'opaque' }, userInfo: { ...email, sub: 'other', email_verified: true } },
      /has no `email`/,
    ],
    ['a token for another client', { claims: { aud: ['waiter', 'other'], azp: 'other' } }, /another client/],
    ['a token of another type', { header: { typ: 'logout+jwt' } }, /another type/],
  ]
  const base: Behaviour = { header: {}, claims: {}, userInfo: {} }
  for (const [story, behaviour, reason] of rows) {
    t.match(await logIn({ ...base, ...behaviour }), { status: 401, reason }, story)
  }
  const written = { ...base, claims: { ...email, email_verified: 'true' } }
  t.equal((await logIn(written)).principal, 'alice@example.com', 'some write it as text')
  const settings = { isUnverifiedEmailTaken: true, tokenType: 'at+jwt' }
  const trusting = await start(t, { path: '', algorithm: 'EdDSA', settings })
  const { principal } = await trusting.logIn({ ...base, claims: email })
  t.equal(principal, 'alice@example.com', 'if configured; and ID tokens are plain ones, whatever programs show')
})

t.test('handles requests before the login URL has been discovered', async t => {
  const provider = await startProvider(t)
  provider.failure = 503
  const settings = providerSettings(provider, { endpoints: { discoveryIssuer: provider.url }, openId: {} })
  const router = await startWithProvider(t, settings, { kind: 'jwt' })
  const ask = (agent: string): Promise<TestResponse> =>
    router.call({ path: '/apps', headers: { host: 'localhost', 'user-agent': agent, ...HTTPS } })
  t.match(await ask('Mozilla/5.0'), { status: 401, text: /The login page is not known/ })
  t.match(await ask('curl/8'), { status: 401, text: /^(?!.*The login page)/s })
})
