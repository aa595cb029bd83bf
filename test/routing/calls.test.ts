import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { runCommand } from '../support/deployed-app.ts'
import { actAs, configureLogins } from '../support/logins.ts'
import { type Description, describeService, postToken } from '../support/services.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'

/**
 * Passes `/next/REST` on through its link, with all headers or those in `x-instead`. Other paths get the request's headers,
 * `/fail` gets 500, and `/jobs` gets 202. Of a callee's 202 it shows the `location`.
 */
const GATEWAY = `
const http = require("node:http")
http.createServer((request, response) => {
  const { url, method } = request
  const headers = request.headers["x-instead"] ? JSON.parse(request.headers["x-instead"]) : request.headers
  const path = url === "/loop" ? url : /^\\/next(\\/.*)/.exec(url)?.[1]
  if (url === "/jobs") return response.writeHead(202, { location: "/jobs/17" }).end()
  if (path === undefined) return response.writeHead(url === "/fail" ? 500 : 200).end(JSON.stringify(headers))
  const pass = answer => answer.statusCode === 202 ? response.end(answer.resume().headers.location) : answer.pipe(response.writeHead(answer.statusCode, answer.headers))
  request.pipe(http.request(process.env.NEXT + path, { method, headers }, pass).on("error", () => response.destroy()))
}).listen(process.env.PORT, process.env.HOST)
`

t.setTimeout(TEST_MS_MAX)
const waiter = await startWaiter({ config: configureLogins('admin', ['alice', 'bob']) })
t.teardown(() => waiter.stop())
const alice = actAs('alice', waiter)
const signal = join(t.testdir(), 'may-start')

function write(token: string, changes: Description, before = ''): Promise<unknown> {
  const common = {
    env: { SOURCE: GATEWAY },
    version: `${token}-1`,
    'run-as-user': 'alice',
    'concurrency-level': 20,
    'min-instances': 1,
  }
  return postToken(
    alice,
    token,
    describeService(`${before}exec ${process.execPath} -e "$SOURCE"`, { ...common, ...changes }),
  )
}
const cli = async (user: string, ...words: string[]): Promise<string> =>
  (await runCommand({ url: waiter.url, user }, words)).replaceAll(/\s+/g, ' ')
const visit = (path: string, headers = {}, method = 'GET') =>
  waiter.request({ method, path, headers: { host: 'shop', ...headers } })

await write('ledger', { internal: true }, `until [ -e ${signal} ]; do sleep 0.1; done; `)
await write('api', { internal: true, links: { NEXT: 'ledger' } })
await write('shop', { 'permitted-user': '*', authentication: 'disabled', links: { NEXT: 'api' } })

t.test('a link passes on what the front end got', async t => {
  const page = {
    origin: 'http://shop',
    'x-forwarded-for': '192.0.2.7',
    'x-cid': 'the-id',
    'x-waiter-total-timeout': '200000',
  }
  const { status, text } = await visit('/next/', page, 'POST')
  t.equal(status, 200)
  const seen = JSON.parse(text)
  t.strictSame(
    [seen['x-forwarded-for'], seen['x-forwarded-host'], seen['x-cid']],
    ['192.0.2.7, 127.0.0.1', 'shop', 'the-id'],
  )
  t.ok(Number(seen['x-waiter-total-timeout']) < 200_000, 'the rest of the deadline')
})

t.test('a page of another site cannot use a link, but a program that looks like a browser can', async t => {
  const refused = { status: 403, text: 'A browser cannot use a link' }
  const cases: [what: string, headers: object, answer: object][] = [
    ['a name that points at the link', { host: 'evil.example', referer: 'http://evil.example/' }, refused],
    ['an image on another site', { 'sec-fetch-site': 'cross-site' }, refused],
    ['an image from another port', { 'sec-fetch-site': 'same-site' }, refused],
    ['an image from the unspecified address', { host: '0.0.0.0:4000', referer: 'http://evil.example/' }, refused],
    ["a container's own call", { host: '172.17.0.1:4000', origin: 'http://172.17.0.1:4000' }, { status: 200 }],
  ]
  for (const [what, headers, answer] of cases)
    t.match(await visit('/next/', { 'x-instead': JSON.stringify(headers) }), answer, what)
  t.equal((await visit('/next/', { 'sec-fetch-site': 'cross-site' })).status, 200, 'a visitor of the front end')
})

t.test("a 202 through a link keeps the callee's location", async t => {
  t.equal((await visit('/next/jobs')).text, '/jobs/17')
})

t.test('explain names a callee that is starting, further down the chain', async t => {
  const waiting = visit('/next/next/')
  const { calls } = await eventually(async () => {
    const { status } = JSON.parse((await alice.request({ path: '/explain?name=shop' })).text)
    return status.calls.length === 2 ? status : undefined
  }, 'the wait for ledger')
  t.match(calls[1], { caller: 'api', callee: 'ledger', wait: { cause: 'callee-starting' } })
  t.match(await cli('alice', 'explain', 'shop'), /1 call of api waited up to [\d.]+ s for ledger, which was starting/)
  writeFileSync(signal, '')
  t.equal((await waiting).status, 200)
})

t.test('the status shows callers and callees only to those who may change one end', async t => {
  await visit('/next/fail')
  const shown = await cli('alice', 'status', 'api')
  t.match(shown, /Calls ledger \(version ledger-1\): 1\/min, 0 errors/)
  t.match(shown, /Called by shop \(version shop-1\): \d\/min, 1 error /)
  for (const path of ['/overview?name=api&calls=true', '/explain?name=shop'])
    t.notMatch((await actAs('bob', waiter).request({ path })).text, '"calls"', path)
})

t.test('a loop through a link ends with its cause', async t => {
  await write('mirror', { links: { NEXT: 'mirror' } })
  const answer = await alice.request({ path: '/loop', headers: { host: 'mirror' } })
  t.match(answer, { status: 508, text: 'link from mirror to mirror' })
})
