import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import t, { type Test } from 'tap'
import { toEntitlements } from '../src/config/administrators.ts'
import { loadSettings } from '../src/config/load-settings.ts'
import { allowsCommands, hasPublicMetrics, separatesOwners } from '../src/config/login-defaults.ts'
import { toServicesConfig } from '../src/config/services-config.ts'
import { type LoggedRequest, requireDecisions } from '../src/decisions/decision.ts'
import { GUARDS } from '../src/decisions/guards.ts'
import { readInstallation } from '../src/decisions/read-installation.ts'
import { recordSettled } from '../src/decisions/settled-file.ts'

const keysOf = (...users: string[]) => users.map((user, at) => ({ user, sha256: String(at).repeat(64) }))
const withKeys = (...users: string[]) => ({ kind: 'api-keys', 'api-keys': { keys: keysOf(...users) } })
const KEYS = withKeys('ada')
const PROXY = { kind: 'trusted-header', 'trusted-header': { addresses: ['127.0.0.1'], 'secret-sha256': 'none' } }
const PROVIDER = { kind: 'jwt', jwt: { issuer: 'https://login.example.com' } }
const ENGINE = { socket: '/run/docker.sock' }

interface Host {
  readonly login?: object
  readonly containers?: object
  readonly host?: string
  /** The request log of an earlier release. Without it, the data directory is new. */
  readonly past?: readonly LoggedRequest[]
  readonly roles?: 'control' | 'router'
  readonly isPlainUser?: boolean
  readonly sharesAccount?: boolean
}

function settingsOf({ login = {}, containers, host = '127.0.0.1', sharesAccount = false }: Host) {
  const process = { 'close-ports': false, 'share-account': sharesAccount }
  return loadSettings(undefined, {}, [
    { variable: 'login', path: ['authenticator-config'], value: login },
    { variable: 'scheduler', path: ['scheduler-config'], value: { containers, process } },
    { variable: 'host', path: ['host'], value: host },
  ])
}

function use(directory: string, past: readonly LoggedRequest[]): void {
  mkdirSync(join(directory, 'logs'), { recursive: true })
  writeFileSync(join(directory, 'host.json'), '{}')
  const lines = past.map(request => JSON.stringify(request))
  writeFileSync(join(directory, 'logs', 'node-1-router-requests.log'), ['cut"}', ...lines, '{"cut'].join('\n'))
}

/** Returns the lines that the refusal offers. */
async function start(directory: string, host: Host): Promise<readonly string[]> {
  if (host.past !== undefined) use(directory, host.past)
  try {
    const installation = {
      ...readInstallation(settingsOf(host), directory, host.roles ?? 'both'),
      isRoot: !host.isPlainUser,
    }
    recordSettled(directory, await requireDecisions(GUARDS, installation), silentLogger)
    return []
  } catch (error) {
    const lines = [...(error as Error).message.matchAll(/add "(.*?)"/g)].map(([, line]) => line!)
    if (lines.length === 0) throw error
    return lines
  }
}

async function check(t: Test, rows: readonly [story: string, host: Host, lines: string[]][]): Promise<void> {
  const root = t.testdir()
  for (const [at, [story, host, lines]] of rows.entries())
    t.strictSame(await start(join(root, String(at)), host), lines, story)
}

t.test('a public address without logins needs consent at every start', t =>
  check(t, [
    ['the defaults', { past: [] }, []],
    ['a first start', { host: '0.0.0.0' }, ['allow-remote-access: true']],
    ['a later start', { host: '0.0.0.0', past: [] }, ['allow-remote-access: true']],
    ['with consent', { host: '0.0.0.0', past: [], login: { 'one-user': { 'allow-remote-access': true } } }, []],
    ['with logins', { host: '0.0.0.0', past: [], login: KEYS }, []],
  ]),
)

t.test('an upgrade asks for the domain unless users have none', t => {
  const choices = (domain: string) => [`trusted-domain: ${domain}`, 'trusted-domain: none']
  const [ada, guest] = [{ principal: 'ada@example.com' }, { principal: 'ada@other.example' }]
  return check(t, [
    ['one user', { login: { 'one-user': { 'run-as-user': 'ada@example.com' } }, past: [ada] }, []],
    ['keys without a domain', { login: KEYS, past: [] }, []],
    ['keys with a domain', { login: withKeys('ci', 'ada@Example.com'), past: [] }, choices('example.com')],
    ['a new host with such keys', { login: withKeys('ada@example.com') }, []],
    ['a proxy that names no domain', { login: PROXY, past: [{ principal: 'ada' }] }, []],
    ['a proxy that names one', { login: PROXY, past: [ada, {}] }, choices('example.com')],
    ['a proxy that names two', { login: PROXY, past: [ada, guest] }, choices('YOUR-DOMAIN')],
    ['a proxy, and no log', { login: PROXY, past: [] }, choices('YOUR-DOMAIN')],
    ['a host without routers', { login: PROXY, past: [], roles: 'control' }, []],
    ['a new host behind a proxy', { login: PROXY }, []],
    ['a provider of addresses, even on a new host', { login: PROVIDER }, choices('YOUR-DOMAIN')],
    ['a provider of plain names', { login: { ...PROVIDER, jwt: { ...PROVIDER.jwt, 'subject-regex': '[a-z]+' } } }, []],
    ['the answer', { login: { ...PROVIDER, 'trusted-domain': 'example.com' }, past: [ada] }, []],
  ])
})

t.test('an upgrade asks about guests unless the log shows that there are none', t => {
  const admit = (domains: string) => `subject-regex: ([a-zA-Z0-9._+'-]+)@(${domains})`
  const choices = (guests: string, own = 'example[.]com') => [admit(own), admit(`${own}|${guests}`)]
  const login = { ...PROVIDER, 'trusted-domain': 'example.com' }
  const [ada, guest] = [{ principal: 'ada@Example.com' }, { principal: 'bob@other.example' }]
  return check(t, [
    ['a guest', { login, past: [ada, guest] }, choices('other[.]example', 'example[.]com|Example[.]com')],
    ['no log', { login, past: [] }, choices('THEIR-DOMAIN')],
    ['no guest', { login, past: [ada] }, []],
    ['a guest with a key', { login: { ...login, ...withKeys(guest.principal) }, past: [ada, guest] }, []],
    ['a new host', { login }, []],
    ['no trusted domain', { login: { ...login, 'trusted-domain': 'none' }, past: [guest] }, []],
    ['the answer', { login: { ...login, jwt: { ...login.jwt, 'subject-regex': '.+@.+' } }, past: [guest] }, []],
  ])
})

t.test('the users of key files count too', async t => {
  const directory = t.testdir({ 'keys.yaml': JSON.stringify(keysOf('ada@example.com')) })
  const login = { kind: 'api-keys', 'api-keys': { 'key-files': [join(directory, 'keys.yaml')] } }
  t.equal((await start(directory, { login, past: [] }))[0], 'trusted-domain: example.com')
})

t.test('only the trusted domain leaves a name', async t => {
  const nameOf = (login: object, principal: string) => toEntitlements(settingsOf({ login })).nameOf(principal)
  t.equal(nameOf(PROXY, 'ada@example.com'), 'ada@example.com')
  t.equal(nameOf({ ...PROXY, 'trusted-domain': 'example.com' }, 'ada@example.com'), 'ada')
  t.equal(nameOf({ ...PROXY, 'trusted-domain': 'none' }, 'ada@none'), 'ada@none')
  const login = { 'one-user': { 'run-as-user': 'ada@example.com' } }
  t.equal(nameOf(login, 'ada@example.com'), 'ada', 'the one user keeps her tokens')
  t.equal(toServicesConfig(settingsOf({ login })).oneUser, 'ada', 'and the leader knows her by the same name')
})

t.test('an upgrade asks about metrics only if a scraper would lose them', t => {
  const scrape = { path: '/metrics', status: 200 }
  return check(t, [
    ['a scraper without a login', { login: KEYS, past: [scrape] }, ['public-metrics: false', 'public-metrics: true']],
    ['no scraper', { login: KEYS, past: [{ path: '/status', status: 200 }] }, []],
    ['a refused one', { login: KEYS, past: [{ ...scrape, status: 401 }] }, []],
    ['the answer', { login: { ...KEYS, 'public-metrics': false }, past: [scrape] }, []],
    ['one user', { past: [scrape] }, []],
  ])
})

t.test('a host in use is asked before logins restrict its containers', t => {
  const separation = ['separate-owners: true', 'separate-owners: false']
  const both = ['allow-commands: false', 'allow-commands: true', ...separation]
  const commands = { ...ENGINE, 'allow-commands': true }
  return check(t, [
    ['both at once', { login: KEYS, containers: ENGINE, past: [] }, both],
    ['one is answered', { login: KEYS, containers: commands, past: [] }, separation],
    ['both are', { login: KEYS, containers: { ...commands, 'separate-owners': false }, past: [] }, []],
    ['one user', { containers: ENGINE, past: [] }, []],
  ])
})

t.test('a host that began with the defaults keeps them, and is asked when a change brings further ones', async t => {
  const directory = t.testdir()
  t.strictSame(await start(directory, { login: PROXY }), [])
  const past = [{ principal: 'ada@example.com' }]
  t.strictSame(await start(directory, { login: PROXY, past }), [])
  t.equal((await start(directory, { login: PROXY, past, containers: ENGINE }))[0], 'allow-commands: false')
})

t.test('logins turn the safe defaults on, and a key overrides them', async t => {
  const valuesOf = (host: Host) => [hasPublicMetrics, allowsCommands, separatesOwners].map(of => of(settingsOf(host)))
  t.strictSame(valuesOf({ containers: ENGINE }), [true, true, false])
  t.strictSame(valuesOf({ login: KEYS, containers: ENGINE }), [false, false, true])
  t.equal(allowsCommands(settingsOf({ login: KEYS })), true, 'commands run on a host without containers')
  const containers = { ...ENGINE, 'allow-commands': true, 'separate-owners': false }
  t.strictSame(valuesOf({ login: { ...KEYS, 'public-metrics': true }, containers }), [true, true, false])
})

t.test("with logins, services share Waiter's account only if the operator says so", async t => {
  const plain = { login: KEYS, isPlainUser: true }
  await check(t, [
    ['no logins', { isPlainUser: true }, []],
    ['root', { login: KEYS }, []],
    ['a plain user', plain, ['share-account: true']],
    ['the operator has agreed', { ...plain, sharesAccount: true }, []],
    ['only routers', { ...plain, roles: 'router' }, []],
    ['only images', { ...plain, containers: ENGINE }, []],
    ['images and commands', { ...plain, containers: { ...ENGINE, 'allow-commands': true } }, ['share-account: true']],
  ])
})
