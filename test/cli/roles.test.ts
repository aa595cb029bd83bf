/** Each route has its right, but a command needs several. So this file runs every command once in each role. */
import { chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, fastKitchenCommand, makeCertificate, request, startWaiter } from '@waiter/testkit'
import t from 'tap'
import type { Io } from '../../packages/cli/src/io.ts'
import { createProgram } from '../../packages/cli/src/program.ts'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { actAs, configureLogins, keyOf } from '../support/logins.ts'
import { helloService } from '../support/services.ts'

const ROLES = ['nobody', 'stranger', 'editor', 'owner', 'admin'] as const
type Role = (typeof ROLES)[number]

const { cert, key } = await makeCertificate({ names: ['*.example.test', 'localhost'] })
const pem = join(t.testdir({ 'site.pem': cert + key }), 'site.pem')
const waiter = await startWaiter({
  config: {
    ...configureLogins('admin', ['stranger', 'editor', 'owner']),
    'entitlement-config': { simple: { administrators: ['admin'] } },
    hostname: ['localhost', 'api.example.test'],
    'server-options': { 'ssl-port': 0, certificates: [{ cert: pem, key: pem }] },
  },
})
const cli = createCommandLine('')
t.teardown(async () => {
  await waiter.stop()
  cli.remove()
})
for (const role of ROLES) {
  const auth = role === 'nobody' ? {} : { auth: { type: 'bearer', bearer: { key: keyOf(role) } } }
  const clusters = [{ name: 'one', url: waiter.url, ...auth }]
  cli.file(`${role}.json`, { clusters })
  cli.file(`${role}-two.json`, {
    clusters: [...clusters, { ...clusters[0], name: 'two', url: waiter.url.replace('127.0.0.1', 'localhost') }],
  })
  for (const name of [role, `${role}-two`]) chmodSync(join(cli.directory, `${name}.json`), 0o600)
}
mkdirSync(join(cli.directory, 'site'))
cli.file('site/index.html', 'private page')
const SERVICE = { cmd: fastKitchenCommand(), cpus: 0.1, mem: 128, version: '1', 'health-check-url': '/status' }
const PRIVATE = 'only-for-writers'
const SHOP = {
  ...SERVICE,
  env: { A: PRIVATE },
  owner: 'owner',
  editor: 'editor',
  'run-as-user': 'owner',
  'permitted-user': 'owner',
}
cli.file('shop.json', { ...SHOP, token: 'shop', metadata: { from: 'file' } })

function run(role: Role, line: string, stdin = '') {
  const words = line.replace('URL', waiter.url).replace('DIR', cli.directory).replaceAll('ROLE', role).split(' ')
  return cli.runHere(['--config', `${role}${line.endsWith('one two') ? '-two' : ''}.json`, ...words], { stdin })
}

async function write(token: string, body: object): Promise<void> {
  const answer = await actAs('owner', waiter).request({
    method: 'POST',
    path: `/token?token=${token}`,
    body: JSON.stringify(body),
  })
  if (answer.status !== 200) throw new Error(answer.text)
}

async function listUsersOf(token: string): Promise<readonly string[]> {
  const path = `/apps?run-as-user=*&token=${token}`
  const services = (await actAs('admin', waiter).api(path)) as unknown as {
    'service-description': Record<string, string>
  }[]
  return [...new Set(services.map(service => service['service-description']['run-as-user'] ?? ''))].sort()
}

t.test("an administrator's commands start the owner's service of a token without run-as-user", async t => {
  await write('tool', SERVICE)
  await run('admin', 'maintenance start tool Closed')
  for (const line of [
    'maintenance stop tool',
    'ping tool',
    'ready tool --no-ssl',
    'token-syncer ping-token tool',
    'kill tool --force --ping',
  ])
    t.match(await run('admin', line), { code: 0, stderr: /this is the service of owner\. --as-me/ }, line)
  await run('admin', 'kill tool --force')
  const updated = await run('admin', 'update tool --mem 130 --fallback-period-secs 1 --wait --wait-timeout 60')
  t.match(updated, { code: 0, stdout: /Version 1 of tool serves/, stderr: /the service of owner/ })
  t.strictSame(await listUsersOf('tool'), ['owner'])
  t.match(await run('admin', 'ping tool --as-me'), { code: 0, stderr: /^(?!.*the service of)/s })
  t.strictSame(await listUsersOf('tool'), ['admin', 'owner'])
  await run('admin', 'kill tool --force')
})

t.test('a token that its author has given away runs as that author, and not as its new owner', async t => {
  await write('gift', SERVICE)
  await write('gift', { ...SERVICE, owner: 'admin' })
  for (const line of ['ping gift', 'update gift --mem 130 --fallback-period-secs 1 --wait'])
    t.match(await run('admin', line), { code: 0, stderr: /this is the service of owner\./ }, line)
  t.strictSame(await listUsersOf('gift'), ['owner'])
  await run('admin', 'kill gift --force')
})

t.test('a browser is sent to HTTPS instead of being asked for a key', async t => {
  await write('b.example.test', helloService('b', { 'run-as-user': 'owner' }))
  const { port } = new URL(waiter.nodes[0]?.https ?? '')
  const browser = { 'user-agent': 'Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/130.0', accept: 'text/html' }
  for (const host of ['b.example.test', 'api.example.test']) {
    const { status, headers } = await waiter.request({ path: '/apps?a=b', headers: { ...browser, host } })
    t.strictSame(
      [status, headers.location, headers['www-authenticate']],
      [307, `https://${host}:${port}/apps?a=b`, undefined],
    )
  }
  for (const [story, headers, status] of [
    ['a program', { host: 'b.example.test' }, 401],
    ['a placeholder certificate', { ...browser, host: 'localhost' }, 401],
    ['no certificate', { ...browser, host: '127.0.0.1' }, 401],
    ['a proxy has ended TLS', { ...browser, host: 'b.example.test', 'x-forwarded-proto': 'https' }, 401],
    ['a key has been sent', { ...browser, host: 'api.example.test', authorization: `Bearer ${keyOf('owner')}` }, 200],
  ] as const)
    t.equal((await waiter.request({ path: '/apps', headers })).status, status, story)
})

t.test('a private site answers routers, and not its neighbours', async t => {
  const deployed = await run('owner', 'deploy site --name wiki --watch-secs 0')
  t.match(deployed, { code: 0, stderr: /Programs on the same host/ })
  const owner = actAs('owner', waiter)
  const served = await owner.request({ headers: { host: 'wiki', 'x-waiter-debug': 'true' } })
  t.equal(served.text, 'private page')
  const [host, port] = [served.headers['x-waiter-backend-host'], served.headers['x-waiter-backend-port']]
  t.match(await request({ host: String(host), port: Number(port), path: '/' }), { status: 401, text: 'Unauthorized\n' })
  t.equal((await run('owner', 'ping wiki')).code, 0)
})

t.test('an editor is warned of files that would be lost, and can keep them, but not remove them', async t => {
  await write('diary', { ...SHOP, cmd: `echo a >>~/diary.db; ${SERVICE.cmd}`, 'min-instances': 1 })
  await run('owner', 'ping diary')
  await actAs('editor', waiter).request({ method: 'POST', path: '/temporary-files?token=diary' })
  const isWarned = async (role: Role) => (await run(role, 'status diary')).stdout.includes('data keep diary HOME')
  await eventually(async () => (await isWarned('editor')) || undefined, 'the notice')
  t.notOk(await isWarned('stranger'))
  t.match(await run('editor', 'data keep diary HOME'), { code: 0 })
  t.match((await run('editor', 'data list')).stdout, /diary/)
  t.notMatch((await run('stranger', 'data list')).stdout, /diary/)
  t.match(await run('editor', 'data remove diary --in-use'), { code: 1, stderr: /Only its owner/ })
  await run('owner', 'kill diary --force')
})

/** These commands do not call the API, so a role means nothing to them. */
const LOCAL =
  'data back-up,up,supervise,reload,setup,init,import,simulate,logout,completion,version,ensure-ssl,cluster join,cluster logs'

/**
 * A command, its exit codes in the order of `ROLES`, and what the owner does before each run. An `x` is the code 1 with a
 * message about a missing login or right. A `1` has another reason, mostly that there is nothing to do.
 */
const TABLE: readonly (readonly [line: string, codes: string, before?: string])[] = [
  ['ping shop', 'xxx0x'],
  ['ready shop --no-ssl', 'xxx0x'],
  ['token-syncer ping-token shop', 'x1101'],
  ['status shop', 'x0000'],
  ['explain shop', 'x0000'],
  ['history shop', 'x0000'],
  ['tokens --all', 'x0000'],
  ['show shop', 'x0000'],
  ['export shop', 'x0000'],
  ['open shop --print', 'x0000'],
  ['logs shop', 'xx000'],
  // Waiter only names the directory. The host decides who may enter it, and here all roles have the same account.
  ['ssh shop true', 'x0000', 'ping shop'],
  ['run shop -- true', 'xx000'],
  ['tasks list', 'x0000'],
  ['tasks output run-0', 'x1111'],
  ['tasks stop build-000000000000', 'x1111'],
  ['compare one two', 'xx000'],
  ['update shop --metadata.by ROLE', 'xx000'],
  ['apply -f shop.json', 'xx000', 'update shop --metadata.by owner'],
  ['create own-ROLE --cmd true --cpus 0.1 --mem 128 --version 1', 'x0000'],
  ['retry shop', 'xx111'],
  ['unlock shop', 'xxxx1'],
  ['tag set shop v1', 'xx000'],
  ['tag list shop', 'x0000'],
  ['tag close shop v1', 'xx000'],
  ['tag open shop v1', 'xx000'],
  ['tag expire shop v1 30d', 'xx000'],
  ['promote shop v1 --watch-secs 0', 'xx000', 'update shop --version before-ROLE'],
  ['tag remove shop v1', 'xx000', 'tag set shop v1'],
  // Each role gets a new instance. The one that the previous role has signalled may end at any moment.
  ['instance expire shop', 'xxx00', 'kill shop --force; ping shop'],
  ['instance kill shop --force', 'xxx00', 'kill shop --force; ping shop'],
  ['kill shop --force', 'xxx00', 'ping shop'],
  ['restart shop', 'xx000'],
  ['rollback shop', 'xx000', 'update shop --version ROLE'],
  // A rollback starts its version, which an editor may not kill.
  ['maintenance start shop Closed', 'xx000', 'kill shop --force'],
  ['maintenance check shop', 'x0000'],
  ['maintenance stop shop --no-ping', 'xx000', 'stop shop Closed'],
  ['stop shop Closed', 'xx000'],
  ['start shop --no-ping', 'xx000', 'stop shop Closed'],
  ['secrets set shop B --no-wait', 'xx000'],
  ['secrets import shop - --no-wait', 'xx000'],
  ['secrets list shop', 'xx000'],
  ['secrets unset shop B --no-wait', 'xx000', 'secrets set shop B --no-wait'],
  ['registry login registry.test ROLE', 'x0000'],
  ['registry list', 'x0000'],
  ['registry logout registry.test', 'x0000'],
  ['data list', 'x0000'],
  ['data recover shop', 'x0000'],
  ['data discard shop --yes', 'xxxx0'],
  ['data assign shop --node node-1', 'xxxx1'],
  ['data take-over shop', 'xxx11'],
  ['data remove shop', 'xxx11'],
  ['deploy site --name wiki --watch-secs 0', 'xx000', 'update wiki --editor editor'],
  ['token-syncer sync-clusters one two', 'x0000'],
  ['data keep shop HOME', 'xx000'],
  ['delete shop --force', 'xxx00', 'apply -f shop.json'],
  ['disk', 'xxxx0'],
  ['disk --free', 'xxxx0'],
  ['cluster members', 'x0000'],
  ['cluster platforms', 'x0000'],
  ['cluster transfer-leader node-1', 'xxxx0'],
  ['cluster leave node-9', 'xxxx1'],
  ['cluster drain node-1', 'xxxx0'],
  ['cluster undrain node-1', 'xxxx0'],
  ['cluster snapshot DIR/ROLE.snapshot', 'xxxx0'],
  ['cluster restore DIR/admin.snapshot --force', 'xxxx0'],
  ['cluster recover', 'xxxx0'],
  ['token-syncer backup-tokens ROLE.backup', 'x0000'],
  ['token-syncer restore-tokens admin.backup --force', 'xxxx0'],
  ['token-syncer sanitize-tokens --regex gift', 'xxxx0'],
  ['token-syncer cleanup-tokens', 'x0000'],
  ['login URL', 'x0000'],
]
const REFUSAL =
  /Authentication failed|does not accept this key|\(403\)|(?:not|n't) allowed|as its owner or as an administrator|administrators may change it/

function listCommands(parent: ReturnType<typeof createProgram>): readonly string[] {
  return parent.commands.flatMap(command =>
    command.commands.length === 0 ? command.name() : listCommands(command).map(name => `${command.name()} ${name}`),
  )
}

t.test('the table has every command', async t => {
  const lines = [...TABLE.map(([line]) => line), ...LOCAL.split(',')]
  const commands = listCommands(createProgram({} as Io, () => undefined))
  t.strictSame(
    commands.filter(name => !lines.some(line => `${line} `.startsWith(`${name} `))),
    [],
  )
})

t.test('each command succeeds or is refused in each role, and starts nothing as the caller', async t => {
  await write('shop', SHOP)
  for (const [line, expected, before] of TABLE) {
    const results = []
    for (const role of ROLES) {
      for (const step of before?.split('; ') ?? []) await run('owner', step.replace('ROLE', role), 'value')
      results.push(await run(role, line, line.startsWith('login') ? keyOf(role) : 'B=c'))
    }
    const said = results.map(({ stdout, stderr }) => stdout + stderr)
    const codes = results.map(({ code }, index) => (code === 1 && REFUSAL.test(said[index] ?? '') ? 'x' : code))
    t.equal(codes.join(''), expected, line, { said })
    t.notMatch(said.slice(0, 2).join(), PRIVATE, `${line} shows strangers no env`)
  }
  for (const token of ['shop', 'wiki']) t.notMatch((await listUsersOf(token)).join(), /admin|editor|stranger/)
})
