import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { schedulerClock } from '../../../schedulers/src/clock.ts'
import type { Cgroup } from '../../src/process/cgroup.ts'
import { Members } from '../../src/process/members.ts'
import { ProcessTable, readStat } from '../../src/process/process-table.ts'
import { stopTree } from '../../src/process/stop-tree.ts'
import { healthyCommand, nodeCommand } from '../support/commands.ts'
import { FENCE, isRunning, type Opened, openScheduler, processesBelow } from '../support/open.ts'

for (const [story, before] of [
  ['plain children', 'sleep 1000 & sleep 1001 &'],
  ['a child in a session of its own', 'setsid sleep 1000 &'],
  [
    'a daemon that forked twice into its own session',
    '(setsid bash -c "sleep 1000 & sleep 1001 & disown -a" &) ; sleep 0.2;',
  ],
  ['a daemon that ignores SIGTERM', `(setsid bash -c "trap '' TERM; while :; do sleep 1; done" &) ; sleep 0.1;`],
] as const) {
  t.test(`kill leaves nothing of ${story}`, async t => {
    const { scheduler, view, dataDir } = await openScheduler(t)
    await scheduler.create(createExampleDefinition('s', `${before} ${healthyCommand()}`), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    t.ok((await processesBelow(dataDir)).length >= 2, 'there is something to leave')
    const result = await scheduler.kill({ ...instance!, graceMs: 300, reason: 'test' }, FENCE)
    t.strictSame(result, { kind: 'killed' })
    t.strictSame(await processesBelow(dataDir), [])
  })
}

t.test('a daemon that clears its environment stays a member once it has been seen', async t => {
  const sandbox = mkdtempSync(join(tmpdir(), 'waiter-daemon-test-'))
  t.teardown(() => rmSync(sandbox, { recursive: true, force: true }))
  // Its environment is empty from the start; it leaves session and parent only after it was seen.
  const daemon =
    'import os,time\nopen("daemon.pid","w").write(str(os.getpid()))\n' +
    'while not os.path.exists("leave"): time.sleep(0.01)\nos.setsid()\nopen("left","w")\ntime.sleep(1000)'
  const child = spawn('/bin/bash', ['-c', `(env -i PATH=$PATH python3 -c '${daemon}' &) ; exec sleep 1000`], {
    cwd: sandbox,
    detached: true,
    env: { PATH: process.env.PATH, WAITER_SANDBOX: sandbox },
    stdio: 'ignore',
  })
  const exited = once(child, 'exit')
  const pid = child.pid ?? 0
  const until = async (name: string): Promise<void> => {
    while (!existsSync(join(sandbox, name))) await new Promise(resolve => setImmediate(resolve))
  }
  await until('daemon.pid')
  const members = new Members(() => null)
  const tree = { pid, startTicks: readStat(pid)?.startTicks ?? null, sandbox, known: new Set<string>() }
  t.equal((await members.of(tree)).length, 2)
  writeFileSync(join(sandbox, 'leave'), '')
  await until('left')
  const daemonPid = Number(readFileSync(join(sandbox, 'daemon.pid'), 'utf8'))
  t.equal(readStat(daemonPid)?.session, daemonPid, 'it is in a session of its own')
  const deps = { findMembers: members.of, clock: schedulerClock, log: silentLogger, exited, isClosed: () => false }
  t.equal(await stopTree(tree, 100, deps), true)
  await exited
  t.notOk(isRunning(daemonPid))
})

t.test("a scan reads only the environment of a session's leader, except in Waiter's own sandbox", async t => {
  // Both shells end when their input does.
  const leader = spawn('/bin/sh', ['-c', "WAITER_SANDBOX=/d/child /bin/sh -c 'echo $$; read line'; exit"], {
    detached: true,
    env: { WAITER_SANDBOX: '/d/leader' },
  })
  t.teardown(() => void leader.stdin.end())
  const pid = Number(String((await once(leader.stdout, 'data'))[0]))
  const scan = async (own: string) => (await new ProcessTable(own).scan()).get(pid)?.sandbox
  // If pids have just wrapped around, the scan meets the child first.
  t.equal(await scan('/d/other'), pid > leader.pid! ? '/d/leader' : '/d/child')
  t.equal(await scan('/d/leader'), '/d/child')
})

t.test('SIGTERM comes first, and a process that ends within the grace gets no SIGKILL', async t => {
  const { scheduler, view } = await openScheduler(t)
  const onTerm = 'process.on("SIGTERM",()=>{require("node:fs").writeFileSync("bye","");process.exit(0)})'
  await scheduler.create(createExampleDefinition('s', healthyCommand('0.0.0.0', onTerm)), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  await scheduler.kill({ ...instance!, graceMs: 60_000, reason: 'orderly' }, FENCE)
  t.ok(existsSync(join(String(instance?.logDirectory), 'bye')))
  t.match(await view.untilEnded('s', instance!.instanceId), { state: 'killed', message: 'orderly', exitCode: 0 })
})

t.test('the message of an instance says that it got SIGKILL', async t => {
  const { scheduler, view } = await openScheduler(t)
  const command = healthyCommand('0.0.0.0', 'process.on("SIGTERM",()=>{})')
  await scheduler.create(createExampleDefinition('s', command), 1, FENCE)
  const [instance] = await view.untilHealthy('s', 1)
  await scheduler.kill({ ...instance!, graceMs: 100, reason: 'Idle.' }, FENCE)
  const { message } = await view.untilEnded('s', instance!.instanceId)
  t.match(message, /^Idle\. It was still running 0\.1 s after SIGTERM and got SIGKILL; .*termination-grace-period-secs/)
})

/** Needs some time after SIGTERM, more than none. */
const SAVES =
  'process.on("SIGTERM",()=>setTimeout(()=>{require("node:fs").writeFileSync("saved","");process.exit(0)},200))'

for (const [story, cmd, changes, end] of [
  ['deleted', healthyCommand('0.0.0.0', SAVES), {}, ({ scheduler }) => scheduler.delete('s', FENCE)],
  [
    'stopped with Waiter',
    healthyCommand('0.0.0.0', SAVES),
    { 'termination-grace-period-secs': 60 },
    ({ scheduler }) => scheduler.stopAll(0),
  ],
  [
    'given up',
    nodeCommand(`${SAVES};setInterval(()=>{},9999);require("node:fs").writeFileSync("ready","")`),
    { 'grace-period-secs': 60 },
    async ({ clock, view }) => {
      clock.advance(60_000)
      await view.until('failed', () => view.inState('s', 'failed').length === 1)
    },
  ],
  [
    'left behind by a command that failed',
    `${process.execPath} -e '${SAVES};setInterval(()=>{},9999);require("node:fs").writeFileSync("ready","")' & until [ -e ready ]; do sleep 0.01; done; touch left; exit 4`,
    {},
    async () => undefined,
  ],
] as const satisfies readonly (readonly [string, string, object, (opened: Opened) => Promise<unknown>])[]) {
  t.test(`an instance that is ${story} gets its grace period between SIGTERM and SIGKILL`, async t => {
    const opened = await openScheduler(t)
    const { scheduler, view } = opened
    await scheduler.create(createExampleDefinition('s', cmd, changes), 1, FENCE)
    const [instance] = await view.until('runs', () => view.instances('s').length > 0 && view.instances('s'))
    const has = (name: string): boolean => existsSync(join(String(instance?.logDirectory), name))
    await eventually(() => has('ready') || view.inState('s', 'healthy').length > 0 || undefined, 'the program')
    await end(opened)
    t.ok(await eventually(() => has('saved') || undefined, 'what it does after SIGTERM'))
  })
}

t.test('the longest grace period is reported before services are stopped', async t => {
  const { scheduler, view } = await openScheduler(t)
  const define = (id: string, secs: number) =>
    createExampleDefinition(id, healthyCommand(), { 'termination-grace-period-secs': secs })
  for (const [id, secs] of [
    ['a', 40],
    ['b', 7],
  ] as const) {
    await scheduler.create(define(id, secs), 1, FENCE)
    await view.untilHealthy(id, 1)
  }
  await scheduler.create(define('c', 200), 0, FENCE)
  const told: number[] = []
  await scheduler.stopAll(5000, ms => told.push(ms))
  t.strictSame(told, [40_000])
})

t.test('when the main process exits, the rest of its group is reaped and a replacement comes', async t => {
  const { scheduler, view, dataDir } = await openScheduler(t)
  const cmd = 'sleep 1000 & setsid sleep 1000 & exit 4'
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  await view.until('replaced', () => view.inState('s', 'failed').length >= 2)
  await scheduler.delete('s', FENCE)
  t.strictSame(await processesBelow(dataDir), [])
})

t.test('many instances are killed in parallel', async t => {
  const { scheduler, view, dataDir, clock } = await openScheduler(t)
  const COUNT = 12
  const GRACE_MS = 3_600_000
  const cmd = "trap ': > terminated' TERM; : > ready; while :; do sleep 100 & wait; done"
  await scheduler.create(createExampleDefinition('s', cmd, { 'grace-period-secs': 600 }), COUNT, FENCE)
  await view.until('all run', () => view.inState('s', 'starting').length === COUNT)
  const directories = view.instances('s').map(({ logDirectory }) => logDirectory)
  const untilAll = (file: string) =>
    eventually(
      () => directories.every(directory => existsSync(`${directory}/${file}`)) || undefined,
      `all to be ${file}`,
    )
  await untilAll('ready')
  const stopped = scheduler.stopAll(GRACE_MS)
  await untilAll('terminated')
  t.equal(view.inState('s', 'killed').length, 0, 'all have their SIGTERM before the first has ended')
  clock.advance(GRACE_MS)
  await stopped
  t.strictSame(await processesBelow(dataDir), [])
})

t.test('only the newest twelve killed instances are listed, and older directories are removed', async t => {
  const { scheduler, view } = await openScheduler(t)
  await scheduler.create(createExampleDefinition('s', 'exec sleep 1000'), 14, FENCE)
  const running = await view.until('all run', () => view.inState('s', 'starting').length === 14 && view.instances('s'))
  for (const instance of running) await scheduler.kill({ ...instance, graceMs: 0, reason: 'test' }, FENCE)
  await using fresh = new SchedulerView(scheduler)
  await fresh.until('listing', () => fresh.listings > 0)
  t.strictSame(
    fresh.instances('s').map(instance => instance.instanceId),
    running.slice(2).map(instance => instance.instanceId),
  )
})

t.test('a search for one instance reads the processes of others again only if its cgroup has them', async t => {
  const start = async (sandbox: string): Promise<number> => {
    const env = { PATH: process.env['PATH'], WAITER_SANDBOX: sandbox }
    const child = spawn('sh', ['-c', 'echo; read line'], { env, detached: true })
    t.teardown(() => child.kill('SIGKILL'))
    await once(child.stdout, 'data')
    return child.pid!
  }
  const sandbox = `/own-${process.pid}`
  const [own, other] = [await start(sandbox), await start('/other')]
  const table = new ProcessTable()
  const [first, second] = [await table.scan(), await table.scan(sandbox)]
  t.strictSame(
    [own, other].map(pid => first.get(pid) === second.get(pid)),
    [false, true],
  )

  const members = new Members(() => null)
  const before = await members.scan()
  const escaped = await start(sandbox)
  const find = (...held: number[]) => {
    const cgroup = { listPids: () => held } as unknown as Cgroup
    return members.of({ pid: null, startTicks: null, sandbox, cgroup, known: new Set() })
  }
  t.strictSame(
    (await find(own)).map(({ pid }) => pid).sort(),
    [own, escaped].sort(),
    'one that left the cgroup is found',
  )
  const reused = (await find(other)).find(({ pid }) => pid === other)
  t.ok(reused !== undefined && reused !== before.get(other))
})
