import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { nodeCommand, SILENT } from '../support/commands.ts'
import { FENCE, openScheduler } from '../support/open.ts'

for (const [story, cmd, want] of [
  ['nothing listens', SILENT, { status: null, problem: 'refused' }],
  [
    'the page does not exist',
    nodeCommand('require("node:http").createServer((q,r)=>r.writeHead(404).end()).listen(process.env.PORT0)'),
    { status: 404, problem: null },
  ],
  [
    'no answer comes',
    nodeCommand('require("node:net").createServer(()=>{}).listen(process.env.PORT0)'),
    { status: null, problem: 'timeout' },
  ],
] as const) {
  t.test(`a starting instance reports the result of its latest health check: ${story}`, async t => {
    const { scheduler, view } = await openScheduler(t)
    await scheduler.create(createExampleDefinition('s', cmd, { 'health-check-url': '/up?x=1' }), 1, FENCE)
    const found = await view.until('the finding', () =>
      view.inState('s', 'starting').find(({ findings }) => findings?.check?.problem === want.problem),
    )
    t.strictSame(found.findings?.check, { path: '/up?x=1', port: found.port, ...want })
    const reports = view.history.flatMap(event => (event.kind === 'instance' ? [JSON.stringify(event.instance)] : []))
    const repeated = reports.filter((report, index) => report === reports[index - 1])
    t.strictSame(repeated, [], 'the same finding is reported once, not with every check')
  })
}

/** Answers its health check with 503 while its directory has the file `failing`. */
const OBEDIENT = nodeCommand(
  'const fs=require("node:fs");require("node:http").createServer((q,r)=>{' +
    'r.statusCode=fs.existsSync("failing")?503:200;r.end()}).listen(process.env.PORT0)',
)

t.test(
  'one failed check takes an instance out, the next passed one puts it back; five in a row replace it',
  async t => {
    const { scheduler, view, clock } = await openScheduler(t)
    await scheduler.create(createExampleDefinition('s', OBEDIENT, { 'max-instances': 1 }), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    assert.ok(instance?.logDirectory)
    const failing = join(instance.logDirectory, 'failing')
    writeFileSync(failing, '')
    clock.advance(10_000)
    await view.until('out of service', () => view.inState('s', 'unhealthy').length === 1)
    rmSync(failing)
    await view.untilHealthy('s', 1)
    writeFileSync(failing, '')
    const stop = clock.fastForward(t, 2_000)
    const ended = await view.untilEnded('s', instance.instanceId)
    stop()
    t.match(ended, {
      state: 'failed',
      message: 'Failed 5 health checks in a row',
      endCause: { kind: 'health-checks' },
      flags: ['has-connected'],
    })
    t.match(ended.findings?.check, { path: '/status', port: instance.port, status: 503 })
    const [other] = await view.untilHealthy('s', 1)
    t.not(other?.instanceId, instance.instanceId)
  },
)

t.test('a hung instance is replaced without exceeding the instance limit', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  const once = { 'health-check-max-consecutive-failures': 1 } // each takes its real time
  const stubborn = { ...once, 'max-instances': 1, 'termination-grace-period-secs': 30 }
  await scheduler.create(createExampleDefinition('s', OBEDIENT, stubborn), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  const pid = Number(instance?.extra['shell-scheduler/pid'])
  process.kill(pid, 'SIGSTOP')
  const stop = clock.fastForward(t, 2_000)
  await view.untilEnded('s', String(instance?.instanceId))
  stop()
  await view.untilHealthy('s', 1)
  let running = new Set<string>()
  for (const event of view.history) {
    if (event.kind !== 'instance') continue
    const { instanceId, endedAtMs } = event.instance
    if (endedAtMs === null) running.add(instanceId)
    else running = new Set([...running].filter(id => id !== instanceId))
    t.ok(running.size <= 1, 'the hanging one has ended before the other starts')
  }
})

t.test('if the limit allows, a replacement starts while the failed instance is stopping', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  const once = { 'health-check-max-consecutive-failures': 1 }
  const stubborn = { ...once, 'max-instances': 2, 'termination-grace-period-secs': 300 }
  await scheduler.create(createExampleDefinition('s', OBEDIENT, stubborn), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  process.kill(Number(instance?.extra['shell-scheduler/pid']), 'SIGSTOP')
  // Further jumps could end the grace period before a busy machine has launched the replacement.
  clock.advance(10_000)
  await view.until('another one', () => view.instances('s').length === 2)
  t.match(
    view.instances('s').find(it => it.instanceId === instance?.instanceId),
    { state: 'unhealthy', endedAtMs: null },
  )
  clock.advance(300_000)
})

t.test('health checks send localhost or the configured name as Host', async t => {
  const { scheduler, view } = await openScheduler(t)
  const cmd = nodeCommand(
    'require("node:http").createServer((q,r)=>r.writeHead(q.headers.host===process.env.NAME.replace("PORT",process.env.PORT0)?200:400).end()).listen(process.env.PORT0)',
  )
  await scheduler.create(createExampleDefinition('s', cmd, { env: { NAME: 'localhost:PORT' } }), 1, FENCE)
  const named = { 'health-check-host': 'shop.example.com', env: { NAME: 'shop.example.com' } }
  await scheduler.create(createExampleDefinition('named', cmd, named), 1, FENCE)
  await view.untilHealthy('s', 1)
  await view.untilHealthy('named', 1)
})

t.test('an authenticated health check names Waiter as its user', async t => {
  const { scheduler, view } = await openScheduler(t)
  const cmd = nodeCommand(
    'require("node:http").createServer((q,r)=>r.writeHead(["auth","authenticated"].every(n=>q.headers["x-waiter-"+n+"-principal"]==="waiter")?200:500).end()).listen(process.env.PORT0)',
  )
  await scheduler.create(createExampleDefinition('s', cmd, { 'health-check-authentication': 'standard' }), 1, FENCE)
  await t.resolves(view.untilHealthy('s', 1))
})

t.test('clients are sent to where the service listens, wherever its health page is', async t => {
  const { scheduler, view } = await openScheduler(t)
  const serve = (port: string, host: string): string =>
    `require("node:http").createServer((q,r)=>r.end("ok")).listen(process.env.${port},${host})`
  const apart = { ports: 2, 'health-check-port-index': 1 }
  const cmd = nodeCommand(`${serve('PORT0', 'process.env.HOST')};${serve('PORT1', '"127.0.0.1"')}`)
  await scheduler.create(createExampleDefinition('s', cmd, apart), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  const [assigned] = view.history.flatMap(event => (event.kind === 'instance' ? [event.instance] : []))
  t.equal(instance?.host, assigned?.host)
})

t.test('a health page on its own port makes an instance healthy, also if nothing listens on $PORT0', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  // Listens on $PORT0 while the file `open` exists.
  const cmd = nodeCommand(
    'const fs=require("node:fs"),serve=()=>require("node:http").createServer((q,r)=>r.end()),app=serve();' +
      'serve().listen(process.env.PORT1);let was=false;setInterval(()=>{const is=fs.existsSync("open");' +
      'if(is&&!was)app.listen(process.env.PORT0,"127.0.0.1");if(was&&!is)app.close();was=is},10)',
  )
  const changes = {
    ports: 2,
    'health-check-port-index': 1,
    'grace-period-secs': 3,
    'health-check-max-consecutive-failures': 2,
  }
  await scheduler.create(createExampleDefinition('s', cmd, changes), 1, FENCE)
  const waiting = await view.until('its page answers, and Waiter waits for $PORT0', () =>
    view.inState('s', 'starting').find(({ port, findings }) => findings?.check?.port === port),
  )
  clock.advance(5_000)
  const [worker] = await view.untilHealthy('s', 1)
  assert.ok(worker?.logDirectory)
  t.equal(worker.instanceId, waiting.instanceId, 'the end of its grace period does not stop it')
  t.equal(worker.healthCheckStatus, 200)
  t.hasStrict(worker.findings?.check, { port: worker.port, problem: 'refused' })

  const open = join(worker.logDirectory, 'open')
  writeFileSync(open, '')
  const listening = await view.until('the port opens', () =>
    view.inState('s', 'healthy').find(({ findings }) => findings?.check?.problem === null),
  )
  t.equal(listening.host, '127.0.0.1', 'clients are sent to where it opened')
  rmSync(open)
  clock.fastForward(t, 2_000)
  t.match(
    await view.untilEnded('s', worker.instanceId),
    { state: 'failed' },
    'a port that has been open must stay open',
  )
})

t.test('a busy instance stays in service when a health check times out', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  // The first request after the file `work` appears blocks the server for eight seconds.
  const cmd = nodeCommand(
    'const fs=require("node:fs");require("node:http").createServer((q,r)=>{' +
      'if(fs.existsSync("work")){fs.rmSync("work");Atomics.wait(new Int32Array(new SharedArrayBuffer(4)),0,0,8000)}' +
      'r.end()}).listen(process.env.PORT0)',
  )
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  assert.ok(instance?.logDirectory)
  writeFileSync(join(instance.logDirectory, 'work'), '')
  clock.advance(10_000)
  await view.until('it is known to be late', () => view.instances('s')[0]?.findings?.check?.problem === 'timeout')
  scheduler.noteBusy(instance, 60_000)
  await view.until('it has answered', () => view.instances('s')[0]?.findings?.check?.status === 200)
  const states = view.history.flatMap(event => (event.kind === 'instance' ? [event.instance.state] : []))
  t.notOk(states.includes('unhealthy'))
})
