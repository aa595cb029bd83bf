// A team that has only kubectl runs Django on PostgreSQL, in a namespace with strict rules and behind the Ingress.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import { startPostgresServer } from '@waiter/testkit/postgres'
import t from 'tap'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { composeMigration } from '../support/django-shop.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { createLayer } from '../support/namespaces/layers.ts'
import { ADDRESS, forward, lacksDjango } from './django.ts'
import { apply, createNamespace, get, kubectl, pushImage } from './fixture.ts'
import { pushPythonImage } from './images/language-images.ts'
import { type Answer, type Ingress, LACKS_TRAEFIK, openIngress } from './ingress.ts'
import { REGISTRY } from './layout.ts'

const LONG = { skip: SKIPS_LONG_TESTS || LACKS_TRAEFIK || lacksDjango(), timeout: 900_000 }
const WAIT = { everyMs: 500, timeoutMs: 120_000 }
const HOST = 'shop.apps.example.com'
const PAUSE_MS = 200
const USER = { username: 'alice', password: 'only for tests' }
/** The SQL of the migration that each version adds. */
const MIGRATIONS = ['select 1', 'select pg_sleep(5)', 'select * from missing']
const SEED = `from django.contrib.auth.models import User
User.objects.exists() or User.objects.create_user("${USER.username}", password="${USER.password}")`

t.setTimeout(LONG.timeout)
t.test('a user stays logged in through a migration, a failing one and a return', LONG, async t => {
  await using ingress = await openIngress()
  await using database = await startPostgresServer()
  await using namespace = await createNamespace('shop', 'restricted')
  await Promise.all([pushShopImages(), prepareNamespace(namespace.name)])
  for (const version of [1, 2, 3]) database.query(`create sequence begun_${version}`)
  const metadata = { name: 'shop', namespace: namespace.name }
  const stringData = { DATABASE_HOST: ADDRESS, DATABASE_PORT: String(await forward(() => database.port)) }
  const object = [`--namespace=${namespace.name}`, 'wt/shop']
  const deploy = async (version: number, condition: string): Promise<void> => {
    const items = [{ apiVersion: 'v1', kind: 'Secret', metadata, stringData }, describeShop(metadata, version)]
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items })
    await kubectl(['apply', '--as=developer', '--filename=-'], { input })
    await kubectl(['wait', ...object, `--for=condition=${condition}`, '--timeout=120s']).catch(async () => {
      throw new Error(`The object is not ${condition}:\n${await kubectl(['describe', ...object])}`)
    })
  }

  await deploy(1, 'Ready')
  t.has(await ingress.ask(`https://${HOST}/`), { status: 302, headers: { location: '/accounts/login/?next=/' } })
  const post = await logIn(ingress)
  t.equal(await post(), '200 1')
  const answers: Promise<string>[] = []
  using traffic = setInterval(() => answers.push(post()), PAUSE_MS)

  await deploy(2, 'Ready')
  t.equal(await post(), '200 2', 'a migration')
  await deploy(3, 'Stalled')
  t.has((await get(...object)).status.conditions[0], { type: 'Ready', reason: 'ReleaseStepFailed' })
  const output = await eventually(async () => (await get(...object)).status.output, 'the output of the step', WAIT)
  t.match(output, 'relation "missing" does not exist')
  t.equal(await post(), '200 2', 'a failing migration')
  await deploy(2, 'Ready')
  t.equal(await post(), '200 2', 'the return to the image that serves')
  await deploy(1, 'Ready')
  t.equal(await post(), '200 1', 'the return to the first image')

  clearInterval(traffic)
  t.strictSame([...new Set(await Promise.all(answers))], ['200 1', '200 2'], 'no request has failed')
  t.comment(`${answers.length} requests were sent`)
  for (const version of [1, 2, 3])
    t.equal(Number(database.query(`select last_value from begun_${version} where is_called`)), 1, 'one run')
})

function describeShop(metadata: object, version: number): object {
  return {
    apiVersion: OBJECT_API_VERSION,
    kind: OBJECT_KIND,
    metadata: { ...metadata, annotations: { 'waiter/show-output': 'true' } },
    spec: {
      image: `${REGISTRY}/shop:${version}`,
      'release-cmd': 'python3 manage.py migrate && python3 manage.py shell <seed.py',
      'auto-tune': true,
      'concurrency-level': 250,
      authentication: 'disabled',
      hosts: [HOST],
      'health-check-host': HOST,
      secrets: [{ name: 'shop' }],
    },
  }
}

/** This is the administrator's part. The quota has room for two versions, so a step's pod must go before its instance comes. */
async function prepareNamespace(namespace: string): Promise<void> {
  const metadata = { name: 'team', namespace }
  const hard = { pods: 2, 'requests.cpu': 1, 'requests.memory': '1Gi', 'limits.cpu': 4, 'limits.memory': '1Gi' }
  const limit = { type: 'Container', min: { cpu: '100m', memory: '128Mi' }, max: { cpu: 1, memory: '512Mi' } }
  await apply(
    { apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard } },
    { apiVersion: 'v1', kind: 'LimitRange', metadata, spec: { limits: [limit] } },
  )
  await kubectl([`--namespace=${namespace}`, 'create', 'rolebinding', 'team', '--clusterrole=edit', '--user=developer'])
  await kubectl([`--namespace=${namespace}`, 'apply', '--kustomize=deploy/kubernetes/object-namespace'])
  await kubectl(['label', 'namespace', namespace, 'waiter.internal/objects=true'])
}

/** Each image is the one before it with a further migration. */
async function pushShopImages(): Promise<void> {
  const config = {
    ...{ User: '1000', WorkingDir: '/shop', Cmd: ['gunicorn', '--bind=:8080', 'shop.wsgi'] },
    Env: ['PATH=/usr/bin', 'DJANGO_SETTINGS_MODULE=shop.login_settings'],
  }
  let from = (await pushPythonImage()).replace(/@.*/, '')
  for (const [previous, sql] of MIGRATIONS.entries()) {
    const version = previous + 1
    const layer = await createLayer(root => {
      cpSync('test/applications/django-shop', join(root, 'shop'), { recursive: true })
      writeFiles(join(root, 'shop'), {
        'seed.py': SEED,
        'collected/version.txt': String(version),
        [`shop/migrations/m${version}.py`]: composeMigration(version, previous || undefined, sql),
      })
    })
    const image = `${REGISTRY}/shop:${version}`
    await pushImage(image, { from, layers: [layer], config })
    from = image
  }
}

/** Fills in Django's form. Returns a function that sends a POST in that session; no proxy can hide its failure by a retry. */
async function logIn({ ask, tls }: Ingress): Promise<() => Promise<string>> {
  const origin = `https://${HOST}:${tls.port}`
  const post = (path: string, previous: Answer, fields = {}): Promise<Answer> => {
    const cookie = previous.headers['set-cookie']?.map(line => line.split(';')[0]).join('; ') ?? ''
    const headers = { cookie, origin, referer: `${origin}/`, 'content-type': 'application/x-www-form-urlencoded' }
    const form = new URLSearchParams({ ...fields, csrfmiddlewaretoken: /csrftoken=(\w+)/.exec(cookie)?.[1] ?? '' })
    return ask(origin + path, { method: 'POST', headers }, String(form))
  }
  const session = await post('/accounts/login/', await ask(`${origin}/accounts/login/`), USER)
  if (session.status !== 302) throw new Error(`The login has failed: ${session.status} ${session.text}`)
  return () => post('/', session).then(({ status, text }) => `${status} ${text}`, String)
}
