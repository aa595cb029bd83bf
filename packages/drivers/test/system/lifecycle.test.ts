import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { healthyCommand, nodeCommand, SILENT } from '../support/commands.ts'
import { FENCE, openScheduler, processesBelow } from '../support/open.ts'
import { portRange } from '../support/ports.ts'

/** For tests whose clock races: health checks must not judge a process that is slow in real time. */
const PATIENT = { 'grace-period-secs': 0, 'health-check-interval-secs': 86_400 }

for (const [story, host, want] of [
  ['a server on all addresses is reached at the address it was assigned', '0.0.0.0', /^127\.0\.0\.([1-9]|10)$/],
  ['a server on 127.0.0.1 only is found there', '127.0.0.1', /^127\.0\.0\.1$/],
  ['a server on ::1 only is found there', '::1', /^::1$/],
] as const) {
  t.test(story, async t => {
    const { scheduler, view } = await openScheduler(t)
    await scheduler.create(createExampleDefinition('s', healthyCommand(host)), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    t.match(instance?.host, want)
    t.strictSame(instance?.flags, ['has-connected', 'has-responded'])
    t.equal(instance?.healthCheckStatus, 200)
  })
}

t.test('a service in another language is served too', async t => {
  const { scheduler, view } = await openScheduler(t)
  const cmd = 'echo ok > status; exec python3 -m http.server $PORT0'
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  await view.untilHealthy('s', 1)
})

t.test('the process sees its ports, its directory and nothing of the environment of Waiter', async t => {
  process.env.WAITER_TEST_SECRET = 'secret'
  t.teardown(() => delete process.env.WAITER_TEST_SECRET)
  const { scheduler, view, dataDir } = await openScheduler(t, { passwordFor: id => `password of ${id}` })
  const cmd = `env > seen; ${healthyCommand()}`
  await scheduler.create(createExampleDefinition('s', cmd, { ports: 3, env: { MINE: 'yes' } }), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  const directory = String(instance?.logDirectory)
  const seen = new Map(
    readFileSync(join(directory, 'seen'), 'utf8')
      .split('\n')
      .map(line => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  )
  t.equal(seen.get('MINE'), 'yes')
  t.equal(seen.get('PWD'), directory)
  t.equal(seen.get('HOME'), directory)
  t.equal(seen.get('WAITER_SANDBOX'), directory)
  t.equal(seen.get('WAITER_PASSWORD'), 'password of s')
  t.strictSame([seen.get('PORT0'), seen.get('PORT1'), seen.get('PORT2')].map(Number), [
    instance?.port,
    ...(instance?.extraPorts ?? []),
  ])
  t.equal(seen.has('WAITER_TEST_SECRET'), false)
  t.equal(statSync(directory).mode & 0o777, 0o700)
  t.equal(instance?.extra['shell-scheduler/working-directory'], directory)
  // Of the 107 bytes of a Unix socket's path, /var/lib/waiter/scheduler takes 25.
  t.ok(directory.length - dataDir.length < 25, 'a program has room for its sockets there')
  t.type(instance?.extra['shell-scheduler/pid'], 'number')
  t.ok(Number(instance?.extra['spawned-at-ms']) >= Number(instance?.startedAtMs))
})

for (const [story, cmd, state, exitCode, message] of [
  ['a command that does not exist', 'no-such-command-anywhere', 'failed', 127, 'Exited with code 127'],
  ['a crash by signal', 'kill -KILL $$', 'failed', null, 'Killed by signal SIGKILL'],
  ['a command that ends instead of listening has failed', 'exit 0', 'failed', 0, 'Exited with code 0'],
] as const) {
  t.test(`${story}: ${message}`, async t => {
    const { scheduler, view } = await openScheduler(t)
    await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
    const [ended] = await view.until('ended and replaced', () => {
      const all = view.inState('s', 'failed', 'killed')
      return all.length >= 2 && all
    })
    t.match(ended, { state, exitCode, message })
    t.equal(view.services.get('s')?.requested, 1)
  })
}

t.test('an instance that exits cleanly after serving does not count as failed', async t => {
  const { scheduler, view } = await openScheduler(t)
  const once =
    'http.createServer((q, r) => { r.on("close", () => process.exit(0)); r.end("ok") }).listen(process.env.PORT0)'
  await scheduler.create(createExampleDefinition('s', `exec '${process.execPath}' -e '${once}'`), 1, FENCE)
  const [ended] = await view.until('ended', () => {
    const killed = view.inState('s', 'killed')
    return killed.length > 0 && killed
  })
  t.match(ended, { state: 'killed', exitCode: 0, message: 'Exited with code 0' })
})

t.test('a failed instance shows the end of what it wrote to stderr, bounded', async t => {
  const { scheduler, view } = await openScheduler(t)
  const cmd = 'for i in $(seq 1 20000); do echo "line $i"; done >&2; exit 1'
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  const [failed] = await view.until(
    'failed',
    () => view.inState('s', 'failed').length > 0 && view.inState('s', 'failed'),
  )
  const lines = failed?.stderrTail.split('\n') ?? []
  t.equal(lines.length, 20)
  t.equal(lines.at(-1), 'line 20000')
})

t.test('a service that always fails stays down while it is unused', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  const failures = (id: string): number => view.inState(id, 'failed').length
  await scheduler.create(createExampleDefinition('unused', 'exit 7'), 1, FENCE)
  await scheduler.create(createExampleDefinition('always', 'exit 7', { 'idle-timeout-mins': 0 }), 1, FENCE)
  for (let count = 1; count <= 8; count++) {
    await view.until(`failure ${count} of the one that always runs`, () => failures('always') >= count)
    if (count <= 5) await view.until(`failure ${count} of the other`, () => failures('unused') >= count)
    clock.advance(60_000)
  }
  t.equal(failures('unused'), 5, 'it was not started again')
  scheduler.noteUse('unused')
  await view.until('a start for whoever asks', () => failures('unused') > 5)
})

t.test('restarts back off, and only ten failures are kept', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  const started: number[] = []
  await scheduler.create(
    createExampleDefinition('s', 'exit 7', { 'restart-backoff-factor': 3, 'idle-timeout-mins': 0 }),
    1,
    FENCE,
  )
  const seen = new Set<string>()
  const isNewFailure = (): boolean | undefined => {
    for (const instance of view.inState('s', 'failed')) {
      if (seen.has(instance.instanceId)) continue
      seen.add(instance.instanceId)
      started.push(instance.startedAtMs)
      return true
    }
    return undefined
  }
  for (let failures = 1; failures <= 13; failures++) {
    await view.until(`failure ${failures}`, isNewFailure)
    if (failures >= 2) clock.advance(60_000)
  }
  for (const [index, at] of started.slice(2).entries()) {
    const waited = at - (started[index + 1] ?? 0)
    t.ok(waited >= Math.min(1000 * 3 ** index, 60_000) - 1, `restart ${index + 2} waited ${waited} ms`)
  }
  await using fresh = new SchedulerView(scheduler)
  await fresh.until('listing', () => fresh.listings > 0)
  t.equal(fresh.inState('s', 'failed').length, 10)
})

t.test('an instance that never listens is killed a few checks after the grace period', async t => {
  const { scheduler, view, clock, dataDir } = await openScheduler(t)
  await scheduler.create(createExampleDefinition('s', SILENT, { 'grace-period-secs': 30 }), 1, FENCE)
  const [instance] = await view.until('runs', () => view.inState('s', 'starting').length === 1 && view.instances('s'))
  clock.advance(29_000)
  clock.fastForward(t)
  const ended = await view.untilEnded('s', String(instance?.instanceId))
  t.match(ended, { state: 'failed', message: 'Exceeded grace period of 30 seconds', exitCode: null })
  t.strictSame(ended.flags, ['never-passed-health-checks'])
  await scheduler.delete('s', FENCE)
  t.strictSame(await processesBelow(dataDir), [])
})

t.test('a grace period of 0 never kills', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  await scheduler.create(createExampleDefinition('s', SILENT, { 'grace-period-secs': 0 }), 1, FENCE)
  await view.until('runs', () => view.inState('s', 'starting').length === 1)
  clock.advance(3_600_000)
  await scheduler.create(createExampleDefinition('t', healthyCommand()), 1, FENCE)
  await view.untilHealthy('t', 1)
  t.equal(view.inState('s', 'starting').length, 1)
})

t.test('an instance that listens late is detected quickly despite a long health check interval', async t => {
  const { scheduler, view, dataDir } = await openScheduler(t)
  const go = join(dataDir, 'go')
  const cmd = `until test -e ${go}; do sleep 0.01; done; ${healthyCommand()}`
  await scheduler.create(createExampleDefinition('s', cmd, { 'health-check-interval-secs': 600 }), 1, FENCE)
  await view.until('runs', () => view.inState('s', 'starting').length === 1)
  writeFileSync(go, '')
  t.equal((await view.untilHealthy('s', 1)).length, 1, 'long before the interval of 600 s is over')
})

t.test('an instance whose health checks time out is killed after the grace period', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  const cmd = nodeCommand('require("node:net").createServer(()=>{}).listen(process.env.PORT0)')
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  const hanging = await view.until('timed out', () =>
    view.inState('s', 'starting').find(instance => instance.flags.includes('timeout-exception')),
  )
  t.ok(hanging.flags.includes('has-connected'))
  t.notOk(hanging.flags.includes('has-responded'))
  clock.advance(30_000)
  clock.fastForward(t)
  const ended = await view.untilEnded('s', hanging.instanceId)
  t.ok(ended.flags.includes('never-passed-health-checks'))
})

t.test('a server that closes the connection is flagged', async t => {
  const { scheduler, view } = await openScheduler(t)
  const cmd = nodeCommand('require("node:net").createServer(s=>s.destroy()).listen(process.env.PORT0)')
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  const seen = await view.until('hung up', () => view.instances('s').find(i => i.flags.includes('hangup-exception')))
  t.strictSame(seen.flags, ['has-connected', 'hangup-exception'])
})

t.test('plain text on an https service is flagged as a TLS error', async t => {
  const { scheduler, view } = await openScheduler(t)
  await scheduler.create(createExampleDefinition('s', healthyCommand(), { 'backend-proto': 'https' }), 1, FENCE)
  const seen = await view.until('TLS error', () => view.instances('s').find(i => i.flags.includes('ssl-exception')))
  t.equal(seen.state, 'starting')
})

t.test('health checks authenticate if configured', async t => {
  const { scheduler, view } = await openScheduler(t, { passwordFor: () => 'open sesame' })
  const want = `Basic ${Buffer.from('waiter:open sesame').toString('base64')}`
  const program = `require("node:http").createServer((q,r)=>{r.statusCode=q.headers.authorization==="${want}"?200:401;r.end()}).listen(process.env.PORT0)`
  const define = (id: string, auth: 'standard' | 'disabled') =>
    createExampleDefinition(id, nodeCommand(program), { 'health-check-authentication': auth })
  await scheduler.create(define('with', 'standard'), 1, FENCE)
  await scheduler.create(define('without', 'disabled'), 1, FENCE)
  await view.untilHealthy('with', 1)
  await view.until('refused', () => view.inState('without', 'starting')[0]?.healthCheckStatus === 401)
})

t.test('health checks go to the port and path that the service names', async t => {
  const { scheduler, view } = await openScheduler(t)
  const program =
    'const http=require("node:http");http.createServer().listen(process.env.PORT0);' +
    'http.createServer((q,r)=>{r.statusCode=q.url==="/a?b=1"?204:404;r.end()}).listen(process.env.PORT1)'
  const changes = { ports: 2, 'health-check-port-index': 1, 'health-check-url': '/a?b=1' }
  await scheduler.create(createExampleDefinition('s', nodeCommand(program), changes), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  t.equal(instance?.healthCheckStatus, 204)
})

t.test('an instance is killed when its process tree exceeds the memory limit', async t => {
  const { scheduler, view, clock, dataDir } = await openScheduler(t)
  const go = join(dataDir, 'go')
  const child = `${process.execPath} -e 'globalThis.x=Buffer.alloc(60*1048576,1);setInterval(()=>{},9999)'`
  const cmd = `(until test -e ${go}; do sleep 0.05; done; ${child} & ${child}) & ${healthyCommand()}`
  await scheduler.create(createExampleDefinition('s', cmd, { ...PATIENT, mem: 100 }), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  writeFileSync(go, '')
  const jump = setInterval(() => clock.advance(1000), 50)
  t.teardown(() => clearInterval(jump))
  const ended = await view.untilEnded('s', String(instance?.instanceId))
  clearInterval(jump)
  t.match(ended, { state: 'failed', message: 'Exceeded allocated memory usage' })
  t.ok(ended.flags.includes('memory-limit-exceeded'))
  t.equal(ended.findings?.memory?.limitMb, 100)
  t.ok(Number(ended.findings?.memory?.usedMb) >= 100)
})

t.test('images and docker commands are refused with a reason', async t => {
  const { scheduler, view } = await openScheduler(t)
  const refused = { code: 'WTR_UNSUPPORTED_SERVICE', status: 400 }
  await t.rejects(scheduler.create(createExampleDefinition('s', 'true', { image: 'alpine' }), 1, FENCE), refused)
  await t.rejects(scheduler.create(createExampleDefinition('s', 'true', { 'cmd-type': 'docker' }), 1, FENCE), refused)
  await t.rejects(scheduler.create(createExampleDefinition('../s', 'true'), 1, FENCE), refused)
  t.equal(view.services.size, 0)
})

t.test('a port in use is skipped; a lack of ports is reported and the start is retried', async t => {
  const squatter = createServer()
  await new Promise<void>(resolve => squatter.listen(0, '127.0.0.7', resolve))
  t.teardown(() => squatter.close())
  const taken = (squatter.address() as { port: number }).port
  const { scheduler, view, clock, logs } = await openScheduler(t, { portRange: { first: taken, last: taken } })
  await scheduler.create(createExampleDefinition('s', healthyCommand(), { 'grace-period-secs': 0 }), 1, FENCE)
  const poll = setInterval(() => clock.advance(500), 20)
  t.teardown(() => clearInterval(poll))
  await eventually(() => scheduler.services.get('s')?.problem?.message, 'the problem')
  t.match(scheduler.services.get('s')?.problem?.message, `Only 0 of 1 ports are free in ${taken}-${taken}`)
  t.match(logs[0], 'Trying again every 1000 ms')
  t.equal(logs.length, 1, 'said once, not at every try')
  await view.until('who watches hears of it', () =>
    /Only 0 of 1 ports/.test(view.services.get('s')?.startTrouble?.message ?? ''),
  )
  squatter.close()
  await view.until('a start', () => view.instances('s').length > 0)
  clearInterval(poll)
  const [instance] = await view.untilHealthy('s', 1)
  t.equal(instance?.port, taken)
  t.equal(scheduler.services.get('s')?.problem, null)
  t.equal(view.services.get('s')?.startTrouble, null, 'and that it is over')
})

t.test('the port of an instance that was never healthy is not quarantined', async t => {
  const { scheduler, view } = await openScheduler(t, { portRange: { first: portRange.first, last: portRange.first } })
  await scheduler.create(createExampleDefinition('s', 'exit 1'), 1, FENCE)
  await view.until('the only port is used again at once', () => view.inState('s', 'failed').length >= 2)
})

t.test('a failure to start a process is reported and retried', async t => {
  const { scheduler, logs } = await openScheduler(t, { shell: '/no/such/shell' })
  await scheduler.create(createExampleDefinition('s', 'true'), 1, FENCE)
  await eventually(() => scheduler.services.get('s')?.problem?.message, 'the problem')
  t.match(
    scheduler.services.get('s')?.problem?.message,
    /Could not start an instance of s: ENOENT. Install Bash: .no.such.shell is missing/,
  )
  t.match(logs[0], 'WTR_START_FAILED')
})

t.test('huge output is rotated in place and the instance goes on writing', async t => {
  const { scheduler, view, clock } = await openScheduler(t, { outputBytesMax: 100_000 })
  const cmd = `(while true; do head -c 30000 /dev/zero | tr '\\0' x >&2; sleep 0.01; done) & ${healthyCommand()}`
  await scheduler.create(createExampleDefinition('s', cmd, PATIENT), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  const directory = String(instance?.logDirectory)
  const jump = setInterval(() => clock.advance(1000), 10)
  t.teardown(() => clearInterval(jump))
  const names = async (): Promise<string[]> => (await scheduler.logs(instance!, '')).map(entry => entry.name)
  await eventually(async () => (await names()).includes('stderr.2') || undefined, 'two rotations')
  t.ok(statSync(join(directory, 'stderr.1')).size <= 100_000)
  t.notOk((await names()).includes('stderr.3'))
  t.equal(view.inState('s', 'healthy').length, 1)
})
