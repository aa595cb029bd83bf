import { once } from 'node:events'
import { chmodSync, globSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { startWaiter } from '@waiter/testkit'
import { startFakeCluster } from '@waiter/testkit/kubernetes'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { openMarathonDouble } from '../platforms/marathon/double.ts'
import { openMesosDouble } from '../platforms/mesos/double.ts'
import { long } from '../support/long-tests.ts'

/** Stands for the load balancer at `release-url`. It can damage or refuse downloads. */
let fault: 'none' | 'damaged' | 'gone' = 'none'
const downloads: { readonly path: string; readonly authorization: string }[] = []
const balancer = createServer(({ url: path = '', headers }, response) => {
  downloads.push({ path, authorization: headers.authorization ?? '' })
  const target = { host: '127.0.0.1', port: waiter.port, agent: false, headers }
  if (fault === 'damaged') response.end('other bytes')
  else
    request({ ...target, path: fault === 'gone' ? path.replace(/.{8}$/, '00000000') : path }, answer =>
      answer.pipe(response.writeHead(answer.statusCode!)),
    )
      .on('error', () => response.destroy())
      .end()
}).listen(0, '127.0.0.1')
await once(balancer, 'listening')
const source = { 'release-url': `http://127.0.0.1:${(balancer.address() as AddressInfo).port}` }

const cluster = await startFakeCluster({ images: { node: { command: ['node'] } } })
const [{ mesos, config: mesosConfig }, { marathon }] = [await openMesosDouble(), await openMarathonDouble()]
const unconfigured = await openMarathonDouble()
const platforms = {
  hosts: { kind: 'process' },
  pods: { kind: 'kubernetes', kubernetes: { kubeconfig: cluster.kubeconfigPath, 'release-image': 'node', ...source } },
  tasks: { kind: 'mesos', mesos: { ...(mesosConfig['scheduler-config'] as { mesos: object }).mesos, ...source } },
  apps: { kind: 'marathon', marathon: { ...marathon.settings, user: 'services', ...source } },
  closed: { kind: 'marathon', marathon: unconfigured.marathon.settings },
}
const { run: runProcess, runHere, directory, remove } = createCommandLine('')
// The build runs as the service's user, who must be able to reach the data directory.
chmodSync(directory, 0o711)
const start = (password: string) =>
  startWaiter({
    args: ['--nodes', '1', '--workers', '1'],
    dataDirectory: join(directory, 'data'),
    config: { 'scheduler-config': { platforms }, 'password-store-config': { configured: { passwords: [password] } } },
  })
let waiter = await start('the first configured password')
const run = (args: readonly string[]) => runHere(args, { url: waiter.url })
t.teardown(async () => {
  await waiter.stop()
  for (const double of [cluster, mesos, marathon, unconfigured]) await double[Symbol.asyncDispose]()
  balancer.close()
  remove()
})

const REMOTE = ['pods', 'tasks', 'apps'] as const
const LONG_NAME = `${'ü'.repeat(80)}/text`
const get = (token: string, path = '/') => waiter.request({ path, headers: { host: `${token}.localhost` } })
const signatureOf = ({ authorization }: { authorization: string }): string =>
  Buffer.from(authorization.slice('Basic '.length), 'base64').toString().slice('release:'.length)

function write(token: string, scheduler: string, files: Files, keys: object = {}): string {
  // All pods of the test double share this machine's ports, so each listens on its own address.
  const env = [{ name: 'HOST', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } }]
  const own =
    scheduler === 'pods'
      ? { 'pod-template': { spec: { containers: [{ name: 'app', env }] } } }
      : { env: { HOST: '127.0.0.1' } }
  const file = JSON.stringify({ scheduler, cpus: 0.1, mem: 128, ...own, ...keys })
  return writeFiles(join(directory, token), { ...files, 'waiter-app.yaml': file })
}

async function deploy(token: string) {
  const { code, stdout, stderr } = await run(['deploy', token, '--json', '--watch-secs', '0'])
  return { code, stderr, ...JSON.parse(stdout) }
}

for (const platform of REMOTE) {
  t.test(
    `${platform} run a folder, and a rollback runs its earlier files`,
    platform === 'apps' ? long() : {},
    async t => {
      const token = `shop-${platform}`
      const server = `const fs = require('fs'); fs.writeFileSync('note', '')
      require('http').createServer((_, s) => s.end(fs.readFileSync('link') + process.env.WAITER_RELEASE))
        .listen(process.env.PORT, process.env.POD_IP ?? process.env.HOST)`
      const files = { 'server.js': server, start: '#!/bin/sh\nexec node server.js\n', [LONG_NAME]: 'one ' }
      const folder = write(token, platform, files, { cmd: './start' })
      chmodSync(join(folder, 'start'), 0o755)
      symlinkSync(LONG_NAME, join(folder, 'link'))
      const first = await deploy(token)
      t.equal(first.code, 0, 'it serves', first)
      t.equal((await get(token)).text, `one ${first.release}`)
      writeFiles(folder, { [LONG_NAME]: 'two ' })
      const second = await deploy(token)
      t.equal((await get(token)).text, `two ${second.release}`)
      rmSync(folder, { recursive: true })
      t.has(await run(['rollback', token, '--wait-timeout', '60']), { code: 0 })
      t.equal((await get(token)).text, `one ${first.release}`)
    },
  )

  t.test(`${platform} serve a static site, and none of their own files`, async t => {
    const token = `site-${platform}`
    write(token, platform, { 'index.html': 'Welcome' })
    const result = await deploy(token)
    t.equal(result.code, 0, 'it serves', result)
    t.equal((await get(token)).text, 'Welcome')
    for (const path of ['/stderr', '/release.tar.gz']) t.equal((await get(token, path)).status, 404, path)
  })

  t.test(`${platform} explain a failed download`, async t => {
    t.teardown(() => {
      fault = 'none'
    })
    const gone =
      platform === 'pods'
        ? /answered 404: No reachable host has/
        : /cannot download the release.*deploy its folder again/s
    for (const [kind, reason] of [['damaged', /the bytes have another hash/] as const, ['gone', gone] as const]) {
      const token = `${kind}-${platform}`
      fault = kind
      write(token, platform, { 'index.html': token })
      const { code, stderr } = await deploy(token)
      t.equal(code, 1)
      t.match(stderr, reason)
      const shown = [stderr, (await get(token)).text, (await run(['logs', token])).stdout].join()
      t.notOk(downloads.map(signatureOf).some(signature => shown.includes(signature)))
      await run(['delete', token])
    }
  })
}

t.test('a signature opens one release only, and appears in no answer or log', async t => {
  const [one] = downloads
  const other = downloads.find(({ path }) => path !== one!.path)!
  const statusOf = async (path: string, authorization: string) =>
    (await waiter.request({ path, headers: { authorization } })).status
  t.equal(await statusOf(one!.path, one!.authorization), 200)
  t.equal(await statusOf(other.path, one!.authorization), 404)
  t.equal(await statusOf(one!.path, `Basic ${btoa(`release:${one!.path.slice(-64)}`)}`), 404)
  t.equal((await waiter.request({ path: one!.path })).status, 404)
  const ids: string[] = (await waiter.api('/apps')).map((app: Record<string, string>) => app['service-id'])
  const paths = ['/state', '/settings', ...ids.flatMap(id => [`/apps/${id}`, `/state/${id}`, `/logs?service-id=${id}`])]
  const texts = await Promise.all(paths.map(async path => (await waiter.request({ path })).text))
  const files = globSync(join(waiter.dataDirectory, '**/*.log')).map(path => readFileSync(path, 'utf8'))
  t.match(files.join(), one!.path, 'the request log has the downloads')
  const shown = [...texts, ...files, waiter.log(), waiter.stdout()].join()
  t.match(shown, /Fetching URI 'http:\/\/release:\*+@/)
  t.notOk(downloads.map(signatureOf).some(signature => shown.includes(signature)))
})

t.test('waiter deploy refuses before the upload what a platform cannot run', async t => {
  const cases = [
    ['tasks', { build: 'true' }, /on the platform tasks cannot use a build.*an image.*build: false/],
    ['apps', { 'data-directory': true }, /is not available on the platform apps/],
    ['closed', {}, /not available on the platform closed.*release-url.*Set scheduler to hosts/],
  ] as const
  for (const [platform, keys, reason] of cases) {
    write('refused', platform, { 'index.html': 'Hello' }, keys)
    const { code, stderr } = await deploy('refused')
    t.not(code, 0)
    t.match(stderr, reason)
    t.notMatch(stderr, /Uploading/)
  }
})

t.test('a token cannot take the result of a build to another platform', long(), async t => {
  for (const [from, scheduler] of [
    ['hosts', 'pods'],
    ['pods', 'hosts'],
    ['pods', 'tasks'],
  ] as const) {
    write(`built-${from}`, from, { 'index.html': 'Hello' }, { build: 'true' })
    t.has(await deploy(`built-${from}`), { code: 0 })
    const path = `/token?token=built-${from}`
    const body = JSON.stringify({ ...(await waiter.api(path)), scheduler })
    const text = scheduler === 'tasks' ? /cannot use a build/ : /built on another kind of platform/
    t.match(await waiter.request({ method: 'POST', path, body }), { status: 400, text })
  }
})

t.test('pods build a folder, run its release step once, and run a command in its files', async t => {
  const server = `require('http').createServer((_, s) => s.end(require('fs').readFileSync('made')))
    .listen(process.env.PORT, process.env.POD_IP)`
  const keys = {
    cmd: '$WAITER_NODE server.js',
    build: 'echo "$KEY,$OTHER,$WAITER_PASSWORD."; printf built > made',
    'release-cmd': 'printf " released" >> made; echo migrated',
  }
  const waiterWith = (stdin: string, ...args: string[]) => runHere(args, { url: waiter.url, stdin })
  write('full', 'pods', { 'server.js': server }, keys)
  t.match(await deploy('full'), { code: 0, built: true, stderr: /\| ,,\.\n.*migrated/s })
  t.equal((await get('full')).text, 'built released')
  t.match(await deploy('full'), { code: 0, built: false }, 'the same inputs are built once')
  for (const name of ['KEY', 'OTHER']) await waiterWith(`value-of-${name}`, 'secrets', 'set', 'full', name)
  const command = await runProcess(['run', 'full', '--', 'cat made -; echo $KEY >&2; exit 3'], {
    url: waiter.url,
    stdin: '!',
  })
  t.strictSame(command, { code: 3, stdout: 'built released!', stderr: 'value-of-KEY\n' })
  t.match((await run(['logs', 'full', '--release'])).stdout, 'migrated', 'the output outlives its pod')

  write('full', 'pods', {}, { ...keys, build: `${keys.build}; no-such-program`, 'build-secrets': ['KEY'] })
  t.match(await deploy('full'), { code: 1, stderr: /\| \*\*\*,,\.\n.*code 127.*not in the image node/s })
  write('full', 'pods', {}, { ...keys, version: '2', build: 'true', 'release-cmd': 'exit 4' })
  t.match(await deploy('full'), { code: 1, stderr: /release step failed.*code 4/s })
  t.equal((await get('full')).text, 'built released')
  const isTask = (pod: { metadata: { labels?: object } }): boolean => 'waiter/task' in (pod.metadata.labels ?? {})
  await cluster.until(() => !cluster.pods().some(isTask), 'the pods of the tasks to be gone')
})

t.test('a pod that starts after a rotation of the cluster secret still gets its release', async t => {
  write('kept', 'pods', { 'index.html': 'Kept' }, { 'min-instances': 1, 'idle-timeout-mins': 0 })
  const { release } = await deploy('kept')
  await waiter.stop()
  waiter = await start('the second configured password')
  const isOfSite = (pod: object): boolean => JSON.stringify(pod).includes(release)
  const before = cluster.pods().filter(isOfSite)
  t.ok(before.length > 0)
  for (const pod of before) cluster.evict(pod, 'The node was low on memory')
  const isReplacement = (pod: (typeof before)[number]): boolean =>
    isOfSite(pod) && pod.status.phase === 'Running' && !before.some(one => one.metadata.uid === pod.metadata.uid)
  await cluster.until(() => cluster.pods().some(isReplacement), 'a new pod from the old template')
  t.equal((await get('kept')).text, 'Kept')
})
