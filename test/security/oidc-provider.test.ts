/** Logins at the certified `oidc-provider`. The router's configuration has only the issuer and the client. */
import { generateKeyPairSync } from 'node:crypto'
import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { logInAt, startForLogins } from '../../packages/router/test/support/logins.ts'
import { identityProvider } from '../../packages/server/src/config/identity-provider-schema.ts'
import { toIdentityProvider } from '../../packages/server/src/config/to-identity-provider.ts'
import { CLIENT_ID, type ProviderSetUp, startCertifiedProvider, visitLoginPage } from '../support/certified-provider.ts'

/** Every character class that form encoding changes. */
const SECRET = 'a secret: with+all/kinds=of%20signs&more, and long enough for HS256'
const RSA = generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey.export({ format: 'jwk' })
const P384 = generateKeyPairSync('ec', { namedCurve: 'P-384' }).privateKey.export({ format: 'jwk' })
const ED25519 = generateKeyPairSync('ed25519').privateKey.export({ format: 'jwk' })
const NO_LOGIN_FORM = { devInteractions: { enabled: false } }
const GROUPS = Array.from({ length: 500 }, (_, index) => `cn=group-${index},ou=groups,dc=example,dc=com`)

const user = (email: string) => ({ email, email_verified: true })
const signedWith = (algorithm: string) => ({ idTokenSigningAlgValues: [algorithm] })

interface Case extends Partial<ProviderSetUp> {
  readonly jwt?: object
  readonly trustedDomain?: string
}

async function start(t: Test, { jwt, trustedDomain, client, ...setUp }: Case) {
  const registration = { client_secret: SECRET, ...client }
  const claims = user('ada@example.com')
  const issuer = await startCertifiedProvider(t, { keys: [RSA], claims, ...setUp, client: registration })
  const config = identityProvider.parse({
    issuer,
    'allow-oidc-auth-api?': true,
    'oidc-client-id': CLIENT_ID,
    'oidc-client-secret': registration.client_secret,
    ...jwt,
  })
  const { router, logged } = await startForLogins(t, toIdentityProvider(config, trustedDomain))
  return { logged, logIn: (visit = visitLoginPage) => logInAt(router, visit) }
}

const CASES: Readonly<Record<string, Case & { readonly principal?: string }>> = {
  'its defaults: Basic credentials, RS256, and the address only at UserInfo': {},
  'client_secret_post only, PS256, and an address with a plus': {
    provider: { clientAuthMethods: ['client_secret_post'], enabledJWA: signedWith('PS256') },
    client: { token_endpoint_auth_method: 'client_secret_post', id_token_signed_response_alg: 'PS256' },
    claims: user('ada+ops@example.com'),
    principal: 'ada+ops@example.com',
  },
  'a client registered for client_secret_jwt, among all methods': {
    client: { token_endpoint_auth_method: 'client_secret_jwt' },
  },
  'a public client that must use PKCE, and Ed25519': {
    keys: [ED25519],
    provider: { pkce: { required: () => true }, enabledJWA: signedWith('Ed25519') },
    client: { client_secret: undefined, token_endpoint_auth_method: 'none', id_token_signed_response_alg: 'Ed25519' },
  },
  'signed UserInfo, ES384, and an address with an apostrophe': {
    keys: [P384],
    provider: {
      features: { ...NO_LOGIN_FORM, jwtUserinfo: { enabled: true } },
      enabledJWA: { ...signedWith('ES384'), userinfoSigningAlgValues: ['ES384'] },
    },
    client: { id_token_signed_response_alg: 'ES384', userinfo_signed_response_alg: 'ES384' },
    claims: user("o'neil@example.com"),
    principal: "o'neil@example.com",
  },
  'ID tokens that last a week, with 500 groups': {
    provider: {
      conformIdTokenClaims: false,
      ttl: { AccessToken: 600, Grant: 600, IdToken: 7 * 86_400, Interaction: 600, Session: 600 },
    },
    claims: { ...user('ada@example.com'), groups: GROUPS },
  },
  'ID tokens signed with the secret of the client': {
    provider: { enabledJWA: signedWith('HS256') },
    client: { id_token_signed_response_alg: 'HS256' },
  },
  'required pushed authorization requests, and no scope `profile`': {
    provider: {
      claims: { openid: ['sub'], email: ['email', 'email_verified'] },
      features: { ...NO_LOGIN_FORM, pushedAuthorizationRequests: { requirePushedAuthorizationRequests: true } },
    },
  },
}

for (const [name, { principal = 'ada@example.com', ...setUp }] of Object.entries(CASES))
  t.test(`a login works with ${name}`, async t => {
    const { logIn, logged } = await start(t, setUp)
    const login = await logIn()
    t.strictSame([login.status, login.principal, logged()], [302, principal, ''])
  })

t.test('the log has the error of the provider, and no secret', async t => {
  const wrongSecret = await start(t, { jwt: { 'oidc-client-secret': 'the-wrong-secret' } })
  t.equal((await wrongSecret.logIn()).status, 401)
  t.match(wrongSecret.logged(), 'it answered 401: invalid_client: client authentication failed')
  t.notMatch(wrongSecret.logged(), 'the-wrong-secret')
  const declined = await start(t, { claims: undefined })
  t.equal((await declined.logIn()).reason, 'access_denied')
  t.match(declined.logged(), 'access_denied')
})

t.test('a callback must name this provider as its issuer', async t => {
  const { logIn } = await start(t, {})
  for (const issuers of [[], ['https://other.example.com']]) {
    const login = await logIn(async page => {
      const callback = await visitLoginPage(page)
      callback.searchParams.delete('iss')
      for (const issuer of issuers) callback.searchParams.append('iss', issuer)
      return callback
    })
    t.strictSame([login.status, login.principal], [400, undefined], `iss: ${issuers}`)
  }
})

t.test('supported-algorithms limits logins if the operator has changed it', async t => {
  const { logIn } = await start(t, { jwt: { 'supported-algorithms': ['ps256'] } })
  t.equal((await logIn()).reason, 'the algorithm of the token is not accepted')
})

t.test('the default subject-regex takes valid addresses, but none that would name another user', async t => {
  const claims = user('')
  const { logIn } = await start(t, { claims })
  for (const [email, name] of [
    ["a!#$%&'*+=?^_`{|}~z@example.com", "a!#$%&'*+=?^_`{|}~z"],
    ['*@example.com', '*@example.com'],
    ['ada/x@example.com', undefined],
    ['"ada@x"@example.com', undefined],
    ['ada,bob@example.com', undefined],
  ] as const) {
    claims.email = email
    t.equal((await logIn()).user, name, email)
  }
})

t.test('a guest can log in only after the operator has added the line that the refusal names', async t => {
  const claims = user('ada@Example.com')
  const setUp = { claims, trustedDomain: 'example.com' }
  const { logIn } = await start(t, setUp)
  t.equal((await logIn()).principal, claims.email)
  for (const email of ['ada@example.com.other.example', 'ada@sub.example.com', "o'neil@other.example"]) {
    claims.email = email
    t.has(await logIn(), { status: 401, principal: undefined }, email)
  }
  const [, line = ''] = /add "(.*)" under/.exec((await logIn()).reason ?? '') ?? []
  const withGuests = await start(t, { ...setUp, jwt: parse(line) })
  t.equal((await withGuests.logIn()).principal, claims.email)
})
