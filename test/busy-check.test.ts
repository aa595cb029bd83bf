import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { backendCommand, eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../packages/cli/test/support/command-line.ts'
import { describeService, postToken } from './support/services.ts'

/** The long form has the default scaling settings. Cheap starts make the other one short. */
const { jobMs, ...scaling } = process.env.TEST_LONG === undefined ? { jobMs: 1, price: 1, wear: 0 } : { jobMs: 60_000 }

t.setTimeout(300_000)
const waiter = await startWaiter()
t.teardown(() => waiter.stop())
const { runHere: run, directory, remove } = createCommandLine(waiter.url)
t.teardown(remove)

t.test('a job that continues after its response finishes, and then its instance stops', async t => {
  const log = join(directory, 'events')
  const command = backendCommand(join(import.meta.dirname, 'support/job-backend.ts'))
  const env = { LOG: log, JOB_MS: String(jobMs) }
  await postToken(waiter, 'jobs', describeService(command, { 'busy-check': '/busy', env, ...scaling }))
  t.equal((await waiter.request({ path: '/job', headers: { 'x-waiter-token': 'jobs' } })).status, 200)
  await eventually(() => waiter.instanceProcesses().length === 0 || undefined, 'the instance to stop', {
    timeoutMs: 180_000,
    everyMs: 500,
  })
  t.match(readFileSync(log, 'utf8'), /^(busy-check 409\n)+finished\nbusy-check 200\nbusy-check 200\nstopped\n$/)
  const { stdout } = await run(['explain', 'jobs'])
  t.match(stdout.replaceAll(/\s+/g, ' '), 'stayed. The instance is busy: it answers GET /busy with 409.')
})
