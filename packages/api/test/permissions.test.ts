import { createHash } from 'node:crypto'
import type { AuthenticatorSpec, IdentityProviderSettings } from '@waiter/auth'
import {
  createServicesConfig,
  createSimpleEntitlements,
  isPermitted,
  type PermissionName,
  type Role,
} from '@waiter/services'
import type { TestResponse } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { HTTPS, providerSettings, startProvider } from '../../router/test/support/provider.ts'
import { exampleView, type StartedRouter, startTestRouter } from '../../router/test/support/started-router.ts'

const HOST = 'waiter.example.com'
const SECRET = 'hunter2'
const SERVICE = 'waiter-service-hers'
/** Who is what to alice's token and service. */
const USERS: Readonly<Record<Exclude<Role, 'stranger'>, string>> = {
  user: 'bob',
  permitted: 'pat',
  editor: 'eve',
  manager: 'alice',
  administrator: 'root',
}
const TOKEN = {
  cmd: 'serve',
  cpus: 1,
  mem: 1,
  version: '1',
  editor: 'eve',
  env: { PASSWORD: SECRET },
  'run-as-user': 'alice',
  'permitted-user': 'pat',
}

type Probe = { readonly method?: string; readonly path: string; readonly headers?: Readonly<Record<string, string>> }
/** Something that each permission is needed for. Nothing of it changes anything: the version in `if-match` is none. */
const stale = { 'if-match': 'E-0' }
const PROBES: Readonly<Record<PermissionName, readonly Probe[]>> = {
  public: [{ path: '/status' }],
  user: [{ path: '/tokens' }, { path: '/state' }, { path: `/apps/${SERVICE}` }],
  use: [{ path: '/service-id', headers: { 'x-waiter-token': 'hers' } }],
  'read-env': [
    { path: '/token?token=hers' },
    { path: '/tokens?parameters=env' },
    { path: '/token-history?token=hers' },
  ],
  'change-token': [{ method: 'POST', path: '/token?token=hers', headers: stale }],
  'hand-over': [{ method: 'DELETE', path: '/token?token=hers', headers: stale }],
  operate: [{ path: '/logs?token=hers' }, { method: 'POST', path: '/token-restart?token=hers', headers: stale }],
  inspect: [{ path: `/apps/${SERVICE}` }, { path: `/apps/${SERVICE}/logs?instance-id=${SERVICE}.1&host=h` }],
  control: [{ path: `/apps/${SERVICE}/refresh` }, { path: `/apps/${SERVICE}/override` }],
  administrator: [{ method: 'POST', path: '/undrain' }, { path: '/cluster/snapshot' }],
}
const ARE_SHOWN = new Set(['read-env', 'inspect'])

function isDone(permission: string, { path }: Probe, { status, text }: TestResponse): boolean {
  if (status === 401 || status === 403) return false
  return !ARE_SHOWN.has(permission) || path.includes('/logs') || text.includes(SECRET)
}

interface Way {
  readonly authenticator: AuthenticatorSpec
  readonly identityProvider?: IdentityProviderSettings
  /** How a user proves who he is. */
  readonly as: (user: string) => Readonly<Record<string, string>>
}

async function start(t: Test, { authenticator, identityProvider, as }: Way): Promise<StartedRouter> {
  const router = await startTestRouter(t, {
    authentication: {
      authenticator,
      identityProvider,
      clusterName: 'waiter',
      secrets: ['a secret of this test'],
      cookie: { maxAgeSecs: 60, sameSite: 'lax' },
    },
    services: createServicesConfig({ waiterHostnames: ['localhost', HOST] }),
    entitlements: createSimpleEntitlements(['root'], 'example.com'),
    trustedProxies: ['127.0.0.1'],
  })
  const headers = { host: HOST, ...HTTPS, ...as('alice') }
  const path = `/token?token=hers${authenticator.kind === 'one-user' ? '&update-mode=admin' : ''}`
  const posted = await router.call({ method: 'POST', path, headers, body: JSON.stringify(TOKEN) })
  t.equal(posted.status, 200, posted.text)
  const view = exampleView(SERVICE)
  const { core, effective } = view.definition
  const env = { PASSWORD: SECRET }
  const definition = { ...view.definition, core: { ...core, env }, effective: { ...effective, env } }
  router.link.services = [{ ...view, definition }]
  return router
}

async function checkTable(t: Test, way: Way, roles: readonly Role[]): Promise<void> {
  const router = await start(t, way)
  for (const role of roles)
    for (const [permission, probes] of Object.entries(PROBES) as [keyof typeof PROBES, readonly Probe[]][])
      for (const probe of probes) {
        const proof = role === 'stranger' ? {} : way.as(USERS[role])
        const headers = { host: HOST, ...HTTPS, ...proof, ...probe.headers }
        const body = probe.method === 'POST' ? { body: JSON.stringify({ ...TOKEN, version: '2' }) } : {}
        const answer = await router.call({ ...probe, ...body, headers })
        const story = `${role}: ${permission}, by ${probe.method ?? 'GET'} ${probe.path}`
        t.equal(isDone(permission, probe, answer), isPermitted(permission, role), `${story}: ${answer.status}`)
      }
}

const ROLES = ['stranger', ...Object.keys(USERS)] as Role[]

t.test('every cell of the permission table is enforced', async t => {
  await t.test('with keys', async t => {
    const keys = Object.values(USERS).map(principal => ({
      principal,
      sha256: createHash('sha256').update(`key of ${principal}`).digest('hex'),
    }))
    const as = (user: string) => ({
      authorization: `Basic ${Buffer.from(`${user}:key of ${user}`).toString('base64')}`,
    })
    await checkTable(t, { authenticator: { kind: 'api-keys', keys }, as }, ROLES)
  })

  await t.test('behind a proxy that names users', async t => {
    const authenticator = { kind: 'trusted-header', header: 'x-user', addresses: ['127.0.0.1'] } as const
    await checkTable(t, { authenticator, as: user => ({ 'x-user': `${user}@example.com` }) }, ROLES)
  })

  await t.test('with web tokens', async t => {
    const provider = await startProvider(t)
    const as = (user: string) => ({
      authorization: `Bearer ${provider.token(HOST, { claims: { sub: `${user}@example.com` } })}`,
    })
    const identityProvider = providerSettings(provider)
    await checkTable(t, { authenticator: { kind: 'jwt' }, identityProvider, as }, ROLES)
  })

  await t.test('with one user, who is an administrator', async t => {
    const router = await start(t, {
      authenticator: { kind: 'one-user', principal: 'root', allowsRemoteAccess: true },
      as: () => ({}),
    })
    for (const [permission, probes] of Object.entries(PROBES))
      for (const probe of probes) {
        if (permission === 'use') continue // as for everybody, by `permitted-user`
        const body = probe.method === 'POST' ? { body: JSON.stringify(TOKEN) } : {}
        const answer = await router.call({ ...probe, ...body, headers: { host: HOST, ...HTTPS, ...probe.headers } })
        t.ok(isDone(permission, probe, answer), `${permission}: ${answer.status}`)
      }
  })
})
