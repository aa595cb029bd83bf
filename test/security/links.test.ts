import { spawnSync } from 'node:child_process'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { eventually, listProcesses, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { runCommand } from '../support/deployed-app.ts'
import { linkService } from '../support/link-app.ts'
import { actAs, configureLogins } from '../support/logins.ts'
import { type Description, postToken } from '../support/services.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'

t.setTimeout(TEST_MS_MAX)
const waiter = await startWaiter({ config: configureLogins('admin', ['alice', 'bob', 'eve']) })
t.teardown(() => waiter.stop())

const write = (user: string, token: string, changes: Description = {}) =>
  postToken(actAs(user, waiter), token, linkService(token, { 'run-as-user': user, 'min-instances': 1, ...changes }))
const api = (user: string, method: string, path: string, body?: object) =>
  actAs(user, waiter).request({
    method,
    path,
    headers: { 'content-type': 'application/json' },
    ...(body && { body: JSON.stringify(body) }),
  })
const get = async (user: string, token: string, path: string): Promise<string> =>
  (await actAs(user, waiter).request({ path, headers: { host: token } })).text
const cli = (user: string, ...words: string[]) => runCommand({ url: waiter.url, user }, words)

/** Alice's services. `shared` admits every login, `public` everybody, `inside` everybody inside, and the others only her. */
const TARGETS = [
  'private',
  'internal',
  'shared',
  'public',
  'private---open',
  'public---open',
  'public---closed',
  'inside',
]
const LINKS = Object.fromEntries(TARGETS.map((target, at) => [`L${at}`, target]))
await write('alice', 'private')
await write('alice', 'internal', { internal: true })
await write('alice', 'shared', { 'permitted-user': '*' })
const PUBLIC = { 'permitted-user': '*', authentication: 'disabled' }
await write('alice', 'public', { ...PUBLIC, version: 'old' })
await api('alice', 'PUT', '/token-tags?token=public&tag=closed', { open: false })
await write('alice', 'public', { ...PUBLIC, editor: 'bob' })
await write('alice', 'inside', { ...PUBLIC, internal: true })
for (const token of ['private', 'public']) await api('alice', 'PUT', `/token-tags?token=${token}&tag=open`, {})

async function listReached(call: (target: string, variable: string) => Promise<boolean>): Promise<string[]> {
  const isReached = await Promise.all(Object.entries(LINKS).map(([variable, target]) => call(target, variable)))
  return TARGETS.filter((_, at) => isReached[at])
}
/** The test connects from this machine, so it counts as inside unless it names a proxy's client. */
const reachedByClient = (user?: string, headers = {}) =>
  listReached(async host => {
    const { status } = await (user ? actAs(user, waiter) : waiter).request({ headers: { host, ...headers } })
    if (![200, 401, 403, 404].includes(status)) throw new Error(`${host} answered with ${status}`)
    return status === 200
  })
const reachedByService = (user: string, token: string) =>
  listReached(async (_, variable) => {
    const answer = await get(user, token, `/call/${variable}/`)
    if (!/^(?:200|403) /.test(answer)) throw new Error(`${token} answered: ${answer}`)
    return answer.startsWith('200')
  })

t.test('each kind of caller reaches only what it may', async t => {
  const OUTSIDERS = ['public', 'public---open']
  const ANYBODY = [...OUTSIDERS, 'inside']
  const LOGINS = ['shared', ...ANYBODY]
  await write('alice', 'front', { links: LINKS, editor: 'eve' })
  const { text: warned } = await write('bob', 'bobs', { links: LINKS })
  await write('admin', 'admins', { links: LINKS })
  t.strictSame(
    {
      'a client outside': await reachedByClient(undefined, { 'x-forwarded-for': '192.0.2.7' }),
      'an anonymous client': await reachedByClient(),
      'a second user': await reachedByClient('eve'),
      'the service of another user, who edits public': await reachedByService('bob', 'bobs'),
      "an administrator's service": await reachedByService('admin', 'admins'),
      "the owner's service": await reachedByService('alice', 'front'),
    },
    {
      'a client outside': OUTSIDERS,
      'an anonymous client': ANYBODY,
      'a second user': LOGINS,
      'the service of another user, who edits public': LOGINS,
      "an administrator's service": LOGINS,
      "the owner's service": TARGETS.filter(target => target !== 'public---closed'),
    },
  )
  t.match(warned, 'The link L0 to private is refused, because bob may not call private.')
  t.match(warned, 'The link L6 to public---closed is refused, because the tag closed of public is closed.')

  const edited = linkService('edited', { 'run-as-user': 'alice', editor: 'eve', links: LINKS })
  await write('alice', 'edited', { editor: 'eve' })
  const byEditor = [
    await api('eve', 'POST', '/token?token=edited', edited),
    await api('eve', 'PUT', '/token-tags?token=edited&tag=trial', { description: edited }),
  ]
  for (const { status, text } of byEditor) t.match(`${status} ${text}`, /^403 .*Not allowed to edit parameter links/s)
  const hasUrl = async (_: string, variable: string) => (await get('alice', 'edited', `/url/${variable}`)) !== ''
  t.strictSame(await listReached(hasUrl), [], 'an editor who adds a link')

  // The tag keeps the version with the links running.
  await api('alice', 'PUT', '/token-tags?token=front&tag=linked', {})
  await write('alice', 'front', { editor: 'eve' })
  t.strictSame(await reachedByService('alice', 'front---linked'), [], 'a service whose link was removed')
  // The version without links must not answer the next tests in its place.
  await write('alice', 'front', { links: LINKS, editor: 'eve', 'fallback-period-secs': 0 })
})

t.test('the callee learns the calling service, and no header changes who calls whom', async t => {
  const forged = 'x-waiter-caller=bobs&x-waiter-token=shared&x-waiter-auth-principal=admin&authorization=Bearer+visitor'
  const seen = { name: 'internal', url: '/token', caller: 'front', authorization: 'Bearer visitor' }
  t.equal(await get('alice', 'front', `/call/L1/token?${forged}`), `200 ${JSON.stringify(seen)}`)
  t.match(JSON.parse(await get('alice', 'front', '/socket/L0')), { name: 'private', caller: 'front' })
  t.match(JSON.parse(await get('alice', 'front', '/h2/L0')), { name: 'private', caller: 'front' })
  const direct = await waiter.request({ headers: { host: 'public', 'x-waiter-caller': 'front' } })
  t.equal(JSON.parse(direct.text).caller, undefined)
})

t.test('a greeting without the key is refused', async t => {
  const claim = Buffer.from(JSON.stringify({ caller: 'front', owner: 'alice', target: 'private' })).toString(
    'base64url',
  )
  const socket = connect(waiter.port, '127.0.0.1')
  socket.end(`\0waiter-link\n\0${claim} ${'0'.repeat(64)}\nGET / HTTP/1.1\r\nhost: private\r\n\r\n`)
  t.match(await text(socket), /^\0[\w-]{36}\nHTTP\/1.1 403 .*not signed/s)
})

t.test('another account cannot use a link', { skip: process.getuid?.() !== 0 && 'needs root' }, async t => {
  const url = await get('alice', 'front', '/url/L0')
  const { stdout } = spawnSync('/usr/bin/curl', ['-s', url], { uid: 65_533, gid: 65_533, encoding: 'utf8' })
  t.equal(stdout, 'This link belongs to another service.\n')
})

t.test('a release step and a task have the links', async t => {
  const call = 'curl -sf "$API/from"'
  await write('alice', 'stepping', { links: { API: 'internal' }, 'release-cmd': `${call} | grep stepping` })
  t.match(await get('alice', 'stepping', '/'), '"name":"stepping"')
  t.match(await cli('alice', 'run', 'stepping', '--', 'sh', '-c', call), '"url":"/from","caller":"stepping"')
})

t.test('only an administrator gives a token away with its links', async t => {
  const gift = { links: { API: 'shared' }, 'run-as-user': 'bob', 'permitted-user': '*', editor: 'bob' }
  await write('bob', 'gift', gift)
  const { status, text } = await api(
    'bob',
    'POST',
    '/token?token=gift',
    linkService('gift', { ...gift, owner: 'admin' }),
  )
  t.match(`${status} ${text}`, /^403 .*Cannot give gift to admin with links/s)

  await write('bob', 'gift', { ...gift, links: undefined, owner: 'admin' })
  await write('admin', 'gift', { ...gift, owner: 'admin', 'fallback-period-secs': 0 })
  t.match(await get('bob', 'gift', '/call/API/'), /^200/, 'the new owner can add them')
  t.equal((await write('admin', 'gift', { ...gift, owner: 'bob' })).status, 200)
})

t.test('deleting a linked token or tag stops, and a relay ends with its instance', async t => {
  await t.rejects(cli('alice', 'tag', 'remove', 'private', 'open'), /links of front name the tag open of private/)
  await t.rejects(
    cli('alice', 'delete', 'internal', '--in-use'),
    /links of front, stepping name internal.*--break-links/s,
  )
  await cli('alice', 'delete', 'internal', '--in-use', '--break-links')
  t.match(await get('alice', 'front', '/call/L1/'), /^403 .*no token is named internal/s)

  const controls = waiter.processes('control').map(({ pid }) => pid)
  const listRelays = () =>
    listProcesses().filter(({ parentPid, words }) => controls.includes(parentPid) && /host-relay/.test(words.join()))
  t.ok(listRelays().length > 0)
  for (const { pid } of waiter.instanceProcesses()) process.kill(pid, 'SIGKILL')
  const before = listRelays().map(({ pid }) => pid)
  await eventually(() => listRelays().every(({ pid }) => !before.includes(pid)) || undefined, 'the relays to end')
})
