import { createHash, randomBytes } from 'node:crypto'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { packFiles, UPLOAD_LIMITS } from '@waiter/releases'
import { eventually, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { readStat } from '../../packages/drivers/src/process/process-table.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { webAppSource } from '../support/web-app.ts'

const isRoot = process.getuid?.() === 0
/** A Waiter that root has started runs this user's services under the account of that name. */
const USER = isRoot ? 'nobody' : userInfo().username
const key = randomBytes(24).toString('base64url')
const headers = { authorization: `Bearer ${key}` }
const SERVER = `${webAppSource('/')}((_, response) => response.end(require('node:fs').readFileSync('built'))).listen(process.env.PORT)`
const description = { cmd: 'exec "$WAITER_NODE" server.js', cpus: 0.1, mem: 256, version: '1', 'run-as-user': USER }

const hosts = createHosts(t)
chmodSync(hosts.root, 0o711)
const config = join(hosts.root, 'config.json')
const keyOf = (user: string): string => (user === USER ? key : `${user}-${key}`)
const keys = [USER, 'bob', 'carol'].map(user => ({
  user,
  sha256: createHash('sha256').update(keyOf(user)).digest('hex'),
}))
writeFileSync(
  config,
  JSON.stringify({
    'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } },
    'entitlement-config': { simple: { administrators: [USER, 'carol'] } },
  }),
)

async function start(name: string, seeds: readonly StartedWaiter[]): Promise<StartedWaiter> {
  const waiter = await hosts.start(name, seeds, ['--config', config], { environment: { DEPLOY_KEY: 'of Waiter' } })
  return { ...waiter, api: async path => JSON.parse((await waiter.request({ path, headers })).text) }
}

const a = await start('a', [])
const [b, c] = [await start('b', [a]), await start('c', [a])]
await untilVoters(a, ['a-1', 'b-1', 'c-1'])

const archive = new PassThrough()
const [{ id: source }, body] = await Promise.all([
  packFiles({ directory: hosts.root, paths: [], extraFiles: { 'server.js': SERVER }, limits: UPLOAD_LIMITS }, archive),
  buffer(archive),
])
t.equal((await a.request({ method: 'PUT', path: `/releases/${source}?token=shop`, headers, body })).status, 201)

const post = (waiter: StartedWaiter, path: string, json: unknown) =>
  waiter.request({ method: 'POST', path, headers, body: JSON.stringify(json) })

async function build(waiter: StartedWaiter, command: string) {
  const { status, text } = await post(waiter, '/builds', { token: 'shop', source, command, description })
  if (status !== 200) throw new Error(text)
  const events = text
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  return { output: events.map(event => event.text ?? '').join(''), ...events.at(-1) }
}

t.test('an administrator sees a running build and stops it, and another user cannot', async t => {
  const ask = (user: string, method: string, path: string) =>
    b.request({ method, path, headers: { authorization: `Bearer ${keyOf(user)}` } })
  const list = async (user: string) => JSON.parse((await ask(user, 'GET', '/tasks')).text)
  const result = build(a, 'sleep 600')
  const running = await eventually(async () => (await list('carol')).tasks[0], 'the build to be listed')
  t.match(running, { kind: 'build', token: 'shop', 'started-by': USER })
  t.strictSame(await list('bob'), { tasks: [], 'silent-hosts': [] })
  t.equal((await ask('bob', 'DELETE', `/tasks?id=${running.id}`)).status, 404)
  t.equal((await ask('carol', 'DELETE', `/tasks?id=${running.id}`)).status, 200)
  t.match(await result, { kind: 'failed', message: /stopped, because carol asked for that/, retryable: false })
  t.strictSame((await list('carol')).tasks, [])
})

t.test('on three hosts the build runs once, and a host that joins later gets the release by itself', async t => {
  const runs = join(hosts.root, 'runs')
  writeFileSync(runs, '')
  chmodSync(runs, 0o666)
  const command = `echo run >> ${runs}; echo made > built`
  const results = await Promise.all([a, b, c].map(waiter => build(waiter, command)))
  const { release } = results[0]
  for (const result of results) t.match(result, { kind: 'built', release })
  t.strictSame(await build(c, command), { output: '', kind: 'built', release, cached: true })

  const d = await start('d', [a])
  await eventually(async () => {
    const { hosts: states } = await d.api('/cluster/members')
    return states.filter(({ contact }: { contact: string }) => contact === 'up').length === 4 || undefined
  }, 'four hosts')
  const token = { ...description, release, 'min-instances': 4, 'max-instances': 4 }
  t.equal((await post(d, '/token?token=shop', token)).status, 200)
  const shop = { ...headers, 'x-waiter-token': 'shop' }
  t.equal((await d.request({ headers: shop })).text, 'made\n')
  const serviceId = (await d.request({ path: '/service-id', headers: shop })).text
  const addresses = await eventually(async () => {
    const instances: { host: string; 'healthy?': boolean }[] = (await d.api(`/apps/${serviceId}`)).instances[
      'active-instances'
    ]
    const healthy = instances.filter(instance => instance['healthy?'])
    return healthy.length === 4 ? healthy.map(({ host }) => host).sort() : undefined
  }, 'four healthy instances')
  t.strictSame(addresses, ['127.0.0.10', '127.0.0.11', '127.0.0.12', '127.0.0.13'])
  t.equal(readFileSync(runs, 'utf8'), 'run\n')
})

t.test("a build never runs with Waiter's rights", { skip: !isRoot && 'needs root' }, async t => {
  const command = 'id -un; echo "key=$DEPLOY_KEY"; cat ../../../cluster-secret; touch ../beside; exit 7'
  const { output, ...result } = await build(b, command)
  t.match(output, /^nobody\nkey=\n.*cluster-secret: Permission denied\n.*beside.*Permission denied\n$/)
  const message = 'The build exited with code 7.'
  t.strictSame(result, { kind: 'failed', code: 'WTR_BUILD_FAILED', message, retryable: false, 'exit-code': 7 })
  const asRoot = { token: 'shop', source, command, description: { ...description, 'run-as-user': 'root' } }
  t.equal((await post(b, '/builds', asRoot)).status, 403)
})

t.test('a build needs an uploaded source and a command', async t => {
  const request = { token: 'shop', source, command: 'true', description }
  t.equal((await post(a, '/builds', { ...request, source: `sha256:${'0'.repeat(64)}` })).status, 404)
  for (const wrong of [{ source: '../a' }, { command: ' ' }, { command: 'a\0' }, { description: [] }, { mem: -1 }])
    t.equal((await post(a, '/builds', { ...request, ...wrong })).status, 400, JSON.stringify(wrong))
})

t.test('all processes of a build end when its control process crashes', async t => {
  const note = join(hosts.root, 'pids')
  writeFileSync(note, '')
  chmodSync(note, 0o666)
  // The parent of the shell is the keeper, and the fourth field of a `stat` file is the parent.
  const command = `test -s ${note} && exit 1; setsid sleep 100 & echo $! $(cut -d' ' -f4 /proc/$PPID/stat) > ${note}; wait`
  const result = build(a, command)
  const pids = await eventually(() => readFileSync(note, 'utf8') || undefined, 'the build to begin')
  const [daemon, control] = pids.split(' ').map(Number) as [number, number]
  process.kill(control, 'SIGKILL')
  await eventually(() => readStat(daemon)?.isZombie !== false || undefined, 'the end of the daemon')
  t.match(await result, { kind: 'failed' })
})
