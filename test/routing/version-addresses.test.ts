// Addresses of versions on two nodes with logins. packages/services/test/version-addresses.test.ts has the rules.
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, request, startWaiter } from '@waiter/testkit'
import t from 'tap'
import WebSocket from 'ws'
import { actAs, configureLogins, keyOf } from '../support/logins.ts'
import { manageToken, scriptOf } from '../support/tagged-token.ts'

t.setTimeout(240_000)
const waiter = await startWaiter({
  args: ['--nodes', '2'],
  config: configureLogins('admin', ['stranger', 'caller', 'editor', 'owner']),
})
t.teardown(() => waiter.stop())
const owner = actAs('owner', waiter)
const USERS = { owner: 'owner', editor: 'editor', 'run-as-user': 'owner', 'permitted-user': '*' }
const PUBLIC = { ...USERS, authentication: 'disabled' }
/** The tokens are written through the first router, and called through the second. */
const port = waiter.ports[1]!

const send = (user: string, headers: object, path = '/') =>
  request({ port, path, headers: { ...(user !== 'nobody' && { authorization: `Bearer ${keyOf(user)}` }), ...headers } })

/** Returns the version that has answered, or the status of the refusal. */
async function ask(user: string, headers: object, path = '/'): Promise<string> {
  const { status, text } = await send(user, headers, path)
  return status === 200 ? text.split(' ')[0]! : String(status)
}

const untilAnswer = (user: string, headers: object, expected: string) =>
  eventually(async () => (await ask(user, headers)) === expected || undefined, `the answer ${expected}`)

const listPinned = async (token: string): Promise<string[]> =>
  (await owner.api('/apps'))
    .map((service: { 'service-description': { env: Record<string, string> } }) => service['service-description'].env)
    .filter((env: Record<string, string>) => env['WAITER_CONFIG_TOKEN'] === token && env['WAITER_PINNED_VERSION'])
    .map((env: Record<string, string>) => env['NAME'])

t.test('each kind of caller, version and address', async t => {
  const shop = manageToken(owner, 'shop', { ...PUBLIC, hosts: ['shop.apps.test'], 'fallback-period-secs': 0 })
  await shop.write('tagged')
  await shop.tag('v1')
  await shop.tag('ended')
  await shop.untag('ended')
  await shop.write('untagged')
  await shop.write('latest')
  await shop.tag('try', { description: shop.describe('trial') })
  const [latest, untagged] = (await shop.history()).map((entry: { address: { id: string } }) => entry.address.id)
  await untilAnswer('owner', { host: 'shop---try' }, 'trial')

  const callers = ['nobody', 'stranger', 'caller', 'editor', 'owner', 'admin']
  const check = async (access: string, rows: Record<string, string>): Promise<void> => {
    for (const [selector, expected] of Object.entries(rows))
      for (const headers of [
        { host: `shop---${selector}.localhost:${port}` },
        { host: `shop---${selector}.apps.test` },
        { 'x-waiter-token': `shop---${selector}` },
        ...(selector === '0123456789' ? [] : [{ 'x-waiter-token': 'shop', 'x-waiter-version': selector }]),
      ]) {
        const answers = await Promise.all(callers.map(user => ask(user, headers)))
        t.equal(answers.join(' '), expected, `${access}: ${JSON.stringify(headers)}`)
      }
  }
  /** Asks the token itself for the script of each version, as an open page does. */
  const checkScripts = async (access: string, rows: Record<string, string>): Promise<void> => {
    for (const [name, expected] of Object.entries(rows)) {
      const headers = { host: 'shop', referer: 'http://shop/' }
      const answers = await Promise.all(callers.map(user => ask(user, headers, scriptOf(name))))
      t.equal(answers.join(' '), expected, `${access}: the script of ${name}`)
    }
  }
  await checkScripts('public', {
    tagged: 'tagged tagged tagged tagged tagged tagged',
    untagged: 'untagged untagged untagged untagged untagged untagged',
    trial: '404 404 404 404 404 404',
  })
  t.equal(
    await ask('nobody', { host: 'shop---v1' }, scriptOf('untagged')),
    '404',
    'an address has only its own scripts',
  )
  await check('public', {
    v1: 'tagged tagged tagged tagged tagged tagged',
    [untagged]: '401 403 403 untagged untagged untagged',
    [latest]: '401 403 403 latest latest latest',
    try: '401 403 403 trial trial trial',
    ended: '404 404 404 404 404 404',
    '0123456789': '404 404 404 404 404 404',
  })
  t.equal(await ask('nobody', { host: 'shop.apps.test', 'x-waiter-version': 'v1' }), 'tagged')
  t.equal(await ask('nobody', { host: 'shop.apps.test' }), 'latest')
  const fromPage = { host: 'shop.apps.test', origin: 'http://shop.apps.test', 'x-waiter-version': 'v1' }
  t.equal(await ask('nobody', fromPage), 'tagged')
  const cacheOf = async (host: string) => (await send('owner', { host })).headers['cache-control']
  t.strictSame([await cacheOf('shop---try'), await cacheOf('shop---v1')], ['private', undefined])
  for (const path of [
    '/tokens?parameters=version-tags',
    '/token?token=shop&include=metadata',
    '/token-tags?token=shop',
  ])
    t.notMatch((await send('stranger', {}, path)).text, 'createServer', `${path} shows no variable of a tagged version`)

  await shop.write('latest', { authentication: 'standard', 'permitted-user': 'caller' })
  await untilAnswer('nobody', { host: 'shop---v1' }, '401')
  await check('for one user', { v1: '401 403 tagged 403 403 403', [untagged]: '401 403 403 403 403 403' })
  await checkScripts('for one user', { untagged: '401 403 untagged 403 403 403', trial: '401 403 404 403 403 403' })

  await shop.write('latest', { maintenance: { message: 'Closed' } })
  await untilAnswer('nobody', { host: 'shop---v1' }, '503')
  await check('in maintenance', { v1: '503 503 503 503 503 503' })
  await checkScripts('in maintenance', { untagged: '503 503 503 503 503 503' })

  await shop.write('latest', { internal: true, hosts: [] })
  await untilAnswer('nobody', { host: 'shop---v1.localhost' }, 'tagged')
  t.equal(await ask('nobody', { host: 'shop---v1.localhost', 'x-forwarded-for': '192.0.2.1' }), '404', 'internal')
  const outside = { host: 'shop.localhost', 'x-forwarded-for': '192.0.2.1' }
  t.equal(await ask('nobody', outside, scriptOf('untagged')), '404', 'internal')
  t.equal(await ask('owner', { 'x-waiter-token': 'shop---v1' }), '404', 'internal')

  const single = { 'single-instance': true }
  const written = await shop.write('single', { ...single, 'automatic-keys': single })
  t.match(written.warnings.join('\n'), /the tag v1 no longer answers/)
  await untilAnswer('nobody', { host: 'shop---v1' }, '409')
  await check('a single instance', { v1: '409 409 409 409 409 409' })
  t.equal(await ask('nobody', { host: 'shop' }), 'single')
  await eventually(async () => (await listPinned('shop')).length === 0 || undefined, 'the other versions to end')
})

t.test('a service sees its address unless its owner says otherwise, and its redirects stay on the version', async t => {
  const site = manageToken(owner, 'site', PUBLIC)
  await site.write('one')
  const { tag } = await site.tag('v1')
  t.strictSame(tag.address.urls, [`http://site---v1.localhost:${waiter.port}/`])
  await site.write('two')
  const host = `site---v1.localhost:${port}`
  const page = await send('nobody', { host })
  t.strictSame([page.text, page.headers['x-robots-tag']], [`one ${host}`, 'noindex'])
  t.equal((await send('nobody', { host, origin: `http://${host}` })).text, `one ${host}`, 'a form')
  const ordinary = await send('nobody', { host: 'site.localhost' })
  for (const { headers } of [page, ordinary]) t.equal(headers.vary, 'origin, x-waiter-token, x-waiter-version')
  t.equal(ordinary.headers['x-robots-tag'], undefined)

  await site.write('two', { 'version-host': 'token' })
  await eventually(async () => !(await send('nobody', { host })).text.includes('---') || undefined, "the token's name")
  const { text, headers } = await send('nobody', { host }, '/away')
  t.strictSame([text, headers.location], [`one site.localhost:${port}`, `http://${host}/there`])

  await site.tag('v1', { version: 'two' })
  await untilAnswer('nobody', { host }, 'two')
  await site.call('DELETE', '/token?token=site')
  await eventually(async () => (await listPinned('site')).length === 0 || undefined, 'the version to end')
})

t.test(
  "a tag's callers and sessions stay on the running instance while the version's other service starts",
  async t => {
    const directory = mkdtempSync(join(tmpdir(), 'waiter-gate-'))
    t.teardown(() => rmSync(directory, { recursive: true }))
    chmodSync(directory, 0o777)
    const gate = join(directory, 'open')
    const setGate = (isOpen: boolean): void => (isOpen ? writeFileSync(gate, '') : rmSync(gate))
    const server = `require('http').createServer((_, response) => response.end(process.env.WAITER_PINNED_VERSION ? 'pinned' : 'ordinary')).listen(process.env.PORT)`
    const cmd = `until [ -e ${gate} ]; do sleep 0.1; done; exec ${process.execPath} -e "${server}"`
    const mail = manageToken(owner, 'mail', { ...PUBLIC, cmd, affinity: 'cookie' })
    const host = 'mail---v1'
    /** Returns a function that asks within a new session. */
    const begin = async () => {
      const cookie = (await send('nobody', { host })).headers['set-cookie']![0]!.split(';')[0]!
      return () => ask('nobody', { host, cookie })
    }
    setGate(true)
    await mail.write('one')
    await mail.tag('v1')
    await untilAnswer('nobody', { host }, 'ordinary')
    const early = await begin()

    setGate(false)
    await mail.write('two')
    // This read brings the write to the second router.
    await send('owner', {}, '/token-tags?token=mail')
    t.equal(await ask('nobody', { host }), 'ordinary')
    setGate(true)
    await untilAnswer('nobody', { host }, 'pinned')
    t.equal(await early(), 'ordinary')

    const late = await begin()
    await mail.write('one')
    await untilAnswer('nobody', { host }, 'ordinary')
    t.equal(await late(), 'pinned')
  },
)

t.test('existing names stay, and no new one takes the callers of a version', async t => {
  const blog = manageToken(owner, 'blog', { ...PUBLIC, hosts: ['blog.wild.test'] })
  const admin = actAs('admin', waiter)
  await blog.write('one')
  await manageToken(owner, 'blog---early', PUBLIC).write('early')
  await t.rejects(blog.tag('early'), /409.*belongs to the token blog---early/s)
  t.equal(await ask('nobody', { host: 'blog---early.localhost' }), 'early')

  await blog.tag('v1')
  const [{ address }] = await blog.history()
  const stranger = actAs('stranger', waiter)
  for (const name of ['blog---v1', 'Blog---V1.localhost', 'blog---v1.wild.test', address.token])
    await t.rejects(manageToken(stranger, name).write('x'), /403.*address of a version of blog/s, name)
  await t.rejects(manageToken(stranger, 'thief').write('x', { hosts: ['blog---v1.wild.test'] }), /403/)
  await t.rejects(manageToken(stranger, 'blog').tag('mine'), /403/)

  await manageToken(owner, 'rest', PUBLIC).write('wildcard')
  await manageToken(admin, 'rest', PUBLIC).write('wildcard', { hosts: ['*.wild.test'] })
  await untilAnswer('nobody', { host: 'any.wild.test' }, 'wildcard')
  t.equal(await ask('nobody', { host: 'blog---v1.wild.test' }), 'one')
  t.equal(await ask('nobody', { host: 'blog---gone.wild.test' }), '404')

  await blog.call('DELETE', '/token?token=blog')
  for (const name of ['blog---v1', 'Blog---V1.localhost'])
    await t.rejects(manageToken(stranger, name).write('x'), /403.*address of a version of blog/s, `deleted: ${name}`)
  const thief = manageToken(admin, 'rest', PUBLIC).write('wildcard', { hosts: ['blog---v1.wild.test'] })
  await t.rejects(thief, /403.*address of a version of blog/s)
})

t.test('a tag that is closed or removed ends its streams and status addresses on another router', async t => {
  const chat = manageToken(owner, 'chat', { ...USERS, 'concurrency-level': 20 })
  await chat.write('one')
  await chat.tag('v1')
  await chat.write('two')
  const host = 'chat---v1'
  await untilAnswer('caller', { host }, 'one')
  const headersOf = (user: string) => ({ host, authorization: `Bearer ${keyOf(user)}` })
  const connect = async (user: string): Promise<WebSocket> => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`, { headers: headersOf(user) })
    t.teardown(() => socket.terminate())
    await once(socket, 'open')
    return socket
  }
  const [ofCaller, ofOwner] = [await connect('caller'), await connect('owner')]
  const streaming = get({ host: '127.0.0.1', port, path: '/stream', headers: headersOf('caller') })
  const [stream] = await once(streaming, 'response')
  // The router resets the connection.
  streaming.on('error', () => undefined)
  const job = (await send('caller', { host }, '/job')).headers.location!
  t.equal((await send('caller', {}, job)).status, 200)

  const ends = Promise.all([once(ofCaller, 'close'), once(stream.resume(), 'error')])
  await chat.tag('v1', { open: false })
  t.match(await ends, [[1001], [{ message: 'aborted' }]])
  t.strictSame([(await send('caller', {}, job)).status, (await send('owner', {}, job)).status], [403, 200])
  t.equal(ofOwner.readyState, WebSocket.OPEN, 'the owner may still call the version')
  const [[code]] = await Promise.all([once(ofOwner, 'close'), chat.untag('v1')])
  t.equal(code, 1001)
})

t.test('a trial that could not be promoted is refused', async t => {
  const site = manageToken(owner, 'large', PUBLIC)
  await site.write('one')
  const env = Object.fromEntries(['A', 'B', 'C'].map(name => [name, 'x'.repeat(30_000)]))
  await t.rejects(site.tag('next', { description: site.describe('two', { env }) }), /400.*too large for a token/s)
  const schedule = [{ cron: '61 * * * *', path: '/' }]
  await t.rejects(site.tag('next', { description: site.describe('two', { schedule }) }), /400.*cron/s)
})

t.test('only a trial whose owner asks for it runs its release step, and a promotion does not repeat that', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'waiter-steps-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  chmodSync(directory, 0o777)
  const log = join(directory, 'steps.log')
  const ledger = manageToken(owner, 'ledger', { ...PUBLIC, 'release-cmd': `echo $NAME >> ${log}` })
  const listSteps = (): string => readFileSync(log, 'utf8').trim().split('\n').join(' ')
  await ledger.write('one')
  await untilAnswer('nobody', { host: 'ledger' }, 'one')
  await ledger.tag('v1')
  await t.rejects(ledger.write('two'), /409.*--migrate-under-tags v1/s)
  const copes = { 'migrate-under-tags': ['v1', 'quiet'] }
  await ledger.write('two', copes)
  await untilAnswer('nobody', { host: 'ledger' }, 'two')
  await ledger.tag('quiet', { description: ledger.describe('three') })
  t.equal(await ask('owner', { host: 'ledger---quiet' }), 'three')
  t.equal(await ask('nobody', { host: 'ledger---v1' }), 'one')
  t.equal(listSteps(), 'one two')

  const migrating = (more = {}) =>
    ledger.tag('next', { description: ledger.describe('four', more), 'release-step': true })
  await t.rejects(migrating(), /409.*under the tags quiet, v1/s)
  await migrating(copes)
  t.equal(await ask('owner', { host: 'ledger---next' }), 'four')
  t.equal(await ask('nobody', { host: 'ledger' }), 'two')
  await ledger.call('POST', '/token?token=ledger', await ledger.call('GET', '/token-promotion?token=ledger&tag=next'))
  await untilAnswer('nobody', { host: 'ledger' }, 'four')
  t.equal(listSteps(), 'one two four')
  const [, { address }] = await ledger.history()
  t.match((await send('owner', { 'x-waiter-token': address.token })).text, /may have migrated/)
})
