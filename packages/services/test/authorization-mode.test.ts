import {
  type AuthorizationMode,
  createSimpleEntitlements,
  planRollback,
  renderToken,
  type ServicesConfig,
  type TokenRecord,
} from '@waiter/services'
import t from 'tap'
import { complete, config, posted, type Request, record, resolved, root } from './fixtures.ts'

const app = record({ ...complete, deleted: false })
const old = record(complete)
const updated = record({ ...app, previous: old })
const CHECKED = { 'health-check-authentication': 'standard' } as const
const OPEN = { authentication: 'disabled', 'permitted-user': '*' } as const

function named(tokens: Record<string, TokenRecord>, headers: Record<string, string> = {}): Request {
  return { tokens, with: { 'x-waiter-token': Object.keys(tokens).join(','), ...headers } }
}

function described(more: Record<string, unknown> = {}): Request {
  const entries = Object.entries({ ...complete, ...more })
  return { with: Object.fromEntries(entries.map(([name, value]) => [`x-waiter-${name}`, String(value)])) }
}

function withDefault(isForwarded: boolean, request: Request): Request {
  const defaults = { ...config.token.defaults, 'forward-authorization': isForwarded }
  return { ...request, config: { ...config, token: { ...config.token, defaults } } }
}

const modeOf = (token: TokenRecord): AuthorizationMode => resolved(named({ token })).authorizationMode

t.test('V1 chooses the credentials that a service receives in authorization', async t => {
  const rows: [story: string, request: Request, expected: AuthorizationMode][] = [
    ['a new token', named({ app }), 'client'],
    ['a new token with headers', named({ app }, { 'x-waiter-version': '2' }), 'client'],
    ['a token that 0.1.0 stored', named({ old }), 'waiter'],
    ['that token merged with a new one', named({ app, old }), 'waiter'],
    ['that token, if it asks for the client’s', named({ old: { ...old, 'forward-authorization': true } }), 'client'],
    ['an updated token of 0.1.0', named({ updated }), 'client-or-waiter'],
    ['that token as the host', { tokens: { updated }, host: 'updated', isOneUser: true }, 'client-or-waiter'],
    ['that token with headers', named({ updated }, { 'x-waiter-version': '2' }), 'client-or-waiter'],
    ['that token before a new one', named({ updated, app }), 'client-or-waiter'],
    ['that token without authentication', named({ updated: { ...updated, ...OPEN } }), 'client-or-waiter'],
    ['that token, if it opts out', named({ updated: { ...updated, 'forward-authorization': true } }), 'client'],
    ['a token that refuses', named({ app: { ...app, 'forward-authorization': false } }), 'waiter'],
    ['health checks with credentials', named({ app: { ...app, ...CHECKED } }), 'waiter'],
    ['the same by header', named({ app }, { 'x-waiter-health-check-authentication': 'standard' }), 'waiter'],
    ['the same with the key set', named({ app: { ...app, ...CHECKED, 'forward-authorization': true } }), 'client'],
    ['a header cannot overrule a token', named({ app }, { 'x-waiter-forward-authorization': 'false' }), 'client'],
    ['headers alone', described(), 'client-or-waiter'],
    ['headers that refuse', described({ 'forward-authorization': false }), 'waiter'],
    ['headers that opt out', described({ 'forward-authorization': true }), 'client'],
    ['a default for a token', withDefault(false, named({ app })), 'waiter'],
    ['a default without authentication', withDefault(false, named({ app: { ...app, ...OPEN } })), 'waiter'],
    ['a default for headers', withDefault(false, described()), 'waiter'],
    ['a default for a token of 0.1.0', withDefault(true, named({ old })), 'client'],
    ['a token beats a default', withDefault(true, named({ a: { ...app, 'forward-authorization': false } })), 'waiter'],
    ['a header beats a default', withDefault(true, described({ 'forward-authorization': false })), 'waiter'],
  ]
  for (const [story, request, expected] of rows) t.equal(resolved(request).authorizationMode, expected, story)
  t.equal(resolved(described({ 'forward-authorization': false })).serviceId, resolved(described()).serviceId)
})

t.test('V1 a token from 0.1.0 keeps Waiter’s credentials after any write', async t => {
  for (const historyLengthMax of [0, 1, 5]) {
    const limited: ServicesConfig = { ...config, token: { ...config.token, historyLengthMax } }
    let existing = old
    for (let version = 2; version <= 8; version++) {
      existing = posted({ existing, config: limited, body: { ...complete, version: `v${version}` } }).record
      t.equal(modeOf(existing), 'client-or-waiter', `version ${version} with a history of ${historyLengthMax}`)
    }
    const body = renderToken(existing, { metadata: true })
    const synced = posted({ existing, config: limited, body, updateMode: 'admin', requester: root, ifMatch: '*' })
    t.equal(modeOf(synced.record), 'client-or-waiter', 'an administrator replaces the history')
  }
  const latest = posted({ existing: old, body: { ...complete, version: 'v2' } }).record
  const plan = planRollback({
    token: 'my-token',
    latest,
    to: undefined,
    rollout: undefined,
    config,
    viewer: { requester: latest.owner, entitlements: createSimpleEntitlements() },
  })
  if (!plan.ok) throw new Error(plan.error.message)
  t.equal(modeOf(posted({ existing: latest, body: plan.value }).record), 'client-or-waiter', 'a rollback')
  t.equal(modeOf(posted({ existing: old, isRetry: true }).record), 'client-or-waiter', 'a retry')
  t.equal(modeOf(posted({ existing: record({ deleted: true, previous: old }) }).record), 'client', 'after a deletion')
})

t.test('V2 detects which release stored a token', async t => {
  const written = posted({ body: complete }).record
  t.equal(modeOf(written), 'client')
  const changed = posted({ existing: old, body: { ...complete, version: 'v2' } }).record
  t.equal(modeOf(changed.previous as TokenRecord), 'waiter', 'the version before a write keeps its mark')

  const restore = (saved: TokenRecord): TokenRecord =>
    posted({ updateMode: 'admin', requester: root, body: renderToken(saved, { metadata: true }) }).record
  t.equal(modeOf(restore(written)), 'client', 'a backup of this release')
  t.equal(modeOf(restore(old)), 'waiter', 'a backup of 0.1.0')
  t.equal(modeOf(posted({ updateMode: 'admin', requester: root, body: complete }).record), 'client')
})
