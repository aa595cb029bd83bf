import { createHash } from 'node:crypto'
import { mkdtempSync, promises, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { createAuthentication } from '@waiter/auth'
import { type Logger, silentLogger } from '@waiter/base'
import { renderHeader } from '@waiter/proxy'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { FakeExchange, headOf } from '../../router/test/support/fake-exchange.ts'
import { openAccessFiles } from '../src/config/access-files.ts'
import { toEntitlements } from '../src/config/administrators.ts'
import { apiKeyList } from '../src/config/api-keys-schema.ts'
import { openKeyFiles } from '../src/config/key-files.ts'
import { loadSettings } from '../src/config/load-settings.ts'
import { toAuthentication } from '../src/config/services-config.ts'
import { WatchedFile } from '../src/config/watched-file.ts'

const CHECK_MS = 5
const KEYS = 'WAITER_AUTHENTICATOR_CONFIG__API_KEYS__'

const digestOf = (user: string): string => createHash('sha256').update(`key of ${user}`).digest('hex')
const keysOf = (...users: string[]): string => JSON.stringify(users.map(user => ({ user, sha256: digestOf(user) })))
const until = (condition: () => boolean, what: string) =>
  eventually(async () => condition() || undefined, what, { everyMs: CHECK_MS })

/** Changes a file as the kubelet does: the name is a link into a directory, and the link to that directory is replaced. */
function mount(directory: string, name: string, text: string): string {
  const version = mkdtempSync(join(directory, 'version-'))
  writeFileSync(join(version, name), text)
  symlinkSync(basename(version), join(directory, 'next'))
  renameSync(join(directory, 'next'), join(directory, `${name}.data`))
  const path = join(directory, name)
  try {
    symlinkSync(`${name}.data/${name}`, path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
  return path
}

function recordProblems(): { log: Logger; problems: string[] } {
  const problems: string[] = []
  const warn = (fields: object) => void problems.push((fields as { problem: string }).problem)
  return { log: { ...silentLogger, warn }, problems }
}

t.test('a changed file of API keys lets new users in, and ends the logins of removed ones', async t => {
  const directory = t.testdir()
  const environment = {
    WAITER_AUTHENTICATOR_CONFIG__KIND: 'api-keys',
    [`${KEYS}KEYS_FILE`]: mount(directory, 'own', keysOf('admin')),
    [`${KEYS}KEY_FILES`]: JSON.stringify([mount(directory, 'users', keysOf('alice'))]),
  }
  const settings = loadSettings(undefined, environment)
  const { log, problems } = recordProblems()
  const keySource = (await openKeyFiles(settings, environment, log, CHECK_MS))!
  const authentication = createAuthentication(
    { ...toAuthentication(settings, ['a secret']), keySource },
    {
      renderHeader,
      entitlements: toEntitlements(settings),
      clientFacts: { isHttps: () => false, httpsPort: () => undefined },
      isWaiterHost: () => true,
      isServedHost: () => true,
      log,
    },
  )
  const exchangeOf = (headers: Record<string, string>) => new FakeExchange({ head: headOf({ headers }) }).exchange
  const authenticate = async (headers: Record<string, string>) =>
    await authentication.authenticate(exchangeOf(headers), undefined, undefined)
  const logIn = (user: string) => authenticate({ authorization: `Basic ${btoa(`${user}:key of ${user}`)}` })
  const admitted = async (): Promise<string[]> => {
    const outcomes = await Promise.all(['admin', 'root', 'alice', 'bob'].map(logIn))
    return outcomes.flatMap(outcome => (outcome.kind === 'known' ? [outcome.identity.principal] : []))
  }
  const has = (user: string) => () => keySource.current.some(({ principal }) => principal === user)

  t.strictSame(await admitted(), ['admin', 'alice'])
  const alice = await logIn('alice')
  const [issued] = alice.kind === 'known' ? authentication.cookiesFor(alice, exchangeOf({}), false) : []
  const cookie = issued?.[1].split(';')[0] ?? ''
  t.equal((await authenticate({ cookie })).kind, 'known')

  mount(directory, 'users', keysOf('bob'))
  mount(directory, 'own', keysOf('root'))
  await Promise.all([until(has('bob'), 'bob'), until(has('root'), 'root')])
  t.strictSame(await admitted(), ['root', 'bob'])
  t.equal((await authenticate({ cookie })).kind, 'refused', 'the cookie ends with its key')

  mount(directory, 'users', `- { user: alice, sha256: ${digestOf('alice')}`)
  await until(() => problems.length > 0, 'the report')
  t.strictSame(await admitted(), ['root', 'bob'], 'an unusable file changes nothing')
  t.match(problems[0], /^authenticator-config\.api-keys\.key-files: .*users: .* at line 1/)
  t.notMatch(problems[0], digestOf('alice').slice(-16))
  t.equal(keySource.warnings().length, 1)

  mount(directory, 'users', keysOf('alice'))
  await until(has('alice'), 'the repair')
  t.strictSame([await admitted(), keySource.warnings()], [['root', 'alice'], []])
})

t.test('the keys of a file that only the launcher could read stay in force', async t => {
  const path = join(t.testdir({ keys: keysOf('admin') }), 'keys')
  const environment = { WAITER_AUTHENTICATOR_CONFIG__KIND: 'api-keys', [`${KEYS}KEYS_FILE`]: path }
  const settings = loadSettings(undefined, environment)
  rmSync(path)
  t.equal(await openKeyFiles(settings, environment, silentLogger), undefined)
})

t.test('a read that fails for a passing reason is repeated without a further change', async t => {
  const path = mount(t.testdir(), 'users', keysOf('alice'))
  let failures = 0
  const { readFile } = promises
  const failing = async (file: string) => {
    if (failures-- > 0) throw Object.assign(new Error('EMFILE: too many open files'), { syscall: 'open' })
    return await readFile(file)
  }
  const use = (replacement: unknown): void => {
    Object.assign(promises, { readFile: replacement })
    syncBuiltinESMExports()
  }
  use(failing)
  t.teardown(() => use(readFile))
  const { log, problems } = recordProblems()
  const file = await WatchedFile.open({ path, key: 'key-files', schema: apiKeyList, checkIntervalMs: CHECK_MS, log })
  failures = 3
  mount(dirname(path), 'users', keysOf())
  await until(() => file.current.length === 0, 'the removal of the key')
  t.equal(problems.length, 1)
})

const settingsWithAccessFile = (directory: string, path: string) => {
  const config = { 'scheduler-config': { kind: 'kubernetes', kubernetes: { 'access-file': path } } }
  return loadSettings(mount(directory, 'waiter.yaml', JSON.stringify(config)))
}

t.test('the access file is read again, and keeps its last good content', async t => {
  const directory = t.testdir()
  const settings = settingsWithAccessFile(directory, mount(directory, 'access', 'object-namespaces: [team]'))
  const { log, problems } = recordProblems()
  const source = (await openAccessFiles(settings, log, CHECK_MS)).get('kubernetes')!
  const first = { access: [], objectNamespaces: ['team'] }
  t.strictSame(source.current, first)
  const heard = { formerLeader: 0, leader: 0 }
  const former = new AbortController()
  source.onChange(() => heard.formerLeader++, former.signal)
  source.onChange(() => heard.leader++, new AbortController().signal)
  former.abort()

  for (const [index, text] of ['', 'acess: []', 'access: [{ secrets: [db] }]'].entries()) {
    mount(directory, 'access', text)
    await until(() => problems.length > index, 'the report')
    t.strictSame(source.current, first, problems[index])
  }
  t.match(problems[2], /^Platform kubernetes: access-file: .*access: access\.0\.users: /)

  mount(directory, 'access', 'access: [{ users: [alice], secrets: [db] }]')
  await until(() => heard.leader > 0, 'the change')
  t.strictSame(source.current, { access: [{ users: ['alice'], secrets: ['db'] }], objectNamespaces: [] })
  t.strictSame(heard, { formerLeader: 0, leader: 1 })
})

t.test('a file that is unusable at the start fails the start', async t => {
  const directory = t.testdir()
  for (const [path, message] of [
    [join(directory, 'missing'), /missing: ENOENT/],
    [directory, /not a regular file/],
    [mount(directory, 'large', '#'.repeat(2 ** 20 + 1)), /larger than 1048576 bytes/],
  ] as const)
    await t.rejects(openAccessFiles(settingsWithAccessFile(directory, path), silentLogger), {
      code: 'WTR_CONFIG',
      message,
    })
})

t.test('the variable for a file with `access` means what it did before the key `access-file` existed', async t => {
  const path = join(t.testdir({ rules: '- users: [alice]' }), 'rules')
  const settings = loadSettings(undefined, { WAITER_SCHEDULER_CONFIG__KUBERNETES__ACCESS_FILE: path })
  const { access, 'access-file': file } = settings['scheduler-config'].kubernetes
  t.strictSame([access, file], [[{ users: ['alice'] }], undefined])
})
