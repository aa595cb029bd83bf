import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import Provider from 'oidc-provider'
import type { Test } from 'tap'

export const CLIENT_ID = 'waiter:prod'
const ACCOUNT_ID = '248289761001'
const REDIRECTS_MAX = 10

export interface ProviderSetUp {
  /** Private keys, as JWKs. */
  readonly keys: readonly object[]
  /** Changes to the configuration of the provider. */
  readonly provider?: object
  /** Changes to the registration of the client. */
  readonly client?: object
  /** What the provider knows about its one user. Without claims the user declines the login. */
  readonly claims: object | undefined
}

/** Starts `oidc-provider` on a loopback port, with a login page that asks nothing. Returns its issuer. */
export async function startCertifiedProvider(t: Test, setUp: ProviderSetUp): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const provider = new Provider(issuer, {
    clients: [{ client_id: CLIENT_ID, redirect_uris: ['https://localhost/oidc/v1/callback'], ...setUp.client }],
    jwks: { keys: setUp.keys },
    cookies: { keys: ['a secret of this test'] },
    claims: { openid: ['sub'], email: ['email', 'email_verified'], profile: ['preferred_username', 'groups'] },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    findAccount: (_context: unknown, sub: string) => ({ accountId: sub, claims: () => ({ sub, ...setUp.claims }) }),
    features: { devInteractions: { enabled: false } },
    ...setUp.provider,
  })
  const interact = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const grant = new provider.Grant({ accountId: ACCOUNT_ID, clientId: CLIENT_ID })
    grant.addOIDCScope((await provider.interactionDetails(request, response)).params.scope)
    const agreed = { login: { accountId: ACCOUNT_ID }, consent: { grantId: await grant.save() } }
    await provider.interactionFinished(request, response, setUp.claims ? agreed : { error: 'access_denied' })
  }
  const serve = provider.callback()
  server.on('request', (request, response) => {
    if (!request.url?.startsWith('/interaction/')) serve(request, response)
    else interact(request, response).catch((error: Error) => response.writeHead(500).end(error.message))
  })
  return issuer
}

/** Follows the provider's redirects with its cookies, as a browser does. Returns the first address outside the provider. */
export async function visitLoginPage(page: URL): Promise<URL> {
  const cookies = new Map<string, string>()
  let url = page
  for (let count = 0; count < REDIRECTS_MAX && url.origin === page.origin; count++) {
    const response = await fetch(url, { redirect: 'manual', headers: { cookie: [...cookies.values()].join('; ') } })
    const text = await response.text()
    for (const line of response.headers.getSetCookie()) cookies.set(line.replace(/=.*/, ''), line.replace(/;.*/, ''))
    const location = response.headers.get('location')
    if (location === null) throw new Error(`the provider answered ${response.status}: ${text}`)
    url = new URL(location, url)
  }
  return url
}
