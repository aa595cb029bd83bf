// What only a real kubelet and API server can show about pod templates, imports, releases and secrets.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { TestNamespace } from '../platforms/kubernetes/test-namespace.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { apply, get, IMAGES, kubectl } from './fixture.ts'
import { CONTROL_PLANE_HOST, NETWORKS } from './layout.ts'

/** The address at which pods reach this process. */
const ADDRESS = NETWORKS.ipv4.host(CONTROL_PLANE_HOST)
/** Answers with its variables, its arguments, its capabilities, and the file that the request names. */
const SERVER = `const read = path => require('fs').readFileSync(path, 'utf8')
process.on('SIGTERM', () => process.exit())
require('http').createServer(({ headers: { file } }, response) => response.end(JSON.stringify({
  env: process.env, args: process.argv.slice(1), status: read('/proc/self/status'), file: file && read(file),
}))).listen(process.env.PORT)`
const LIMITS = { limits: { cpu: '500m' } }

const namespace = new TestNamespace()
const inNamespace = `--namespace=${namespace.name}`
/** Stands for the routers' Service, from which pods download releases. */
const forwarder = createServer(client => pipeline(client, connect(waiter.port, '127.0.0.1'), client, () => undefined))
await once(forwarder.listen(0, ADDRESS), 'listening')
const kubernetes = {
  kubeconfig: namespace.kubeconfig,
  'release-url': `http://${ADDRESS}:${(forwarder.address() as AddressInfo).port}`,
  'release-image': IMAGES.shell,
  'extra-pod-fields': ['spec.hostname'],
  access: [{ users: ['*'], secrets: ['db'], 'service-accounts': ['default'] }],
}
const waiter = await startWaiter({ config: { 'scheduler-config': { kind: 'kubernetes', kubernetes } } })
const { runHere, directory, remove } = createCommandLine('')
t.teardown(async () => {
  await waiter.stop()
  forwarder.close()
  remove()
  namespace[Symbol.dispose]()
})
t.setTimeout(TEST_MS_MAX)
t.jobs = 4

const core = (kind: string, name: string) => ({ apiVersion: 'v1', kind, metadata: { name, namespace: namespace.name } })
await apply(
  { ...core('ResourceQuota', 'cpu'), spec: { hard: { 'limits.cpu': '10' } } },
  { ...core('Secret', 'db'), stringData: { password: 'hunter2' } },
)
await kubectl(['wait', inNamespace, '--for=jsonpath={.status.hard}', 'resourcequota/cpu'])

async function run(args: readonly string[], stdin = ''): Promise<string> {
  const { code, stdout, stderr } = await runHere(args, { url: waiter.url, stdin })
  if (code !== 0) throw new Error(`waiter ${args.join(' ')} ended with ${code}: ${stderr}`)
  return stdout
}

async function ask(token: string, file?: string) {
  const { status, text } = await waiter.request({
    path: '/',
    headers: { 'x-waiter-token': token, ...(file && { file }) },
  })
  if (status !== 200) throw new Error(`${token} answered ${status}: ${text}`)
  return JSON.parse(text)
}

function write(token: string, app: object, spec: object = {}): Promise<string> {
  const containers = [{ name: 'app', command: ['node', '-e', SERVER], ...app }]
  const body = { token, version: '1', image: IMAGES.noShell, cpus: 0.01, mem: 128 }
  return run(['apply', '-f', '-'], JSON.stringify({ ...body, 'pod-template': { spec: { ...spec, containers } } }))
}

t.test('under a quota on limits.cpu, the error names the missing field', async t => {
  await write('unlimited', {})
  await t.rejects(ask('unlimited'), /answered 503.*set resources.limits.cpu of the container app in pod-template/s)
})

t.test('a pod gets a CPU limit, a projected volume, stricter settings and an extra field', async t => {
  const sources = [{ secret: { name: 'db' } }, { serviceAccountToken: { path: 'token', audience: 'vault' } }]
  const securityContext = { runAsUser: 1000, runAsNonRoot: true, capabilities: { drop: ['ALL'] } }
  await write(
    'strict',
    { resources: LIMITS, securityContext, volumeMounts: [{ name: 'keys', mountPath: '/keys' }] },
    { hostname: 'chosen', volumes: [{ name: 'keys', projected: { sources } }] },
  )
  const { file, status, env } = await ask('strict', '/keys/password')
  t.strictSame([file, env.HOSTNAME], ['hunter2', 'chosen'])
  t.match(status, /^CapBnd:\s+0+$/m)
  const [, claims = ''] = (await ask('strict', '/keys/token')).file.split('.')
  t.strictSame(JSON.parse(Buffer.from(claims, 'base64url').toString()).aud, ['vault'])
  const { items } = await get(inNamespace, 'pods', '--field-selector=status.phase=Running')
  const pod = items.find(({ spec }: { spec: { hostname?: string } }) => spec.hostname === 'chosen')
  t.equal(pod.spec.containers[0].resources.limits.cpu, '500m')
})

t.test('an imported Service runs without a shell, and its references are expanded', async t => {
  const container = {
    image: IMAGES.noShell,
    command: ['node', '-e', SERVER],
    args: ['$(DB_HOST):$(PORT)'],
    env: [
      { name: 'DB_HOST', value: 'db' },
      { name: 'DB_PASSWORD', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } },
      { name: 'DB_URL', value: 'postgres://shop:$(DB_PASSWORD)@$(DB_HOST)/$$(DB_HOST)' },
      { name: 'spring.profiles.active', value: '$(DB_HOST)' },
    ],
    resources: { requests: { cpu: '10m' }, limits: { cpu: 0.5, memory: '128Mi' } },
  }
  const service = { apiVersion: 'serving.knative.dev/v1', kind: 'Service', metadata: { name: 'imported' } }
  const text = JSON.stringify({ ...service, spec: { template: { spec: { containers: [container] } } } })
  await run(['apply', '-f', '-'], await run(['import', '-'], text))
  const { env, args } = await ask('imported')
  t.strictSame(
    [env.DB_URL, env['spring.profiles.active'], args],
    ['postgres://shop:hunter2@db/$(DB_HOST)', 'db', ['db:8080']],
  )
})

t.test('a deployed folder runs as a pod, and gets each new value of a secret', async t => {
  const template = { spec: { containers: [{ name: 'app', resources: LIMITS }] } }
  // The shell stays, and the grace period outlasts the test.
  const stop = { cmd: 'node server.js; true', 'termination-grace-period-secs': 300 }
  const app = { ...stop, cpus: 0.01, mem: 128, 'min-instances': 1, 'pod-template': template }
  writeFiles(join(directory, 'folder'), { 'server.js': SERVER, note: 'packed', 'waiter-app.yaml': JSON.stringify(app) })
  await run(['deploy', 'folder', '--watch-secs', '0'])
  t.equal((await ask('folder', 'note')).file, 'packed')
  for (const value of ['first $(PORT)', 'second']) {
    await run(['secrets', 'set', 'folder', 'API_KEY'], value)
    const hasValue = async () => (await ask('folder')).env.API_KEY === value || undefined
    await eventually(hasValue, `a pod with the secret ${value}`, { everyMs: 500, timeoutMs: 90_000 })
  }
  t.notMatch(JSON.stringify(await get(inNamespace, 'pods,replicasets')), /"second"/, 'only the Secret has the value')
  await run(['delete', 'folder', '--in-use'])
  const isGone = async () => !(await kubectl(['get', inNamespace, 'secrets'])).includes('waiter-secrets-') || undefined
  await eventually(isGone, 'the Secret to be deleted with its ReplicaSet', { everyMs: 1_000, timeoutMs: 60_000 })
  const hasEnded = async () => !JSON.stringify(await get(inNamespace, 'pods')).includes('server.js; true') || undefined
  await eventually(hasEnded, 'SIGTERM to reach the server', { everyMs: 1_000, timeoutMs: 60_000 })
})
