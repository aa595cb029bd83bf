// Tasks, release steps and builds as real pods. The tutorial covers them in every run; these tests take minutes.
import { randomUUID } from 'node:crypto'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import { startPostgresServer } from '@waiter/testkit/postgres'
import { createExampleDefinition, followTask, taskContract } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { openScheduler } from '../../packages/drivers/test/kubernetes/open-scheduler.ts'
import { createTaskOptions } from '../../packages/drivers/test/support/pod-tasks.ts'
import { TestNamespace } from '../platforms/kubernetes/test-namespace.ts'
import { controlPidOf, untilLed } from '../support/control-nodes.ts'
import { composeMigration } from '../support/django-shop.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { startTraffic } from '../support/traffic.ts'
import { ADDRESS, forward, lacksDjango } from './django.ts'
import { get, IMAGES, kubectl } from './fixture.ts'
import { pushNodeImage, pushPythonImage } from './images/language-images.ts'
import { listPods } from './installation.ts'

const PATIENT = { timeoutMs: 120_000, everyMs: 500 }
const LONG = { skip: SKIPS_LONG_TESTS, timeout: 900_000 }
const skipsDjango = SKIPS_LONG_TESTS || lacksDjango()

t.setTimeout(1_200_000)

function openNamespace(test: Test, stop: () => unknown): TestNamespace {
  const namespace = new TestNamespace()
  test.teardown(async () => {
    await stop()
    await namespace.empty()
    namespace[Symbol.dispose]()
  })
  return namespace
}

t.test('pods keep the contract of tasks, in a restricted namespace', LONG, async t => {
  const namespace = openNamespace(t, () => leader.stop())
  await kubectl(['label', '--overwrite', 'namespace', namespace.name, 'pod-security.kubernetes.io/enforce=restricted'])
  const leader = await openScheduler(
    { kubeconfigPath: namespace.kubeconfig },
    1,
    createTaskOptions(await pushNodeImage()),
  )
  const tasks = leader.scheduler.tasks!
  const template = { spec: { securityContext: { runAsUser: 1000 } } }
  const define = (image: string) =>
    createExampleDefinition('s-shop', '', {
      image,
      cpus: 0.01,
      mem: 64,
      env: { GREETING: 'hello' },
      'pod-template': template,
    })
  const place = 'platform:kubernetes'
  for (const { title, run } of taskContract({ definition: define(IMAGES.waiter), place, open: () => tasks }))
    await t.resolves(run(), title)
  const outcomeOf = async (image: string, command: string) => {
    const task = { id: randomUUID(), place }
    await tasks.start(task, { definition: define(image), command, timeMsMax: 60_000 })
    return await followTask(tasks, task)
  }
  t.match(await outcomeOf(IMAGES.shell, 'sleep 600 & echo busybox'), { stdout: 'busybox\n', state: { exitCode: 0 } })
  t.match(await outcomeOf(IMAGES.shell, 'node -e "Buffer.alloc(3e8, 1)"'), { state: { cause: 'memory-limit' } })
  t.match(await outcomeOf(IMAGES.noShell, 'true'), { state: { cause: 'not-started', message: /needs \/bin\/sh/ } })
})

t.test('Django is built, each migration begins once, and no request fails', { ...LONG, skip: skipsDjango }, async t => {
  const namespace = openNamespace(t, () => waiter.stop())
  await using database = await startPostgresServer()
  const kubernetes = {
    kubeconfig: namespace.kubeconfig,
    'release-url': `http://${ADDRESS}:${await forward(() => waiter.port)}`,
    'release-image': await pushNodeImage(),
    'language-images': { python: await pushPythonImage() },
  }
  const config = { 'scheduler-config': { kind: 'kubernetes', kubernetes } }
  const waiter = await startWaiter({ args: ['--nodes', '3', '--workers', '1'], config })
  const cli = createCommandLine(waiter.url)
  t.teardown(cli.remove)
  const folder = join(cli.directory, 'shop')
  cpSync('test/applications/django-shop', folder, { recursive: true })
  const env = { DATABASE_HOST: ADDRESS, DATABASE_PORT: String(await forward(() => database.port)) }
  writeFiles(folder, {
    Procfile:
      'release: python manage.py migrate && python manage.py collectstatic --noinput\nweb: exec gunicorn shop.wsgi',
    'requirements.txt': 'Django\npsycopg2\n',
    // The long migration outlasts the fallback period.
    'waiter-app.yaml': {
      cpus: 0.05,
      mem: 256,
      'min-instances': 2,
      'max-instances': 2,
      'health-check-url': '/',
      'fallback-period-secs': 60,
      env,
    },
  })
  const deploy = (version: number, sql = 'select 1') => {
    database.query(`create sequence if not exists begun_${version}`)
    const migration = composeMigration(version, version === 1 ? undefined : version - 1, sql)
    writeFiles(folder, { 'assets/version.txt': String(version), [`shop/migrations/m${version}.py`]: migration })
    return cli.runHere(['deploy', 'shop', '--watch-secs', '0', '--wait-timeout', '180'])
  }
  const countBegun = (version: number): number =>
    Number(database.query(`select case when is_called then last_value else 0 end from begun_${version}`))
  const ask = async (path = '/') => (await waiter.request({ path, headers: { 'x-waiter-token': 'shop' } })).text
  const untilServed = (version: number) =>
    eventually(async () => (await ask()) === String(version) || undefined, `version ${version}`, PATIENT)
  const listTaskPods = async (): Promise<{ metadata: { name: string }; status: { phase: string } }[]> =>
    (await get('pods', `--namespace=${namespace.name}`, '--selector=waiter/task')).items
  const killLeader = async (): Promise<void> => {
    const { leaderId, term } = await untilLed(waiter)
    process.kill(controlPidOf(waiter, leaderId), 'SIGKILL')
    await untilLed(waiter, term)
  }

  t.match(await deploy(1), { code: 0, stderr: /build succeeded.*Applying shop\.m1/s }, 'the first deployment')
  const stopTraffic = await startTraffic('shop', () => [waiter])
  t.teardown(async () => void (await stopTraffic()))

  const failed = await deploy(2, 'select * from missing')
  t.match(failed, { code: 1, stderr: /relation "missing" does not exist.*release step failed/s }, 'a failing migration')
  await untilServed(1)

  database.query('create table gate (id int)')
  const untilGateOpens = 'do $$ begin while not exists (select from gate) loop perform pg_sleep(0.2); end loop; end $$'
  const interrupted = deploy(2, untilGateOpens)
  const findBuild = async () => (await listTaskPods()).find(({ metadata }) => metadata.name.startsWith('build-'))
  const { metadata } = await eventually(findBuild, 'the build to have a pod', PATIENT)
  await killLeader()
  const builds = new Set([metadata.name])
  const untilMigrating = async () => {
    builds.add((await findBuild())?.metadata.name ?? metadata.name)
    return countBegun(2) === 2 || undefined
  }
  await eventually(untilMigrating, 'the migration to begin', PATIENT)
  t.equal(builds.size, 1, 'the new leader goes on with the same build')
  await killLeader()
  database.query('insert into gate values (1)')
  t.match(await interrupted, { code: 0, stderr: /Applying shop\.m2/ }, 'a killed leader during a migration')
  await untilServed(2)

  t.match(await deploy(3, 'select pg_sleep(180)'), { code: 0 }, 'a migration of three minutes')
  await untilServed(3)

  t.match(await cli.runHere(['rollback', 'shop', '--wait']), { code: 0 }, 'a rollback')
  await untilServed(2)

  // After the reboot of a node, new pods must download the code, and the files that `collectstatic` has written.
  const step = await waiter.api('/token-release-step?token=shop')
  const listServing = async () => {
    const pods = await listPods(`--namespace=${namespace.name}`, '--selector=waiter/service')
    return pods.length === 2 && pods.every(pod => pod.isReady) ? pods : undefined
  }
  for (const { name } of await eventually(listServing, 'only the pods of one version', PATIENT)) {
    await kubectl(['delete', 'pod', `--namespace=${namespace.name}`, name])
    await eventually(listServing, 'its replacement', PATIENT)
  }
  await untilServed(2)
  t.has(await waiter.api('/token-release-step?token=shop'), { task: step.task, state: 'succeeded' }, 'new pods')

  const create = 'python manage.py createsuperuser --noinput --username root --email a@example.com'
  t.match(await cli.run(['run', 'shop', '--', create]), { code: 0, stdout: /Superuser created/ })
  t.equal(await ask('/administrators'), 'root')

  const { served, failures } = await stopTraffic()
  t.comment(`${served} requests`)
  t.strictSame(failures, [])
  t.strictSame([1, 2, 3].map(countBegun), [1, 2, 1], 'version 2 was deployed twice')
  await eventually(async () => (await listTaskPods()).length === 0 || undefined, 'no pod of a task', PATIENT)
})
