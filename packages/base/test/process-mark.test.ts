import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { hasProcessEnded, markOwnProcess } from '../src/node/process-mark.ts'

const own = markOwnProcess()
const skip = own === '' && 'only Linux identifies its processes'
const markOf = (pid: number | string | undefined): string => own.replace(/\d+$/, String(pid))

t.test('a process has ended only after its exit, and only for those who can see it', { skip }, async t => {
  const child = spawn('cat')
  await once(child, 'spawn')
  t.notOk(hasProcessEnded(markOf(child.pid)))
  child.kill('SIGSTOP')
  t.notOk(hasProcessEnded(markOf(child.pid)), 'it only hangs')
  child.kill('SIGKILL')
  await once(child, 'exit')
  t.ok(hasProcessEnded(markOf(child.pid)))
  t.notOk(hasProcessEnded(`another-${markOf(child.pid)}`), 'another machine')
  t.notOk(hasProcessEnded(markOf(child.pid).replace(/pid:\[\d+/, 'pid:[1')), 'another namespace')
})

t.test('a process has ended even if its parent has not noticed', { skip }, async t => {
  const child = spawn('true')
  // The event loop stands still, so nothing asks for the exit code.
  const endMs = performance.now() + 10_000
  while (!hasProcessEnded(markOf(child.pid)) && performance.now() < endMs);
  t.ok(hasProcessEnded(markOf(child.pid)))
  t.equal(child.exitCode, null)
})

t.test('a text that marks no process proves nothing', async t => {
  for (const mark of ['', own, markOf(''), markOf(0), markOf(-1), markOf('1e3'), markOf('9'.repeat(20))])
    t.notOk(hasProcessEnded(mark), mark)
})
