import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, readFileSync, statfsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { mock } from 'node:test'
import { eventually, isOpenToAll } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import type { InstanceRecord } from '../../../schedulers/src/scheduler.ts'
import { findAccount } from '../../src/process/accounts.ts'
import { Cgroup, moveToCgroup } from '../../src/process/cgroup.ts'
import { findCgroupPlace } from '../../src/process/cgroup-place.ts'
import { CGROUP_PLACE } from '../support/cgroup-modes.ts'
import { healthyCommand, nodeCommand } from '../support/commands.ts'
import { FENCE, isRunning, openScheduler } from '../support/open.ts'

const V1 =
  '33 32 0:30 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n35 31 0:32 / /sys/fs/cgroup/memory rw,nosuid - cgroup cgroup rw,memory'
const V2 = '30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate'
const UNIT = '/sys/fs/cgroup/system.slice/waiter.service'
const APART = '/sys/fs/cgroup/system.slice/waiter-instances.service'
const DELEGATED = {
  [`${UNIT}/main/cgroup.type`]: 'domain',
  [`${UNIT}/cgroup.procs`]: '',
  [`${UNIT}/cgroup.controllers`]: 'cpu memory pids',
}

for (const [story, membership, mounts, files, want] of [
  ['version 1: below the own one', '4:memory:/a/b\n0::/', V1, {}, { version: 1, folder: '/sys/fs/cgroup/memory/a/b' }],
  [
    'version 1 beside version 2',
    '4:memory:/\n0::/x',
    `${V2}\n${V1}`,
    {},
    { version: 1, folder: '/sys/fs/cgroup/memory' },
  ],
  [
    'version 1 in a container that sees its part only',
    '4:memory:/docker/1/in',
    V1.replaceAll('/ /sys', '/docker/1 /sys'),
    {},
    { version: 1, folder: '/sys/fs/cgroup/memory/in' },
  ],
  ['outside of what is mounted', '4:memory:/other', V1.replaceAll('/ /sys', '/docker/1 /sys'), {}, null],
  ['outside of the own namespace', '0::/../other', V2, {}, null],
  [
    'version 2: delegated, and nobody in between',
    '0::/system.slice/waiter.service/main',
    V2,
    DELEGATED,
    { version: 2, folder: UNIT },
  ],
  [
    'version 2: a unit for instances beside the own one',
    '0::/system.slice/waiter.service/main',
    V2,
    { ...DELEGATED, [`${APART}/cgroup.procs`]: '', [`${APART}/cgroup.controllers`]: 'cpu memory' },
    { version: 2, folder: APART },
  ],
  [
    'version 2: others are directly in it',
    '0::/system.slice/waiter.service/main',
    V2,
    { ...DELEGATED, [`${UNIT}/cgroup.procs`]: '17\n' },
    null,
  ],
  [
    'version 2: delegated without memory',
    '0::/system.slice/waiter.service/main',
    V2,
    { ...DELEGATED, [`${UNIT}/cgroup.controllers`]: 'cpu pids' },
    null,
  ],
  [
    'version 2: a folder of systemd, which delegates none',
    '0::/system.slice/waiter.service',
    V2,
    {
      [`${UNIT}/cgroup.type`]: 'domain',
      '/sys/fs/cgroup/system.slice/cgroup.procs': '',
      '/sys/fs/cgroup/system.slice/cgroup.controllers': 'memory',
    },
    null,
  ],
  [
    'version 2: the root of the machine',
    '0::/',
    V2,
    { '/sys/fs/cgroup/cgroup.controllers': 'memory' },
    { version: 2, folder: '/sys/fs/cgroup' },
  ],
  ['no cgroups at all', '', '', {}, null],
] as const) {
  t.test(`finds the parent cgroup: ${story}`, async t => {
    const read = (path: string): string | undefined => (files as Record<string, string>)[path]
    t.strictSame(findCgroupPlace({ membership, mounts, read }), want)
  })
}

/** `TMPFS_MAGIC` */
const TMPFS = 0x01021994

if (CGROUP_PLACE === null) t.test('instances in cgroups', { skip: 'this user may create no cgroups' })
else {
  const options = { cgroupPlace: CGROUP_PLACE }
  const cgroupOf = (dataDir: string, instance: InstanceRecord): string =>
    String(JSON.parse(readFileSync(join(dataDir, 'instances', 's', `${instance.instanceId}.json`), 'utf8')).cgroup)

  for (const user of ['root', 'nobody']) {
    const skip =
      user !== 'root' && !isOpenToAll(dirname(process.execPath)) && 'optional: only root may enter this checkout'
    t.test(`an instance of ${user} sees its memory limit and no other changes`, { skip }, async t => {
      const findIdentity = (name: string) => findAccount(name)
      const { scheduler, view, dataDir } = await openScheduler(t, { ...options, findIdentity })
      chmodSync(dataDir, 0o711)
      const tell = 'require("node:fs").writeFileSync("found",JSON.stringify([process.constrainedMemory(),process.env]))'
      const definition = createExampleDefinition('s', healthyCommand('0.0.0.0', tell), {
        mem: 300,
        'run-as-user': user,
        env: { BASH_ENV: '/dev/null', A: 'b' },
      })
      await scheduler.create(definition, 1, FENCE)
      const [instance] = await view.untilHealthy('s', 1)
      const [memory, environment] = JSON.parse(readFileSync(join(String(instance?.logDirectory), 'found'), 'utf8'))
      t.equal(memory, 300 * 2 ** 20)
      t.match(environment, { A: 'b', BASH_ENV: '/dev/null', PORT0: String(instance?.port) })
      t.strictSame(
        Object.keys(environment).filter(name => /CGROUP|GATE|WAITER_BASH/.test(name)),
        [],
      )
      const path = cgroupOf(dataDir, instance!)
      t.ok(existsSync(path))
      await scheduler.delete('s', FENCE)
      await eventually(() => !existsSync(path) || undefined, 'the end of its cgroup')
    })
  }

  t.test('a daemon that detaches completely is killed with its instance', async t => {
    const { scheduler, view } = await openScheduler(t, options)
    const daemon = 'echo $$ > daemon; cd /; exec sleep 1000 </dev/null >/dev/null 2>&1'
    const cmd = `(env -i PATH="$PATH" setsid bash -c '${daemon}' &); ${healthyCommand()}`
    await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    const file = join(String(instance?.logDirectory), 'daemon')
    const pid = await eventually(
      () => Number(existsSync(file) && readFileSync(file, 'utf8')) || undefined,
      'the daemon',
    )
    t.ok(isRunning(pid))
    await scheduler.delete('s', FENCE)
    t.notOk(isRunning(pid))
  })

  const GREEDY = 'globalThis.all=Buffer.alloc(150<<20,1);setInterval(()=>{},9999)'
  for (const [story, cmd] of [
    ['it', nodeCommand(GREEDY)],
    ['one of its processes', `${process.execPath} -e '${GREEDY}' & ${healthyCommand()}`],
  ] as const) {
    t.test(`an instance fails with a reason when the OOM killer kills ${story}`, async t => {
      const { scheduler, view, clock } = await openScheduler(t, options)
      await scheduler.create(createExampleDefinition('s', cmd, { mem: 100, 'grace-period-secs': 0 }), 1, FENCE)
      const jump = setInterval(() => clock.advance(1000), 50)
      t.teardown(() => clearInterval(jump))
      const [ended] = await view.until(
        'failed',
        () => view.inState('s', 'failed').length > 0 && view.inState('s', 'failed'),
      )
      t.match(ended, {
        message: 'Exceeded allocated memory usage',
        findings: { memory: { usedMb: 100, limitMb: 100 } },
      })
      t.ok(ended?.flags.includes('memory-limit-exceeded'))
    })
  }

  t.test('an instance that stays out of its cgroup is measured instead', async t => {
    const { scheduler, view, clock } = await openScheduler(t, options)
    // With this variable, Bash skips the prelude that moves it into the cgroup.
    const changes = { mem: 100, 'grace-period-secs': 0, env: { POSIXLY_CORRECT: '1' } }
    await scheduler.create(createExampleDefinition('s', healthyCommand('0.0.0.0', GREEDY), changes), 1, FENCE)
    await view.untilHealthy('s', 1)
    const jump = setInterval(() => clock.advance(1000), 50)
    t.teardown(() => clearInterval(jump))
    const [ended] = await view.until(
      'failed',
      () => view.inState('s', 'failed').length > 0 && view.inState('s', 'failed'),
    )
    t.ok(Number(ended?.findings?.memory?.usedMb) > 100)
  })

  t.test('files that an instance reads and writes do not count as its memory', async t => {
    const { scheduler, view, dataDir } = await openScheduler(t, options)
    if (statfsSync(dataDir).type === TMPFS)
      return t.pass('files on a disk', { skip: 'optional: the temporary directory is in memory' })
    const cmd = 'head -c 90M /dev/zero > big; cat big big > /dev/null; touch done; exec sleep 1000'
    await scheduler.create(createExampleDefinition('s', cmd, { mem: 30 }), 1, FENCE)
    const [instance] = await view.until('it runs', () => view.instances('s').length > 0 && view.instances('s'))
    await eventually(() => existsSync(join(String(instance?.logDirectory), 'done')) || undefined, 'the end of the work')
    t.equal(view.inState('s', 'starting').length, 1)
  })

  t.test('a restarted Waiter adopts the cgroups of running instances, and kills and removes the others', async t => {
    const first = await openScheduler(t, options)
    await first.scheduler.create(createExampleDefinition('s', healthyCommand()), 2, FENCE)
    const [kept, lost] = (await first.view.untilHealthy('s', 2)) as [InstanceRecord, InstanceRecord]
    await first.scheduler.stop()
    const [keptPath, lostPath] = [cgroupOf(first.dataDir, kept), cgroupOf(first.dataDir, lost)]
    // A daemon of an instance that ends while Waiter is down. Only its cgroup identifies it.
    const stray = spawn('sleep', ['1000'], { cwd: '/', env: {}, detached: true, stdio: 'ignore' })
    const ended = once(stray, 'exit')
    await moveToCgroup(lostPath, stray.pid ?? 0)
    process.kill(Number(lost.extra['shell-scheduler/pid']), 'SIGKILL')
    await eventually(() => !isRunning(Number(lost.extra['shell-scheduler/pid'])) || undefined, 'its end')
    const foreign = Cgroup.create(
      join(CGROUP_PLACE.folder, `waiter-foreign-${process.pid}`),
      CGROUP_PLACE.version,
      2 ** 20,
    )
    t.teardown(() => foreign.remove())
    // The kernel refuses the removal while threads of a killed process are still exiting.
    mock.method(Cgroup.prototype, 'remove', () => false, { times: 1 })

    const second = await first.reopen()
    await second.view.untilEnded('s', lost.instanceId)
    await ended
    t.notOk(existsSync(lostPath))
    t.strictSame(Cgroup.find(keptPath)?.listPids(), [kept.extra['shell-scheduler/pid']])
    await second.scheduler.stopAll(0)
    await eventually(() => !existsSync(keptPath) || undefined, 'the end of the cgroup that was adopted')
    t.ok(existsSync(foreign.path), 'cgroups of other programs are left alone')
  })

  t.test('only cgroups of Waiter are found by their path', async t => {
    t.equal(Cgroup.find(CGROUP_PLACE.folder), null)
    t.equal(Cgroup.find(join(CGROUP_PLACE.folder, 'waiter-none')), null)
  })
}
