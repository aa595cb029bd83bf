/**
 * Follows docs/operations/kubernetes-install.md, and the openings of the guides that need Kubernetes.
 * `installation.ts` has already run the `helm install`.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { missingLines, readExamples } from '../support/console-examples.ts'
import { run } from '../support/namespaces/commands.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { apply, findWaiter, get, helm, IMAGES, kubectl, pushImage } from './fixture.ts'

const OBJECT_FILE = 'examples/kubernetes/web.yaml'
const NGINX = 'registry.test/nginx:stable'
const POLL = { everyMs: 1_000, timeoutMs: 120_000 }
const serve = (text: string, port: string): string =>
  `require('node:http').createServer((_, response) => response.end(${text})).listen(${port})`

t.setTimeout(TEST_MS_MAX)
t.jobs = 2
const examples = readExamples(readFileSync('docs/operations/kubernetes-install.md', 'utf8'))
const indexOf = (start: string): number => examples.findIndex(({ command }) => command.startsWith(start))

/** Runs the commands in one shell, which ends at the first failure and then stops its background jobs. */
function follow(commands: readonly string[]): Promise<string> {
  return run('bash', ['-ec', ["trap 'jobs -p | xargs -r kill' EXIT", ...commands].join('\n')])
}

/** Returns a guide's first block in a language. Other files share the installation, so `shop` gets the guide's name. */
function readOpening(guide: string, language: string): string {
  const [, rest = ''] = readFileSync(`docs/guides/${guide}.md`, 'utf8').split(`\`\`\`${language}\n`)
  return rest.slice(0, rest.indexOf('```')).replaceAll('shop', guide)
}

t.test('the commands after the installation lead to a first response', { timeout: TEST_MS_MAX }, async t => {
  // The cluster reaches no public registry, so another image stands in for nginx.
  const page = JSON.stringify('<title>Welcome to nginx!</title>\n')
  await pushImage(NGINX, { from: IMAGES.shell, config: { Cmd: ['node', '-e', serve(page, '80')] } })
  const file = join(t.testdir(), 'web.yaml')
  writeFileSync(file, readFileSync(OBJECT_FILE, 'utf8').replace('image: nginx:stable', `image: ${NGINX}`))
  t.teardown(() => kubectl(['delete', '--ignore-not-found', `--filename=${OBJECT_FILE}`]))

  const steps = examples.slice(indexOf('helm install') + 1, indexOf('curl') + 1)
  const printed = await follow(steps.map(({ command }) => command.replace(OBJECT_FILE, `'${file}'`)))
  const documented = steps.flatMap(({ output }) => output)
  t.strictSame([documented.length, missingLines(documented, printed)], [2, []], printed)
})

t.test(
  'the installation matches its manifests, and gets a user and a grant without a restart',
  { timeout: TEST_MS_MAX },
  async t => {
    const diff = async (): Promise<string> =>
      kubectl(['diff', '--filename=-'], { input: await helm(['get', 'manifest', 'waiter', '--namespace=waiter']) })
    const listStarts = async (): Promise<string[]> => {
      const { items } = await get('pods', '--namespace=waiter', '--selector=app.kubernetes.io/component')
      return items.map(
        ({ status }: { status: { containerStatuses: { containerID: string }[] } }) =>
          status.containerStatuses[0]?.containerID,
      )
    }
    t.equal(await diff(), '')
    const before = await listStarts()
    const { url, key: adminKey } = await findWaiter()
    const call = (key: string, path: string, init: RequestInit = {}) =>
      fetch(url + path, { ...init, headers: { authorization: `Bearer ${key}`, 'x-waiter-token': 'guide' } })

    const steps = examples.slice(indexOf('alice='), indexOf('helm upgrade') + 1).map(({ command }) => command)
    const key = (await follow([...steps, 'echo "$alice"'])).trim().split('\n').at(-1) as string
    const metadata = { name: 'alice.db', namespace: 'waiter-services' }
    await apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData: { password: 'granted' } })
    const env = [{ name: 'DB', valueFrom: { secretKeyRef: { name: 'alice.db', key: 'password' } } }]
    const token = {
      ...{ name: 'guide', version: '1', 'run-as-user': 'alice', image: IMAGES.shell, cpus: 0.01, mem: 128 },
      cmd: `exec node -e "${serve('process.env.DB', 'process.env.PORT')}"`,
      'pod-template': { spec: { containers: [{ name: 'app', env }] } },
    }
    const succeed = async (path: string, init?: RequestInit): Promise<string> => {
      const response = await call(key, path, init)
      const text = await response.text()
      if (!response.ok) throw new Error(`${response.status} ${text}`)
      return text
    }
    await eventually(() => succeed('/token', { method: 'POST', body: JSON.stringify(token) }), 'the new user', POLL)
    t.teardown(() => call(adminKey, '/token', { method: 'DELETE' }))
    t.equal(await eventually(() => succeed('/db'), 'the new grant', POLL), 'granted')
    t.strictSame(await listStarts(), before, 'no container was restarted')
  },
)

t.test('the guide to objects opens with one that becomes ready', { timeout: TEST_MS_MAX }, async t => {
  const guide = 'kubernetes-objects'
  const folder = t.testdir({ [`${guide}.yaml`]: readOpening(guide, 'yaml').replace(/(?<=image: ).*/, IMAGES.shell) })
  t.teardown(() => kubectl(['delete', '--ignore-not-found', '--namespace=default', `waitertoken/${guide}`]))
  t.match(await follow([`cd '${folder}'`, readOpening(guide, 'sh')]), /^kubernetes-objects .* True +Idle /m)
})

t.test('the guide to Knative opens with commands that make a token', { timeout: TEST_MS_MAX }, async t => {
  const { url, key } = await findWaiter()
  const service = {
    apiVersion: 'serving.knative.dev/v1',
    kind: 'Service',
    metadata: { name: 'from-knative', namespace: 'knative' },
    spec: { template: { spec: { containers: [{ image: IMAGES.shell }] } } },
  }
  const home = t.testdir({ 'services.json': JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [service] }) })
  const config = { clusters: [{ name: 'local', url }], http: { auth: { type: 'bearer', bearer: { key } } } }
  writeFileSync(join(home, '.waiter.json'), JSON.stringify(config), { mode: 0o600 })
  const callToken = (method: string) =>
    fetch(`${url}/token?token=from-knative`, { method, headers: { authorization: `Bearer ${key}` } })
  t.teardown(() => callToken('DELETE'))
  await follow([
    `export HOME='${home}' PATH="${resolve('node_modules/.bin')}:$PATH"; unset WAITER_URL; cd`,
    // The cluster has no Knative, so a file stands in for its Services.
    'kubectl() { cat services.json; }',
    readOpening('knative', 'sh'),
  ])
  t.match(await (await callToken('GET')).json(), { image: IMAGES.shell, authentication: 'disabled' })
})
