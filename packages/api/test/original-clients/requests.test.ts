import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { type AddressInfo, connect } from 'node:net'
import { json, text } from 'node:stream/consumers'
import type { ServiceSummary } from '@waiter/protocol'
import { eventually, type TestResponse } from '@waiter/testkit'
import t from 'tap'
import { exampleView, ROUTER_ID, startTestRouter } from '../../../router/test/support/started-router.ts'
import { renderConsent } from '../../src/users/pages.ts'
import { APP, as, postToken, TWO_USERS } from './support.ts'

const router = await startTestRouter(t, { ...TWO_USERS, messages: { 'bad-startup-command': 'Wrong cmd' } })
const { table } = router.router
const DEBUG = { 'x-waiter-debug': 'true' }
const get = (host: string, path: string, headers = {}) =>
  router.call({ path, headers: { host, ...as('alice'), ...headers } })
const ping = async (host: string, headers = {}) =>
  JSON.parse((await get(host, '/waiter-ping?exclude=service-state', headers)).text)['ping-response']

let seen: IncomingHttpHeaders = {}
const backend = createServer((request, response) => {
  seen = request.headers
  if (request.url === '/broken') request.socket.end('no HTTP\r\n\r\n')
  else if (request.url !== '/silent') response.writeHead(seen.host === 'picky' ? 400 : 200).end()
})
backend.on('upgrade', (_, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n')
  socket.on('error', () => socket.destroy()).pipe(socket)
})
await once(backend.listen(0, '127.0.0.1'), 'listening')
t.teardown(() => backend.close().closeAllConnections())

/** Creates a token, and tells the router about its service as the leader would. */
async function assign(name: string, state: Partial<ServiceSummary> = {}, parameters = {}): Promise<string> {
  await postToken(router, name, { ...APP, name, ...parameters })
  const id = String((await get(name, '/', { ...DEBUG, 'x-waiter-queue-timeout': '1' })).headers['x-waiter-service-id'])
  const view = exampleView(id)
  const summary = { ...view.summary, ...state }
  const { port } = backend.address() as AddressInfo
  const lease = { ...view.instances[0]!, host: '127.0.0.1', port, slots: 10, expired: false }
  const upserts = [{ definition: table.get(id)!.definition, summary, leases: summary.healthy > 0 ? [lease] : [] }]
  table.applyAssignment({ isFull: true, upserts, removals: [] })
  router.link.services = [{ ...view, summary }]
  return id
}

t.test('x-waiter-debug adds the available debug headers to every response', async t => {
  const always = ['router-id', 'request-id', 'request-date', 'client-protocol', 'internal-protocol']
  const user = [...always, 'auth-method', 'auth-principal', 'auth-user']
  const service = [...user, 'service-id']
  const instance = [
    ...service,
    ...['id', 'host', 'port', 'proto', 'directory', 'log-url', 'response-ns'].map(name => `backend-${name}`),
    ...['get-available-instance-ns', 'queue-timeout-ms', 'socket-timeout-ms', 'streaming-timeout-ms', 'retries'],
  ]
  const namesOf = ({ headers }: TestResponse) =>
    Object.keys(headers).flatMap(name => name.match(/(?<=^x-waiter-).*/) ?? [])
  const check = async (status: number, names: string[], host: string, path: string, headers = {}) => {
    const response = await get(host, path, { ...DEBUG, ...headers })
    t.strictSame([response.status, namesOf(response).sort()], [status, names.toSorted()], `${status} of ${host}${path}`)
    t.match(response.headers['x-waiter-request-date'], /^\w{3}, \d\d \w{3} \d{4} [\d:]{8} \+0000$/)
    return response.headers
  }
  await assign('starting', { healthy: 0 })
  await check(503, service, 'starting', '/', { 'x-waiter-queue-timeout': '1' })
  const id = await assign('app')
  await check(200, always, 'localhost', '/status')
  await check(401, always, 'app', '/', as('nobody'))
  await check(400, user, 'app', '/', { 'x-waiter-cpus': 'many' })
  await check(204, user, 'app', '/.well-known/auth/keep-alive')
  t.equal((await check(200, user, 'localhost', '/waiter-auth'))['x-waiter-auth-user'], 'alice')
  await check(200, service, 'app', '/service-id')
  await check(200, instance, 'app', '/waiter-ping')
  const logUrl = `http://localhost:${router.port}/apps/${id}/logs?instance-id=${id}.1&host=127.0.0.1`
  t.equal((await check(200, instance, 'app', '/'))['x-waiter-backend-log-url'], logUrl)
  t.strictSame(namesOf(await get('app', '/waiter-ping')), [], 'nothing without the header')
  await check(504, instance, 'app', '/silent', { 'x-waiter-timeout': '1' })
  await assign('broken')
  await check(502, instance, 'broken', '/broken')
})

t.test('via names the router and the product', async t => {
  await assign('via')
  const expected = `1.1 ${ROUTER_ID} (waiter/1.2.3)`
  t.strictSame([(await get('via', '/')).headers.via, seen.via], [expected, expected])
})

t.test("a ping forwards the caller's headers, but not the caller's credentials", async t => {
  await assign('pinged')
  const dropped = { 'accept-encoding': 'gzip', 'x-hop': '1', 'x-waiter-timeout': '60000', ...as('bob') }
  const forged = { 'x-waiter-auth-principal': 'root' }
  await ping('pinged', { ...dropped, ...forged, connection: 'x-hop', 'X-Own': 'yes', cookie: 'a=1; x-waiter-auth=x' })
  t.hasStrict(seen, {
    accept: 'application/json;q=1.0, */*;q=0.9',
    cookie: 'a=1',
    host: 'pinged',
    'x-own': 'yes',
    'x-waiter-auth-principal': 'bob',
    'x-waiter-authenticated-principal': 'bob',
  })
  t.strictSame(
    Object.keys(dropped).filter(name => name in seen),
    [],
  )
  const lookalikes = { X_Waiter_Auth_Principal: 'root', x_forwarded_for: 'elsewhere', Content_Length: '5' }
  await ping('pinged', { ...lookalikes, x_own: 'yes' })
  t.strictSame(
    Object.keys(seen).filter(name => name.includes('_')),
    ['x_own'],
  )
  await assign('open', {}, { authentication: 'disabled', 'forward-authorization': true })
  await ping('open', as('user of a proxy'))
  t.strictSame([seen.host, seen.authorization], ['open', undefined], 'also a password that Waiter does not know')
  await assign('picky')
  t.equal((await ping('picky')).status, 200, 'an application that refuses the host is asked as by a health check')
})

t.test('a ping, a request and /apps give the same reason for a failed start', async t => {
  const problem = {
    key: 'bad-startup-command',
    message: 'Invalid startup command',
    details: { stderr: ['private '.repeat(100)] },
  }
  const id = await assign('failing', { healthy: 0, status: 'Failing', problem })
  const message = 'Deployment error: Wrong cmd'
  const response = await ping('failing')
  t.hasStrict(response, {
    result: 'received-response',
    status: 503,
    message,
    headers: { 'content-type': 'application/json' },
  })
  t.hasStrict(JSON.parse(response.body)['waiter-error'], { message, 'service-id': id, details: problem.details })
  t.match(response.body.slice(0, 500), message, 'the command of 0.1.0 shows no more than this')
  t.notMatch(JSON.stringify(await ping('failing', as('bob'))), 'private')
  t.match((await get('failing', '/')).text, message)
  t.equal(JSON.parse((await get('localhost', `/apps/${id}`)).text)['deployment-error-message'], message)
})

t.test('a ping reports maintenance and redirects', async t => {
  await postToken(router, 'down', { ...APP, maintenance: { message: 'Bis später' } })
  t.match(await ping('down'), { result: 'waiter-response', status: 503, body: /"error-class":"waiter.Maintenance"/ })
  await postToken(router, 'secure', { ...APP, 'https-redirect': true, 'health-check-url': '/ready' })
  for (const [method, status] of Object.entries({ GET: 301, POST: 307 })) {
    const response = await router.call({ method, path: '/waiter-ping', headers: { host: 'secure', ...as('alice') } })
    t.strictSame([response.status, response.headers.location], [status, 'https://secure/waiter-ping'])
    t.hasStrict(JSON.parse(response.text), {
      'ping-response': {
        result: 'waiter-response',
        status: 301,
        body: '',
        headers: { location: 'https://secure/ready' },
      },
      'service-state': { 'exists?': false, 'healthy?': false, status: 'Inactive' },
    })
  }
  t.hasStrict(await get('secure', '/waiter-ping', as('nobody')), { status: 301, text: '' })
})

t.test('a ping of an incomplete token says what is missing, and is not redirected', async t => {
  for (const [token, parameters] of Object.entries({ partial: { cmd: 'serve', 'run-as-user': 'alice' }, empty: {} })) {
    await postToken(router, token, { ...parameters, 'https-redirect': true })
    const response = await router.call({ path: '/waiter-ping', headers: { host: token, ...as('alice') } })
    t.strictSame([response.status, JSON.parse(response.text)['ping-response'].result], [200, 'descriptor-error'], token)
  }
})

t.test('the leader determines when the interstitial period begins', async t => {
  const browser = { accept: 'text/html', 'x-waiter-queue-timeout': '1' }
  for (const [ageSecs, status] of [
    [0, 303],
    [3601, 503],
    [1, 303],
  ] as const) {
    await assign('slow', { healthy: 0, startingSinceMs: Date.now() - ageSecs * 1000 }, { 'interstitial-secs': 3600 })
    t.equal((await get('slow', '/', browser)).status, status, `after ${ageSecs} s`)
  }
})

t.test('the API sets the login cookie unless the request has it', async t => {
  const cookieOf = ({ headers }: TestResponse) =>
    [headers['set-cookie'] ?? []]
      .flat()
      .map(one => one.split(';')[0])
      .join('; ')
  for (const { call } of [router, await startTestRouter(t)]) {
    const cookie = cookieOf(await call({ path: '/apps', headers: as('alice') }))
    t.match(cookie, /^x-waiter-auth=.+; x-auth-expires-at=\d+$/)
    const again = await call({ path: '/apps', headers: { cookie, ...DEBUG } })
    t.strictSame([cookieOf(again), again.headers['x-waiter-auth-method']], ['', 'cookie'])
    const renewed = cookieOf(await call({ path: '/.well-known/auth/keep-alive', headers: { cookie, ...as('alice') } }))
    t.match(renewed, /^x-waiter-auth=/)
    t.not(renewed, cookie)
  }
  await assign('cached')
  t.equal(cookieOf(await get('cached', '/')), '')
  t.match(cookieOf(await get('cached', '/', DEBUG)), /^x-waiter-auth=/)
})

t.test('pages name a charset only if they need one', async t => {
  await postToken(router, 'german', { maintenance: { message: 'Bis später' } })
  for (const accept of ['text/plain', 'text/html']) {
    for (const path of ['/', '/absent'])
      t.equal((await get('localhost', path, { accept })).headers['content-type'], accept)
    t.equal((await get('german', '/', { accept })).headers['content-type'], `${accept};charset=utf-8`)
  }
})

t.test('the consent page has the service id in a hidden field', async t => {
  const page = renderConsent({ ...APP, token: 'app', owner: 'alice', user: 'bob', serviceId: 's-1', target: '/' })
  t.match(page.html, '<input type="hidden" name="service-id" value="s-1">')
  t.equal(page.headers['content-type'], 'text/html')
})

t.test('WebSocket messages and closes update last-request-time', async t => {
  const runtime = table.get(await assign('chat'))!
  const socket = connect(router.port, '127.0.0.1')
  socket.write(`GET / HTTP/1.1\r\nhost: chat\r\nauthorization: ${as('alice').authorization}\r\n`)
  socket.write('connection: upgrade\r\nupgrade: websocket\r\n\r\n')
  t.match(String(await once(socket, 'data')), /^HTTP\/1.1 101/)
  runtime.lastRequestMs = 0
  const emptyText = Buffer.from([0x81, 0x80, 0, 0, 0, 0])
  socket.write(emptyText)
  await once(socket, 'data')
  t.not(runtime.lastRequestMs, 0)
  runtime.lastRequestMs = 0
  socket.destroy()
  await eventually(() => runtime.counts.outstanding === 0 || undefined, 'the end of the WebSocket')
  t.not(runtime.lastRequestMs, 0)
})

t.test('/status shows the trailers of the request', async t => {
  const path = '/status?include=request-info'
  const socket = connect(router.port, '127.0.0.1')
  const head = `GET ${path} HTTP/1.1\r\nhost: localhost\r\n`
  socket.write(
    `${head}transfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\nX-Sum: 1\r\nx-sum: 2\r\n\r\n${head}connection: close\r\n\r\n`,
  )
  t.strictSame((await text(socket)).match(/"trailers":.*?}/g), ['"trailers":{"x-sum":"1,2"}'])
  const session = connectHttp2(`http://127.0.0.1:${router.port}`)
  t.teardown(() => session.destroy())
  const stream = session.request({ ':path': path }, { endStream: false, waitForTrailers: true })
  stream.on('wantTrailers', () => stream.sendTrailers({ 'x-sum': '3' })).end('a')
  t.hasStrict(await json(stream), { 'request-info': { trailers: { 'x-sum': '3' } } })
})
