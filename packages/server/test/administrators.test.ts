import { userInfo } from 'node:os'
import t from 'tap'
import { findIdleAdministrators, toEntitlements } from '../src/config/administrators.ts'
import { loadSettings } from '../src/config/load-settings.ts'
import { settingsSchema } from '../src/config/schema.ts'

const keys = `{ keys: [{ user: ada, sha256: ${'a'.repeat(64)} }] }`
const KINDS = {
  'one-user': { WAITER_AUTHENTICATOR_CONFIG__ONE_USER: '{ run-as-user: ada }' },
  'api-keys': { WAITER_AUTHENTICATOR_CONFIG__API_KEYS: keys },
  'trusted-header': { WAITER_AUTHENTICATOR_CONFIG__TRUSTED_HEADER: '{ addresses: [127.0.0.9] }' },
  jwt: {
    WAITER_AUTHENTICATOR_CONFIG__JWT: '{ jwks-url: "https://login.example/keys", issuer: "https://login.example" }',
  },
}
const load = (kind: keyof typeof KINDS, administrators: string, more: Record<string, string> = {}) =>
  loadSettings(undefined, {
    WAITER_AUTHENTICATOR_CONFIG__KIND: kind,
    WAITER_ENTITLEMENT_CONFIG__SIMPLE__ADMINISTRATORS: administrators,
    ...KINDS[kind],
    ...more,
  })
const corp = { WAITER_AUTHENTICATOR_CONFIG__TRUSTED_DOMAIN: 'corp.example' }

t.test('the user who started Waiter is an administrator only if users cannot choose their names', async t => {
  const starter = userInfo().username
  for (const [kind, isOne] of [
    ['api-keys', true],
    ['trusted-header', false],
    ['jwt', false],
  ] as const) {
    const { mayAdminister } = toEntitlements(load(kind, '[]'))
    t.equal(mayAdminister(starter), isOne, kind)
    t.notOk(mayAdminister(`${starter}@anything.example`), kind)
  }
  t.ok(toEntitlements(load('one-user', '[]')).mayAdminister('ada'))
})

t.test('entries without a domain belong to the trusted domain', async t => {
  const { mayAdminister } = toEntitlements(load('trusted-header', '[ada]', corp))
  t.ok(mayAdminister('ada@corp.example'))
  t.notOk(mayAdminister('ada@other.example'))
})

t.test('entries that match no user are reported', async t => {
  const rows: [kind: keyof typeof KINDS, entries: string, problem: RegExp | undefined, more?: typeof corp][] = [
    ['one-user', '[ada]', undefined],
    ['one-user', '[bob]', /"bob".* matches nobody: everybody is ada/],
    ['api-keys', '[ada]', undefined],
    ['api-keys', '[ada, bob]', /"bob".* matches nobody: no key/],
    ['trusted-header', '[ada]', /"ada".* has no domain, .*trusted-domain/],
    ['trusted-header', '[ada@corp.example]', undefined],
    ['trusted-header', '[ada]', undefined, corp],
    ['jwt', '[ada]', /"ada".* has no domain/],
  ]
  for (const [kind, entries, problem, more] of rows) {
    const found = findIdleAdministrators(load(kind, entries, more))
    t.equal(found.length, problem === undefined ? 0 : 1, `${kind} ${entries}`)
    if (problem !== undefined) t.match(found[0], problem)
  }
})

t.test('administrators choose other users with one-user, or if that is configured', async t => {
  for (const [kind, configured, expected] of [
    ['one-user', undefined, true],
    ['one-user', false, false],
    ['trusted-header', undefined, false],
    ['trusted-header', true, true],
  ] as const) {
    const simple = { administrators: ['ada'], 'administrators-act-for-others': configured }
    const authenticator = { kind, 'trusted-header': { addresses: ['127.0.0.1'] } }
    const settings = settingsSchema.parse({ 'authenticator-config': authenticator, 'entitlement-config': { simple } })
    const { mayChooseUser } = toEntitlements(settings)
    t.strictSame(
      [mayChooseUser('ada', 'bob'), mayChooseUser('eve', 'bob')],
      [expected, false],
      `${kind}, ${configured}`,
    )
  }
  t.equal(loadSettings(undefined)['entitlement-config'].simple['administrators-act-for-others'], true, 'in /settings')
})
