import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { spawnShell } from '../../src/process/spawn/spawn-shell.ts'
import { isRunning } from '../support/open.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')

async function startAndDetach(directory: string) {
  const scheduler = []
  const shell = { shell: '/bin/bash', command: 'exec sleep 60', prelude: '/dev/null', environment: {} }
  const child = await spawnShell({ ...shell, directory, identity: null, gatedCgroup: null }, news =>
    scheduler.push(news),
  )
  void child.exited.then(exit => scheduler.push(exit))
  child.detach()
  return { pid: child.pid, held: new WeakRef(scheduler) }
}

t.test('an instance that runs on does not keep the scheduler of a former leader in memory', async t => {
  const { pid, held } = await startAndDetach(t.testdir())
  t.teardown(() => process.kill(pid, 'SIGKILL'))
  await eventually(() => {
    collect()
    return held.deref() === undefined || undefined
  }, 'the scheduler to be collected')
  t.ok(isRunning(pid))
})
