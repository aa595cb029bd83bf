/** The examples of deploy/load-balancers with the real programs. Only addresses and paths are replaced. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect, constants } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { claimPorts, eventually, listProcesses, makeCertificate, request, waitForLine, within } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { findCommand } from '../../benchmarks/proxy/contestant.ts'
import { loadSettings } from '../../packages/server/src/config/load-settings.ts'
import { countAnswersDuring } from '../support/clients.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { missing } from '../support/programs.ts'
import { describeService, postToken } from '../support/services.ts'
import { createHosts } from '../support/several-hosts.ts'

const EXAMPLES = 'deploy/load-balancers'
const ECHO =
  'require("http").createServer((q, r) => r.end(JSON.stringify(q.headers))).listen(process.env.PORT, process.env.HOST)'

t.test('the configuration for the hosts is valid, and outlasts the idle connections of the ALB', async t => {
  const requests = loadSettings(`${EXAMPLES}/waiter.yaml`)['instance-request-properties']
  const idleMs =
    1_000 * Number(/timeout_seconds, Value: "(\d+)/.exec(readFileSync(`${EXAMPLES}/aws-alb.yaml`, 'utf8'))?.[1])
  t.ok(requests['client-connection-idle-timeout-ms'] > idleMs)
  t.ok(idleMs > requests['queue-timeout-ms'] + requests['initial-socket-timeout-ms'])
})

t.test(
  'a host restarts behind HAProxy and nginx, and no request fails',
  { skip: SKIPS_LONG_TESTS || missing('haproxy', 'nginx') },
  async t => {
    const hosts = createHosts(t)
    const { first: port } = await claimPorts()
    const east = await hosts.start('a')
    const startWest = () => hosts.start('b', [east], ['--roles', 'router', '--port', String(port)])
    const west = await startWest()
    await postToken(
      east,
      'www.example.com',
      describeService(`exec '${process.execPath}' -e '${ECHO}'`, { 'concurrency-level': 20 }),
    )
    const { cert, key } = await makeCertificate({ names: ['www.example.com'] })
    const write = (name: string, text: string): string => {
      writeFileSync(join(hosts.root, name), text)
      return join(hosts.root, name)
    }
    // The third host is down all the time.
    const adapt = (name: string, http: number): string =>
      adaptExample(name, [east.port, port, port + 5], http, write('site.pem', cert + key))

    const haproxy = startHaproxy(t, hosts.root, adapt('haproxy.cfg', port + 1))
    const nginxConfig = adapt('nginx.conf', port + 3)
    const nginx = startNginx(t, hosts.root, nginxConfig)
    const reloadNginx = async (config: string): Promise<void> => {
      const workers = () => listProcesses().flatMap(({ pid, parentPid }) => (parentPid === nginx.pid ? [pid] : []))
      const old = workers()
      write('nginx.conf', config)
      nginx.kill('SIGHUP')
      await eventually(() => !workers().some(pid => old.includes(pid)) || undefined, 'the old workers to end', {
        everyMs: 200,
      })
    }

    const headers = { host: 'www.example.com', 'x-forwarded-for': 'forged', 'x-forwarded-host': 'forged' }
    const post = (to: number, tls = false) => request({ port: to, tls, method: 'POST', body: 'x', headers })
    for (const secure of [port + 2, port + 4]) {
      const seen = await eventually(async () => JSON.parse((await post(secure, true)).text), 'an answer', {
        everyMs: 200,
      })
      t.match(seen, { 'x-forwarded-proto': 'https', 'x-forwarded-host': 'www.example.com' })
      t.notMatch(seen['x-forwarded-for'], 'forged')
    }
    const answers = await countAnswersDuring([() => post(port + 1), () => post(port + 3)], async () => {
      // Draining has the effect of shutdown-notice-ms, without depending on time.
      await Promise.all([
        waitForLine(haproxy.stderr, /routers\/west is DOWN.*503/),
        west.request({ method: 'POST', path: '/drain' }),
        reloadNginx(nginxConfig.replace(`:${port};`, `:${port} down;`)),
      ])
      await west.stop()
      await Promise.all([waitForLine(haproxy.stderr, /routers\/west is UP/), startWest()])
      await reloadNginx(nginxConfig)
    })
    t.strictSame(Object.keys(answers), ['200'], JSON.stringify(answers))
  },
)

t.test('HAProxy avoids routers that fail /ready, unless all do', { skip: missing('haproxy') }, async t => {
  const routers = {
    east: { status: 200, ready: 200 },
    west: { status: 200, ready: 200 },
    north: { status: 200, ready: 200 },
  }
  const ports: number[] = []
  for (const [name, checks] of Object.entries(routers)) {
    const server = createServer(({ url }, response) => {
      response.writeHead(url === '/ready' ? checks.ready : url === '/status' ? checks.status : 200).end(name)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void server.close())
    ports.push((server.address() as AddressInfo).port)
  }
  const { first: port } = await claimPorts()
  const { cert, key } = await makeCertificate({ names: ['www.example.com'] })
  const directory = t.testdir({ 'site.pem': cert + key })
  const config = adaptExample('haproxy.cfg', ports, port, join(directory, 'site.pem'))
  startHaproxy(t, directory, config.replace('inter 1s', 'inter 50ms'))
  const expectServing = async (names: string, story: string): Promise<void> => {
    await eventually(async () => {
      const seen = new Set<string>()
      for (let count = 0; count < 12; count++) seen.add((await request({ port })).text)
      return [...seen].sort().join(' ') === names || undefined
    }, story)
    t.pass(story)
  }

  routers.east.ready = 503
  await expectServing('north west', 'a router that is cut off is avoided')
  routers.west.status = 503
  await expectServing('north', 'a draining router is avoided')
  routers.north.ready = 503
  await expectServing('east north', 'without a ready router, all are used that do not drain')
  routers.east.ready = 200
  await expectServing('east', 'a router that is ready again is preferred')
})

/** Each sends a request, and returns what makes the client leave. `port` is that of plain HTTP. */
const LEAVING_CLIENTS: Readonly<Record<string, (t: Test, port: number) => () => void>> = {
  'closes its connection': (_, port) => beginRequest({ port }),
  'closes its connection after a POST': (_, port) => beginRequest({ port, method: 'POST', body: 'x' }),
  'closes its TLS connection': (_, port) => beginRequest({ port: port + 1, tls: true }),
  'cancels its HTTP/2 stream': (t, port) => {
    const session = connect(`https://127.0.0.1:${port + 1}`, { rejectUnauthorized: false })
    t.teardown(() => session.destroy())
    const stream = session.request({ ':path': '/held' })
    return () => stream.close(constants.NGHTTP2_CANCEL)
  },
}

for (const [program, example, startProgram] of [
  ['haproxy', 'haproxy.cfg', startHaproxy],
  ['nginx', 'nginx.conf', startNginx],
] as const)
  t.test(`behind ${example}, a router sees that a client has left`, { skip: missing(program) }, async t => {
    const router = createServer((request, response) => {
      if (request.url === '/held') request.resume().on('end', () => router.emit('held', response))
      else response.end()
    })
    await once(router.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => router.close().closeAllConnections())
    const routerPorts = Array(3).fill((router.address() as AddressInfo).port)
    const { first: port } = await claimPorts()
    const { cert, key } = await makeCertificate({ names: ['www.example.com'] })
    const directory = t.testdir({ 'site.pem': cert + key })
    startProgram(t, directory, adaptExample(example, routerPorts, port, join(directory, 'site.pem')))
    await eventually(async () => (await request({ port })).status === 200 || undefined, `${program} to answer`)

    for (const [how, begin] of Object.entries(LEAVING_CLIENTS)) {
      const leave = begin(t, port)
      const [response] = await within(once(router, 'held'), 'the request to reach the router')
      leave()
      await t.resolves(within(once(response, 'close'), "the router's connection to close"), `the client ${how}`)
    }
  })

function beginRequest(wanted: Parameters<typeof request>[0]): () => void {
  const patience = new AbortController()
  request({ ...wanted, path: '/held', signal: patience.signal }).catch(() => undefined)
  return () => patience.abort()
}

/** Returns an example with routers on these loopback ports. It listens on `http`, and with TLS on the next port. */
function adaptExample(name: string, routerPorts: readonly number[], http: number, certificate: string): string {
  return readFileSync(join(EXAMPLES, name), 'utf8')
    .replaceAll(/10\.9\.0\.(\d):9091/g, (_address, host) => `127.0.0.1:${routerPorts[host - 1]}`)
    .replace(/(bind|listen) :?80/, `$1 127.0.0.1:${http}`)
    .replace(/(bind|listen) :?443/, `$1 127.0.0.1:${http + 1}`)
    .replaceAll('/etc/ssl/private/site.pem', certificate)
}

function startHaproxy(t: Test, directory: string, config: string) {
  writeFileSync(join(directory, 'haproxy.cfg'), config)
  return start(t, 'haproxy', ['-db', '-n', '100', '-f', join(directory, 'haproxy.cfg')])
}

function startNginx(t: Test, directory: string, config: string) {
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${name};`)
  const main = `daemon off; pid nginx.pid; events {} http { access_log off; ${folders.join(' ')} include nginx.conf; }`
  writeFileSync(join(directory, 'nginx.conf'), config)
  writeFileSync(join(directory, 'main.conf'), main)
  return start(t, 'nginx', ['-p', directory, '-e', 'stderr', '-c', join(directory, 'main.conf')])
}

function start(t: Test, name: string, args: readonly string[]) {
  const child = spawn(findCommand(name) ?? name, args)
  const ended = once(child, 'exit')
  child.stderr.resume()
  t.teardown(async () => {
    child.kill()
    await ended
  })
  return child
}
