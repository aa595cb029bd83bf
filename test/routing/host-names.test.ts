import { createHash, randomBytes } from 'node:crypto'
import { eventually, startWaiter, type TestResponse } from '@waiter/testkit'
import t from 'tap'
import { helloService } from '../support/services.ts'

const keys = new Map(['alice', 'bob', 'root'].map(user => [user, randomBytes(24).toString('base64url')]))
const as = (user: string): Record<string, string> => ({ authorization: `Bearer ${keys.get(user)}` })
const waiter = await startWaiter({
  args: ['--nodes', '2'],
  config: {
    hostname: ['waiter.example.com', 'localhost', '127.0.0.1'],
    'authenticator-config': {
      kind: 'api-keys',
      'api-keys': {
        keys: [...keys].map(([user, key]) => ({ user, sha256: createHash('sha256').update(key).digest('hex') })),
      },
    },
    'entitlement-config': { simple: { administrators: ['root'] } },
  },
})
t.teardown(() => waiter.stop())

/** A backend that answers with its token's name and the target of the request. */
const echo = (token: string): string =>
  `'${process.execPath}' -e 'require("http").createServer((q, r) => r.end("${token} " + q.url)).listen(process.env.PORT0)'`

function write(user: string, token: string, changes: object, port = waiter.ports[0]): Promise<TestResponse> {
  const body = JSON.stringify(helloService(token, { cmd: echo(token), 'permitted-user': '*', ...changes }))
  return waiter.request({ port, method: 'POST', path: `/token?token=${token}`, headers: as(user), body })
}

const ask = (host: string, path = '/', port = waiter.ports[0]): Promise<TestResponse> =>
  waiter.request({ port, path, headers: { host, ...as('alice') } })
const ALICE = { 'run-as-user': 'alice' }
const NAMES = ['example.com', 'www.example.com']

t.test('names and path prefixes reach their tokens on every router, and change no service id', async t => {
  await write('alice', 'site', ALICE)
  const id = (await ask('site', '/service-id')).text
  t.equal((await write('alice', 'api', { ...ALICE, hosts: ['example.com/api'] })).status, 200)
  t.equal((await write('alice', 'site', { ...ALICE, hosts: NAMES })).status, 200)
  for (const port of waiter.ports.toReversed()) {
    t.equal((await ask('WWW.example.com.:8080', '/api', port)).text, 'site /api')
    t.equal((await ask('example.com', '/api/users?page=2', port)).text, 'api /api/users?page=2')
    t.equal((await ask('example.com', '/apix', port)).text, 'site /apix')
  }
  t.equal((await ask('example.com', '/service-id')).text, id)
  const explained = await ask('waiter.example.com', '/explain?name=api')
  t.equal(JSON.parse(explained.text).status.url, 'http://example.com/api', 'the status shows the first entry')
  t.equal((await waiter.request({ headers: { host: 'example.com' } })).status, 401, 'the token’s access rules apply')
})

t.test('another owner gets neither a name nor a path of it', async t => {
  t.match(await write('bob', 'theft', { hosts: ['example.com/login'] }, waiter.ports[1]), { status: 403 })
  t.match(await write('bob', 'www.example.com', {}), { status: 403, text: /is taken/ })
  const users = ['alice', 'bob', 'alice', 'bob']
  const race = users.map((user, at) => write(user, `race${at}`, { hosts: ['race.com'] }, waiter.ports[at % 2]))
  t.equal((await Promise.all(race)).filter(({ status }) => status === 200).length, 1)
})

t.test('many tokens can list names of one domain at the same time', async t => {
  const burst = Array.from({ length: 24 }, (_, at) =>
    write('bob', `burst${at}`, { hosts: [`n${at}.burst.com`] }, waiter.ports[at % 2]),
  )
  t.strictSame([...new Set((await Promise.all(burst)).map(({ status }) => status))], [200])
})

t.test('an administrator grants a wildcard, which outlasts new versions and rollbacks', async t => {
  const wanted = { ...ALICE, hosts: [...NAMES, '*.preview.example.com'] }
  t.match(await write('alice', 'site', wanted), { status: 403, text: /Only an administrator/ })
  const granted = await write('root', 'site', wanted)
  t.equal(granted.status, 200, granted.text)
  t.equal((await write('alice', 'site', { ...wanted, version: 'next' })).status, 200)
  const rollback = await waiter.request({ method: 'POST', path: '/token-rollback?token=site', headers: as('alice') })
  t.equal(rollback.status, 200, rollback.text)
  t.equal((await ask('pr-7.preview.example.com')).text, 'site /')
  t.equal((await ask('a.b.preview.example.com')).status, 400)
})

t.test('the consent page of a path prefix is about its own token', async t => {
  await write('alice', 'tool', { 'run-as-user': undefined, hosts: ['example.com/tool'] })
  t.match((await ask('example.com', '/tool/x')).headers, { location: '/waiter-consent/tool/x' })
  const [, id] = /data-service-id="([^"]+)"/.exec((await ask('example.com', '/waiter-consent/tool/x')).text) ?? []
  const headers = { host: 'example.com', ...as('alice') }
  const consent = await waiter.request({
    method: 'POST',
    path: '/waiter-consent?path=%2Ftool%2Fx',
    headers: {
      ...headers,
      origin: 'http://example.com',
      referer: 'http://example.com/waiter-consent/tool/x',
      'x-requested-with': 'XMLHttpRequest',
      'content-type': 'application/x-www-form-urlencoded',
    },
    body: `mode=token&service-id=${id}`,
  })
  t.equal(consent.status, 200, consent.text)
  const cookie = [consent.headers['set-cookie']].flat().map(one => String(one).split(';')[0])
  const served = await waiter.request({ path: '/tool/x', headers: { ...headers, cookie: cookie.join('; ') } })
  t.equal(served.text, 'tool /tool/x')
})

t.test('deleting a token frees its names', async t => {
  await waiter.request({ method: 'DELETE', path: '/token?token=site', headers: as('alice') })
  const isGone = async () => (await ask('www.example.com', '/', waiter.ports[1])).status === 400 || undefined
  await eventually(isGone, 'the other router to forget the name')
  t.equal((await write('bob', 'theft', { hosts: ['www.example.com'] })).status, 200)
  t.equal((await write('bob', 'theft', { hosts: ['example.com'] })).status, 403, 'alice still has paths of this one')
})
