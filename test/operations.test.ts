/**
 * Runs the openings of pages in docs/operations. `one-server.test.ts`, `containers/` and `cluster/` follow the pages that
 * need root or Kubernetes. `documents.test.ts` validates the configurations of all pages.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import {
  claimPorts,
  eventually,
  freePort,
  guestEnvironment,
  makeCertificate,
  type StartedWaiter,
  startGuard,
  startWaiter,
} from '@waiter/testkit'
import { FakeMarathon } from '@waiter/testkit/marathon'
import { FakeMesos } from '@waiter/testkit/mesos'
import { missingRedis, RedisServer } from '@waiter/testkit/redis'
import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { type Example, missingLines, readExamples } from './support/console-examples.ts'
import { maskIds, openPageShell, type PageShell } from './support/follow-page.ts'
import { createHosts } from './support/several-hosts.ts'

const TEST_MS_MAX = 420_000
const START_MS_MAX = 120_000
const GUEST = guestEnvironment(resolve('.'))
const PATH = `${resolve('node_modules/.bin')}:${GUEST['PATH'] ?? process.env.PATH}`

t.setTimeout(TEST_MS_MAX)

t.test('one host starts, shows logs, statistics and disks, restores a backup, and reloads', async t => {
  // The socket of a reload needs a short path, and the account of the services must be able to enter it.
  const home = mkdtempSync(join(tmpdir(), 'waiter-manual-'))
  chmodSync(home, 0o755)
  startGuard(home, true)
  const { first: port, last } = await claimPorts()
  const shell = await openShell(t, home, port)
  const up = readConsole('running')[0] as Example
  const stop = await startInTerminal(t, up, { home, port, last })
  await shell.run(`cp -r '${resolve('examples/hello')}' shop`)
  await shell.follow(t, [{ command: 'waiter deploy shop', output: [] }])
  for (const page of ['logs', 'statistics', 'disk-space', 'backups']) await shell.follow(t, readConsole(page))
  await shell.follow(t, readConsole('backups', 1))
  t.match((await shell.run('curl -s http://shop.localhost:9091/')).printed, /^Hello from process/)
  await stop()

  const stopSupervisor = await startInTerminal(t, { ...up, command: 'waiter supervise' }, { home, port, last })
  await shell.follow(t, readConsole('running', 1))
  await stopSupervisor()
})

t.test('three hosts with a login and mutual TLS form a cluster', async t => {
  t.setTimeout(TEST_MS_MAX)
  const hosts = createHosts(t)
  const addresses = ['127.0.9.1', '127.0.9.2', '127.0.9.3']
  const { cert, key } = await makeCertificate({ names: addresses })
  const home = t.testdir({ 'ca.pem': cert, 'node.pem': cert, 'node.key': key })
  const shell = await openShell(t, home, 0)
  const { printed } = await shell.run((readConsole('security')[0] as Example).command)
  const [, digest] = /^([0-9a-f]{64}) /m.exec(printed) ?? []
  const logins = readBlock('security', 'yaml').replace('9f86d081…', `"${digest}"`)
  const config = parse(logins + readBlock('cluster-security', 'yaml').replaceAll('/etc/waiter', home))

  // Each host gets a loopback address, free ports and a temporary directory in place of those of the page.
  const page = readBlock('clusters', '')
    .replaceAll('10.9.0.', '127.0.9.')
    .replaceAll('/etc/waiter/secret', hosts.secretFile)
  const started: StartedWaiter[] = []
  for (const [, name = '', line = ''] of page.matchAll(/^(\w+)\$ waiter up (.*)$/gm)) {
    const words = line.replace(/ --data-dir \S+/, '').replace('127.0.9.1:9190', started[0]?.nodes[0]?.grpc ?? '')
    started.push(await hosts.start(name, [], [...words.split(' '), '--cluster-port', '0'], { config }))
  }
  t.equal(started.length, addresses.length)
  const local = page.replaceAll(':9091', `:${started[0]?.port}`)
  const [, login] = /^east\$ (waiter login \S+)/m.exec(local) ?? []
  await shell.follow(t, [{ command: `echo "$key" | ${login}`, output: [] }])
  const [, members = '', table = ''] = /^east\$ (waiter cluster .*?)\n(.*)/ms.exec(local) ?? []
  // Only the first columns are the same in each run: the node and its role.
  const mask = (line: string): string => line.replace(/^\S+ (\S+) \S+ (\S+) .*/, '$1 $2')
  const isFormed = async () => {
    const { printed } = await shell.run(members)
    return missingLines(table.trimEnd().split('\n'), printed, mask).length === 0 || undefined
  }
  await t.resolves(eventually(isFormed, 'the members of the page', { timeoutMs: START_MS_MAX }))
})

t.test('Waiter keeps its tokens in a Redis with a login and TLS', { skip: missingRedis() }, async t => {
  const { cert, key } = await makeCertificate({ names: ['127.0.0.1'] })
  const home = t.testdir({ cert, key, password: 'PASSWORD' })
  const port = await freePort()
  const tls = [`tls-port ${port}`, `tls-cert-file "${home}/cert"`, `tls-key-file "${home}/key"`, 'tls-auth-clients no']
  const redis = await RedisServer.start({ config: [...readBlock('redis', '').split('\n'), ...tls] })
  t.teardown(() => redis.stop())
  await using waiter = await startWaiter({
    config: parse(readBlock('redis', 'yaml').replace('redis.example.com', '127.0.0.1')),
    environment: {
      NODE_EXTRA_CA_CERTS: join(home, 'cert'),
      WAITER_KV_CONFIG__REDIS__PASSWORD_FILE: join(home, 'password'),
      WAITER_KV_CONFIG__REDIS__PORT: String(port),
    },
  })
  const body = JSON.stringify({ cmd: 'true', cpus: 0.1, mem: 64, version: '1' })
  t.equal((await waiter.request({ method: 'POST', path: '/token?token=shop', body })).status, 200)
  t.match(await redis.call('HKEYS', 'waiter:{store}:data'), 'tokens/shop')
})

t.test('Waiter reaches the test double of Mesos', async t => {
  await using mesos = await FakeMesos.start({ masters: 2, agents: [{}] })
  await checkPlatform(t, 'mesos', mesos.urls)
})

t.test('Waiter reaches the test double of Marathon', async t => {
  await using marathon = await FakeMarathon.start({ credentials: { principal: 'waiter', secret: 'change-me' } })
  await checkPlatform(t, 'marathon', marathon.settings.urls)
})

/** Starts Waiter with the configuration of a platform's page, and runs the command that the page names to check it. */
async function checkPlatform(t: Test, page: string, urls: readonly string[]): Promise<void> {
  const config = parse(readBlock(page, 'yaml').replace(/\[http:.*\]/, JSON.stringify(urls)))
  await using waiter = await startWaiter({ config })
  const shell = await openShell(t, t.testdir(), waiter.port)
  const isUp = async () =>
    new RegExp(` ${page} .*\\bup\\b`).test((await shell.run('waiter cluster platforms')).printed) || undefined
  await t.resolves(eventually(isUp, `${page} to be up`, { timeoutMs: START_MS_MAX }))
}

/** Returns the text of a page's first code block in this language, or of a later one. */
function readBlock(page: string, language: string, index = 0): string {
  const blocks = readFileSync(`docs/operations/${page}.md`, 'utf8').matchAll(/^```(\w*)\n(.*?)^```/gms)
  const text = [...blocks].filter(block => block[1] === language)[index]?.[2]
  if (text === undefined) throw new Error(`${page}.md has no block ${index} of the language '${language}'`)
  return text
}

function readConsole(page: string, index = 0): Example[] {
  return readExamples(`\`\`\`console\n${readBlock(page, 'console', index)}\`\`\``)
}

/** Opens a shell in `home`. Its `waiter` command calls this port, or the Waiter of its login if the port is 0. */
async function openShell(t: Test, home: string, port: number): Promise<PageShell> {
  t.setTimeout(TEST_MS_MAX)
  const clusters = [{ name: 'local', url: `http://127.0.0.1:${port}` }]
  if (port !== 0) writeFileSync(join(home, '.waiter.json'), JSON.stringify({ clusters }))
  const shell = openPageShell(home, port === 0 ? 9091 : port, maskIds)
  t.teardown(() => shell.close())
  await shell.run(`export PATH='${PATH}' XDG_CONFIG_HOME=~/.config && cd`)
  return shell
}

/** Runs a command that starts Waiter until it has printed the lines of the page. Returns the function that stops it. */
async function startInTerminal(
  t: Test,
  { command, output }: Example,
  { home, port, last }: { readonly home: string; readonly port: number; readonly last: number },
): Promise<() => Promise<void>> {
  const ports = { WAITER_PORT: String(port), WAITER_SCHEDULER_CONFIG__PROCESS__PORT_RANGE: `[${port + 10}, ${last}]` }
  const env = { ...process.env, ...GUEST, ...ports, PATH, WAITER_WORKERS: '1' }
  const child = spawn('bash', ['-c', `exec ${command} 2>&1`], { cwd: home, env, stdio: ['ignore', 'pipe', 'ignore'] })
  const ended = once(child, 'exit')
  t.teardown(() => child.kill())
  let printed = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text
  })
  const isReady = () => missingLines(output, printed).length === 0 || undefined
  await eventually(isReady, command, { timeoutMs: START_MS_MAX }).catch((cause: unknown) => {
    throw new Error(`${command} prints:\n${printed}`, { cause })
  })
  return async () => {
    child.kill()
    t.strictSame(await ended, [0, null], `SIGTERM ends ${command}`)
  }
}
