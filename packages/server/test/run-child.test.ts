import { fork } from 'node:child_process'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'

/** Kills its parent, and sends news before its event loop has seen the closed channel. */
const CHILD = `
import { runChild } from '${new URL('../src/process/run-child.ts', import.meta.url)}'
runChild('start-control', async (message, log, parent) => {
  const { ppid } = process
  process.kill(ppid, 'SIGKILL')
  while (process.ppid === ppid);
  parent.tell({ kind: 'leadership', leads: false })
  console.error('sent')
  return {}
})
`
const PARENT = `
import { fork } from 'node:child_process'
const start = { kind: 'start-control', nodeId: 'a', settings: { log: { level: 'info' } }, log: { kind: 'stderr' } }
fork(new URL('child.mjs', import.meta.url)).send(start)
`

t.test('a message to a parent that has just died is not reported as a bug', async t => {
  const directory = t.testdir({ 'child.mjs': CHILD, 'parent.mjs': PARENT })
  const parent = fork(join(directory, 'parent.mjs'), { silent: true })
  t.equal(await text(parent.stderr), 'sent\n')
})
