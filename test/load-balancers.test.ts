/** The examples of deploy/load-balancers with the real programs. Only addresses and paths are replaced. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { claimPorts, eventually, listProcesses, makeCertificate, request, waitForLine } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { findCommand } from '../benchmarks/proxy/contestant.ts'
import { loadSettings } from '../packages/server/src/config/load-settings.ts'
import { countAnswersDuring } from './support/clients.ts'
import { SKIPS_LONG_TESTS } from './support/long-tests.ts'
import { missing } from './support/programs.ts'
import { describeService, postToken } from './support/services.ts'
import { createHosts } from './support/several-hosts.ts'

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
    const adapt = (name: string, http: number): string =>
      readFileSync(join(EXAMPLES, name), 'utf8')
        .replace('10.9.0.1:9091', `127.0.0.1:${east.port}`)
        .replace('10.9.0.2:9091', `127.0.0.1:${port}`)
        // The third host is down all the time.
        .replace('10.9.0.3:9091', `127.0.0.1:${port + 5}`)
        .replace(/(bind|listen) :?80/, `$1 127.0.0.1:${http}`)
        .replace(/(bind|listen) :?443/, `$1 127.0.0.1:${http + 1}`)
        .replaceAll('/etc/ssl/private/site.pem', write('site.pem', cert + key))

    const haproxy = start(t, 'haproxy', [
      '-db',
      '-n',
      '100',
      '-f',
      write('haproxy.cfg', adapt('haproxy.cfg', port + 1)),
    ])
    const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
      .map(name => `${name}_temp_path ${name};`)
      .join(' ')
    const nginxConfig = `daemon off; pid nginx.pid; events {} http { access_log off; ${folders}\n${adapt('nginx.conf', port + 3)} }`
    const nginx = start(t, 'nginx', ['-p', hosts.root, '-e', 'stderr', '-c', write('nginx.conf', nginxConfig)])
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
    t.same(Object.keys(answers), ['200'], JSON.stringify(answers))
  },
)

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
