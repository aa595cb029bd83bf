/** The `affinity` that `waiter deploy` guesses, behind three routers. */
import { connect, type IncomingHttpHeaders } from 'node:http2'
import { text } from 'node:stream/consumers'
import { eventually, isRunning, request, startWaiter, waitForEvent } from '@waiter/testkit'
import t from 'tap'
import { untilAllKnown } from '../support/control-nodes.ts'
import { runCommand } from '../support/deployed-app.ts'
import { postToken } from '../support/services.ts'
import { arrive, deployLoginApp, type Page, routersOf, Visitor } from './login-app.ts'

/** A token's history has this many writes, besides the current one. */
const HISTORY = 5
/** A superseded version may keep an instance for a minute after its last request. */
const PATIENTLY = { timeoutMs: 180_000 }

t.setTimeout(600_000)
const waiter = await startWaiter({ hasDefaultNodes: true })
t.teardown(() => waiter.stop())
await untilAllKnown(waiter)
const client = { url: waiter.url }
const routers = routersOf(waiter)

const askDirectly = async ({ address }: Page, path: string): Promise<Page> =>
  JSON.parse((await request({ ...address, path })).text)

const untilStopped = (pid: number) => eventually(() => !isRunning(pid) || undefined, `${pid} to stop`, PATIENTLY)

async function isBoundByFirstPage(token: string): Promise<boolean> {
  const visitor = new Visitor(routers, token)
  await visitor.open()
  return visitor.isBound
}

t.test('visitors without a login cause a scale-out, although they have all begun on one instance', async t => {
  await deployLoginApp(client, { token: 'shop', version: '1', settings: { 'concurrency-level': 2 } })
  t.has(await waiter.api('/token?token=shop'), { affinity: 'cookie', metadata: { 'guessed-affinity': 'cookie' } })
  const visitor = new Visitor(routers, 'shop')
  visitor.keep(['consent=yes', '_ga=1'])
  const first = await visitor.open()
  const held = [visitor.open('/hold'), visitor.open('/hold')]
  await eventually(async () => (await askDirectly(first, '/')).holds === 2 || undefined, 'the instance to be full')
  const second = await visitor.open()
  t.strictSame([second.pid === first.pid, visitor.isBound], [false, false])
  await askDirectly(first, '/release')
  await Promise.all(held)
})

for (const [protocol, module] of [
  ['http', 'http'],
  ['h2c', 'http2'],
] as const)
  t.test(`a login binds its client through every router, if the application speaks ${protocol}`, async t => {
    const token = `logins-${protocol}`
    const settings = { 'min-instances': 2, 'backend-proto': protocol, env: { MODULE: module } }
    await deployLoginApp(client, { token, version: '1', settings })
    const ann = await arrive(routers, token, '/login', () => true)
    const ben = await arrive(routers, token, '/login', ({ pid }) => pid !== ann.pid)
    for (const { visitor, pid } of [ann, ben]) t.strictSame(await visitor.listPids(), [pid])
    t.strictSame([ann.visitor.cookies.size, await isBoundByFirstPage(token)], [3, false])

    const connection = connect(waiter.url)
    t.teardown(() => connection.close())
    const stream = connection.request({ ':path': '/login', 'x-waiter-token': token })
    const headers = await waitForEvent<IncomingHttpHeaders>(stream, 'response')
    const visitor = new Visitor(routers, token)
    visitor.keep(headers['set-cookie']!)
    const { pid } = JSON.parse(await text(stream))
    t.strictSame([await visitor.listPids(), headers['cache-control']], [[pid], 'private'], 'a login over HTTP/2')
  })

t.test('an old version stays only for a login, and only while that can reach it', { timeout: 400_000 }, async t => {
  const token = 'updated'
  const deploy = async (version: string, path: string) => {
    await deployLoginApp(client, { token, version })
    return arrive(routers, token, path, page => page.version === version)
  }
  const login = await deploy('1', '/login')
  const visit = await deploy('2', '/')
  await deploy('3', '/')
  await deploy('4', '/')
  await untilStopped(visit.pid)
  t.strictSame(await login.visitor.listPids(), [login.pid], 'the login has outlasted the instance of a later version')
  t.equal((await visit.visitor.open()).version, '4', 'a client without a login gets the newest version')

  const stored = await waiter.api(`/token?token=${token}`)
  for (let write = 1; write <= HISTORY; write++)
    await postToken(waiter, token, { ...stored, 'stale-timeout-mins': 20 + write })
  await untilStopped(login.pid)
  t.equal((await login.visitor.open()).version, '4', 'the session begins anew once its version has left the history')
})

t.test('every client is bound if the owner or the framework asks for it', async t => {
  await deployLoginApp(client, { token: 'own', version: '1', settings: { affinity: 'cookie' } })
  t.ok(await isBoundByFirstPage('own'), 'the folder has the key')
  await deployLoginApp(client, {
    token: 'chat',
    version: '1',
    dependency: 'socket.io',
    settings: { 'max-instances': 5 },
  })
  t.ok(await isBoundByFirstPage('chat'), 'a session of Socket.IO begins without a cookie')
  await runCommand(client, ['update', 'shop', '--affinity', 'cookie', '--wait'])
  await t.resolves(
    eventually(async () => (await isBoundByFirstPage('shop')) || undefined, 'a cookie with the first page'),
    'the owner has confirmed the guess',
  )
})
