import t from 'tap'
import { type EndpointSettings, ProviderEndpoints } from '../src/web-token/provider-endpoints.ts'

const ISSUER = 'https://login.example.com/tenant/'
const DOCUMENT = {
  issuer: ISSUER,
  jwks_uri: 'https://keys.example.com/all',
  authorization_endpoint: 'https://login.example.com/authorize',
  token_endpoint: 'https://login.example.com/token',
}

/** What is found out with this answer of the provider. */
async function find(settings: EndpointSettings, answer: unknown) {
  const asked: string[] = []
  const endpoints = new ProviderEndpoints(settings, {
    timeoutMs: 1_000,
    fetchJson: async ({ url }) => {
      asked.push(url)
      return answer
    },
  })
  const keysUrl = await endpoints.findKeysUrl(new AbortController().signal)
  return { asked, keysUrl, known: endpoints.known }
}

t.test('configured endpoints need no discovery document', async t => {
  const keysUrl = 'https://login.example.com/keys'
  const found = await find({ keysUrl }, undefined)
  t.strictSame(found.asked, [])
  t.match(found, { keysUrl, known: { authorizeUri: undefined } })
})

t.test('other endpoints are read from the discovery document', async t => {
  const tokenUri = 'https://inside.example.com/token'
  const found = await find({ discoveryIssuer: ISSUER, tokenUri, userInfoUri: undefined }, DOCUMENT)
  t.strictSame(found.asked, ['https://login.example.com/tenant/.well-known/openid-configuration'])
  t.equal(found.keysUrl, DOCUMENT.jwks_uri)
  const authorizeUri = DOCUMENT.authorization_endpoint
  t.strictSame(found.known, { keysUrl: DOCUMENT.jwks_uri, authorizeUri, tokenUri, userInfoUri: undefined })
})

t.test('rejects invalid discovery documents', async t => {
  const rows: readonly (readonly [answer: unknown, problem: RegExp])[] = [
    [
      { ...DOCUMENT, issuer: 'https://login.example.com/tenant' },
      /of the issuer "https:\/\/login.example.com\/tenant"/,
    ],
    [{ ...DOCUMENT, issuer: undefined }, /of the issuer undefined/],
    [{ ...DOCUMENT, issuer: 'x'.repeat(100_000) }, /^.{1,400}$/],
    [null, /issuer undefined/],
    ['text', /issuer undefined/],
    [{ ...DOCUMENT, jwks_uri: undefined }, /no jwks_uri/],
    [{ ...DOCUMENT, jwks_uri: 7 }, /jwks_uri .* not a text/],
    [{ ...DOCUMENT, token_endpoint: 'http://login.example.com/token' }, /token_endpoint .* must begin with https/],
  ]
  for (const [answer, problem] of rows)
    await t.rejects(
      find({ discoveryIssuer: ISSUER }, answer),
      { message: problem },
      JSON.stringify(answer)?.slice(0, 80),
    )
})
