import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { readStat } from '../../src/process/process-table.ts'
import { Sandboxes } from '../../src/process/sandboxes.ts'
import { Workplaces } from '../../src/process/workplaces.ts'
import { MODES } from '../support/cgroup-modes.ts'
import { healthyCommand } from '../support/commands.ts'
import { FENCE, isRunning, openScheduler } from '../support/open.ts'

/** Leaves its session, its parent and its environment behind, as nginx, php-fpm and redis do. */
const daemon = (how: string): string =>
  `(env -i PATH="$PATH" setsid bash -c 'echo $$ > daemon.new; mv daemon.new daemon; ${how}' &); until [ -e daemon ]; do sleep 0.01; done`

for (const [mode, options] of MODES)
  for (const [story, how] of [
    ['that stays in the directory', 'exec sleep 1000 >/dev/null 2>&1'],
    ['that only writes a file there', 'cd /; exec sleep 1000'],
  ] as const) {
    for (const [kind, cmd] of [
      ['beside a server', `${daemon(how)}; ${healthyCommand()}`],
      ['alone', `${daemon(how)}; exit 0`],
    ] as const) {
      t.test(`a daemon ${story}, ${kind}, ends with its instance ${mode}`, async t => {
        const { scheduler, view } = await openScheduler(t, options)
        await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
        const [instance] = await view.until('it runs', () => view.instances('s').length > 0 && view.instances('s'))
        const file = join(String(instance?.logDirectory), 'daemon')
        const pid = Number(
          await eventually(() => (existsSync(file) ? readFileSync(file, 'utf8') : undefined), 'the daemon'),
        )
        t.ok(pid > 1)
        if (kind === 'beside a server') await view.untilHealthy('s', 1)
        else {
          const ended = await view.untilEnded('s', String(instance?.instanceId))
          t.equal(ended.findings?.isInBackground, true)
        }
        await scheduler.delete('s', FENCE)
        t.notOk(isRunning(pid))
      })
    }
  }

/** Runs without a parent and without a terminal. */
function startOrphan(cwd: string, command: string): number {
  const pid = execFileSync('/bin/bash', ['-c', `${command} </dev/null >/dev/null 2>&1 & echo $!`], { cwd })
  return Number(String(pid))
}

for (const [mode, options] of MODES)
  t.test(`other processes that use the files of an instance survive its end, ${mode}`, async t => {
    const { scheduler, view } = await openScheduler(t, options)
    await scheduler.create(createExampleDefinition('s', healthyCommand()), 1, FENCE)
    const [instance] = await view.untilHealthy('s', 1)
    const directory = String(instance?.logDirectory)
    const shipper = startOrphan('/', `exec tail -f ${directory}/stdout`)
    t.teardown(() => process.kill(shipper))
    await eventually(() => readStat(shipper)?.name === 'tail' || undefined, 'the log shipper')
    await scheduler.delete('s', FENCE)
    t.ok(isRunning(shipper))
  })

t.test('a process is matched to an instance directory only if it runs as its owner', async t => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'waiter-workplace-test-')))
  t.teardown(() => rmSync(root, { recursive: true, force: true }))
  mkdirSync(join(root, 's', 's.1', 'deep'), { recursive: true })
  const { of } = new Sandboxes(join(root, 's'), join(root, 'none'))
  const read = (pid: number): string | null => new Workplaces(of).read({ ...readStat(pid)!, sandbox: null })
  for (const [cwd, command, want] of [
    ['s/s.1', 'exec sleep 1000', 's/s.1'],
    ['s/s.1/deep', 'exec sleep 1000', 's/s.1'],
    ['s', 'exec sleep 1000', null],
    ['.', 'exec sleep 1000 3>>s/s.1/log', 's/s.1'],
    ['.', 'exec sleep 1000 3<s/s.1/log', null],
  ] as const) {
    const pid = startOrphan(join(root, cwd), command)
    t.teardown(() => process.kill(pid))
    await eventually(() => readStat(pid)?.name === 'sleep' || undefined, 'the program')
    t.equal(read(pid), want === null ? null : join(root, want), `${command} in ${cwd}`)
  }
})

t.test('a command that leaves a healthy server behind has failed, and one that leaves a helper has not', async t => {
  const { scheduler, view } = await openScheduler(t)
  const wait = 'until [ -e end ]; do sleep 0.01; done'
  const rows = [
    ['server', `(${healthyCommand()}) & ${wait}`, 'failed', true],
    ['helper', `sleep 1000 & (${healthyCommand()}) & ${wait}; kill $!; wait $!; true`, 'killed', undefined],
  ] as const
  for (const [id, cmd, ...expected] of rows) {
    await scheduler.create(createExampleDefinition(id, cmd), 1, FENCE)
    const [instance] = await view.untilHealthy(id, 1)
    writeFileSync(join(String(instance?.logDirectory), 'end'), '')
    const { state, findings } = await view.untilEnded(id, String(instance?.instanceId))
    t.strictSame([state, findings?.isInBackground], expected, id)
  }
})
