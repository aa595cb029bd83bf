import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import type { InstanceRecord } from '../../../schedulers/src/scheduler.ts'
import { readStat } from '../../src/process/process-table.ts'
import { Spawner } from '../../src/process/spawn/spawner.ts'
import { SILENT } from '../support/commands.ts'
import { freeCores } from '../support/host-cpu.ts'
import { FENCE, isRunning, openScheduler, processesBelow } from '../support/open.ts'

/** Enough for a burst, also when a busy machine interrupts the first row of starts. */
const BURST = 22

const pidOf = (instance: InstanceRecord): number => Number(instance.extra['shell-scheduler/pid'])

async function startBurst(t: Test) {
  const opened = await openScheduler(t, { hostCpu: freeCores(64) })
  const { scheduler, view } = opened
  await scheduler.create(createExampleDefinition('burst', SILENT, { 'grace-period-secs': 600 }), BURST, FENCE)
  await view.until('the burst has started', () => view.instances('burst').length === BURST)
  const last = view.instances('burst').at(-1)!
  const serverPid = readStat(pidOf(last))!.parentPid
  if (serverPid === process.pid) throw new Error('the burst did not use a fork server')
  return { ...opened, last, serverPid }
}

t.test('instances of the fork server report exit codes, signals and output', async t => {
  const { scheduler, view, last, serverPid, reopen } = await startBurst(t)
  await scheduler.create(createExampleDefinition('s', 'echo $PPID >&2; exit 3'), 1, FENCE)
  const failed = await view.until('it has failed', () => view.inState('s', 'failed')[0])
  t.strictSame([failed.exitCode, Number(failed.stderrTail)], [3, serverPid])
  process.kill(pidOf(last), 'SIGKILL')
  t.has(await view.untilEnded('burst', last.instanceId), {
    message: 'Killed by signal SIGKILL',
    endCause: { kind: 'signal', signal: 'SIGKILL' },
  })

  await view.until('it is replaced', () => view.inState('burst', 'starting').length === BURST)
  const pids = view.inState('burst', 'starting').map(pidOf).sort()
  await scheduler.stop()
  await eventually(() => (isRunning(serverPid) ? undefined : true), 'the fork server to end')
  const next = await reopen()
  await next.view.until('the listing has come', () => next.view.instances('burst').length > 0)
  t.strictSame(next.view.inState('burst', 'starting').map(pidOf).sort(), pids, 'the next scheduler adopts them')
})

t.test('instances outlive the fork server and are still watched', async t => {
  const { scheduler, view, last, serverPid, logs, dataDir } = await startBurst(t)
  process.kill(serverPid, 'SIGKILL')
  await eventually(() => logs.find(line => line.startsWith('the fork server failed')), 'the warning')
  t.equal((await processesBelow(dataDir)).length, BURST)
  process.kill(pidOf(last), 'SIGKILL')
  t.equal((await view.untilEnded('burst', last.instanceId)).state, 'failed')
  await view.until('it is replaced', () => view.inState('burst', 'starting').length === BURST)
  await scheduler.delete('burst', FENCE)
  t.strictSame(await processesBelow(dataDir), [])
})

t.test('lowering the count drops exactly the surplus launches, also inside the fork server', async t => {
  const { scheduler, view, serverPid, dataDir } = await startBurst(t)
  const untilDirectories = (count: number) =>
    eventually(() => readdirSync(join(dataDir, 'work')).length === count || undefined, `${count} directories`)
  process.kill(serverPid, 'SIGSTOP')
  await scheduler.scale('burst', BURST + 6, FENCE)
  await untilDirectories(BURST + 6)
  await scheduler.lower('burst', BURST + 4, FENCE)
  process.kill(serverPid, 'SIGCONT')
  await view.until('the others have started', () => view.instances('burst').length === BURST + 4)
  await untilDirectories(BURST + 4)
  t.equal((await processesBelow(dataDir)).length, BURST + 4)
})

t.test('a start fails with the same code in this process and in the fork server', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'waiter-spawner-'))
  const ignore = () => undefined
  const spawner = new Spawner({ debug: ignore, info: ignore, warn: ignore, error: ignore }, () => 0)
  t.teardown(() => {
    spawner.close()
    rmSync(directory, { recursive: true })
  })
  const shell = join(directory, 'missing')
  const wanted = {
    shell,
    command: '',
    directory,
    environment: {},
    identity: null,
    prelude: '/dev/null',
    gatedCgroup: null,
  }
  for (let count = 0; count < BURST; count++) await t.rejects(spawner.spawn(wanted), { code: 'ENOENT' })
})

t.test('a large process starts its fork server after two starts', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'waiter-spawner-'))
  const spawner = new Spawner(
    silentLogger,
    () => 0,
    () => 2 ** 30,
  )
  const pids: number[] = []
  t.teardown(() => {
    for (const pid of pids) process.kill(-pid, 'SIGKILL')
    spawner.close()
    rmSync(directory, { recursive: true })
  })
  const place = { directory, environment: {}, identity: null, prelude: '/dev/null', gatedCgroup: null }
  const wanted = { shell: '/bin/bash', command: 'exec /bin/sleep 60', ...place }
  while (pids.length < 3) pids.push((await spawner.spawn(wanted)).pid)
  t.strictSame(
    pids.map(pid => readStat(pid)?.parentPid === process.pid),
    [true, true, false],
  )
})
