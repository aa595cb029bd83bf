import type { JsonObject } from '@waiter/documents'
import t from 'tap'
import type { Files } from './support/folders.ts'
import { DJANGO, deploy, flask, node } from './support/needs.ts'
import { planFiles } from './support/plans.ts'
import { composeBody } from './support/tokens.ts'

t.test('work outside of requests gets the keys that let it run', async t => {
  const cron = node('node-cron', "require('node-cron').schedule('0 3 * * *', report)")
  const tasks = { 'requirements.txt': 'fastapi', 'main.py': 'app = FastAPI()\ntasks.add_task(mail)' }
  const rows: readonly (readonly [Files, JsonObject, string])[] = [
    [cron, {}, 'true,1,,30'],
    [cron, { 'always-on': false }, 'false,1,,30'],
    [cron, { schedule: [] }, ',1,,30'],
    [cron, { 'busy-check': '/busy' }, 'true,1,,30'],
    [node('node-cron'), {}, ',,,30'],
    [flask('BackgroundScheduler().start()', 'APScheduler'), {}, 'true,1,,30'],
    [flask('BlockingScheduler().start()', 'APScheduler'), {}, ',,,30'],
    [node('bullmq', "new Worker('mails', send)"), {}, 'true,,,30'],
    [tasks, {}, ',,900,300'],
    [tasks, { 'single-instance': true }, ',,900,30'],
    [tasks, { 'busy-check': '/busy' }, ',,,30'],
    [flask('Thread(target=mail).start()'), {}, ',,900,30'],
  ]
  for (const [files, keys, expected] of rows) {
    const { body } = await deploy(t, files, keys)
    const found = ['always-on', 'max-instances', 'keep-warm-secs', 'termination-grace-period-secs'].map(
      key => body[key],
    )
    t.equal(found.join(), expected, JSON.stringify([files, keys]))
  }
  await t.rejects(deploy(t, cron, { 'run-as-user': '*' }), /always-on: false/)
})

t.test('the keys for work outside of requests go with that work, unless the owner has chosen them', async t => {
  const [cron, plain] = [node('node-cron', "require('node-cron')"), node('express')]
  const { body } = await deploy(t, cron)
  t.strictSame((await deploy(t, cron, {}, { stored: body })).body, body)
  const { plan } = await deploy(t, cron)
  const threads = await deploy(t, flask('Thread(target=mail).start()'))
  const rows: readonly (readonly [story: string, stored: JsonObject, Files, JsonObject, string])[] = [
    ['the scheduler goes', body, plain, {}, ',,'],
    ['the threads go', threads.body, flask(), {}, ',,'],
    ['a schedule comes', body, cron, { schedule: [] }, ',1,'],
    ['single-instance comes', { ...body, 'single-instance': true }, cron, {}, 'true,1,'],
    ['an update', { ...body, 'always-on': false, 'max-instances': 3 }, cron, {}, 'false,3,'],
    ['a flag', composeBody({ plan, flagKeys: { 'always-on': true } }), plain, {}, 'true,,'],
  ]
  for (const [story, stored, files, keys, expected] of rows) {
    const next = (await deploy(t, files, keys, { stored })).body
    t.equal([next['always-on'], next['max-instances'], next['keep-warm-secs']].join(), expected, story)
  }
})

t.test('a scheduler counts only in a file that the server may load', async t => {
  const [cron, jobs] = ["require('node-cron').schedule('0 3 * * *', report)", 'BackgroundScheduler().start()']
  const beside = (code: string, scripts = {}): Files => ({
    'package.json': {
      scripts: { start: 'node server.js', jobs: 'node scripts/cron.js', ...scripts },
      dependencies: { 'node-cron': '1' },
    },
    'server.js': code,
    'scripts/cron.js': cron,
  })
  const rows: readonly (readonly [Files, boolean])[] = [
    [beside(''), false],
    [beside("require('./scripts/cron')"), true],
    [beside("import './scripts/cron.js'"), true],
    [beside("readdirSync('./scripts').forEach(load)"), true],
    [beside('', { start: 'npm run jobs & node server.js' }), true],
    [{ ...beside('', { start: 'sh ./run.sh' }), 'run.sh': 'node scripts/cron.js & node server.js' }, true],
    [{ ...node('node-cron'), 'server/plugins/jobs.ts': cron }, true],
    [{ ...node('bullmq', "new Queue('mails')"), 'worker.js': "new Worker('mails', send)" }, false],
    [{ ...flask('', 'APScheduler'), 'clock.py': jobs }, false],
    [{ ...flask('import clock', 'APScheduler'), 'clock.py': jobs }, true],
    [{ ...flask('from lib import (\n  clock,\n)', 'APScheduler'), 'lib/clock.py': jobs }, true],
    [{ ...DJANGO, 'requirements.txt': 'django\napscheduler', 'cart/apps.py': jobs }, true],
  ]
  for (const [files, runs] of rows)
    t.equal((await deploy(t, files)).body['always-on'] === true, runs, JSON.stringify(files))
})

t.test("a Procfile's worker stops the deployment, and the printed line runs it beside the server", async t => {
  const Procfile = 'web: echo served; wait\nworker: echo worked\nconsole: sh'
  const { message } = await planFiles(t, { Procfile }).catch(error => error)
  t.match(message, /Procfile's worker,.*always-on: true.*skip-checks: \[worker\]$/s)
  const { start } = await planFiles(t, { Procfile: /web: .*/.exec(message)![0] })
  t.strictSame(start, { cmd: '(echo worked; kill $$) & echo served; wait' })
  await t.resolves(planFiles(t, { Procfile, 'waiter-app.yaml': 'skip-checks: [worker]' }))
})
