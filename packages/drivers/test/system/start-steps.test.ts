import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { schedulerError } from '@waiter/schedulers'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import type { StartStep } from '../../src/process/start-steps.ts'
import { FENCE, openScheduler } from '../support/open.ts'

const forService = (id: string, prepare: StartStep['prepare']): StartStep => ({
  appliesTo: definition => definition.id === id,
  prepare,
})

t.test('start steps add variables and choose the working directory; HOME stays the sandbox', async t => {
  const directory = t.testdir()
  const startSteps = [
    forService('s', async () => ({ workingDirectory: directory, environment: { A: 'first', B: 'first' } })),
    forService('s', async () => ({ environment: { B: 'second', PORT0: '1' } })),
  ]
  const { scheduler } = await openScheduler(t, { startSteps })
  const cmd = '[ "$HOME" = "$WAITER_SANDBOX" -a $PORT0 != 1 ] && echo $A $B > new && mv new seen; exec sleep 60'
  await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
  await eventually(() => existsSync(join(directory, 'seen')) || undefined, 'the command')
  t.equal(readFileSync(join(directory, 'seen'), 'utf8'), 'first second\n')
})

t.test('a start step that hangs delays neither other services nor a deletion', async t => {
  const startSteps = [forService('slow', () => new Promise(() => undefined))]
  const { scheduler } = await openScheduler(t, { startSteps, startsMax: 1 })
  const seen = join(t.testdir(), 'seen')
  await scheduler.create(createExampleDefinition('slow', 'exec sleep 60'), 2, FENCE)
  await scheduler.create(createExampleDefinition('other', `touch '${seen}'; exec sleep 60`), 1, FENCE)
  await eventually(() => existsSync(seen) || undefined, 'the other service')
  await t.resolves(scheduler.delete('slow', FENCE))
})

t.test('the error of a start step says why the service does not start', async t => {
  const startSteps = [forService('s', () => Promise.reject(schedulerError('WTR_START_FAILED', 'No code.')))]
  const { scheduler } = await openScheduler(t, { startSteps })
  await scheduler.create(createExampleDefinition('s', 'true'), 1, FENCE)
  await eventually(() => scheduler.services.get('s')?.problem?.message, 'the problem')
  t.equal(scheduler.services.get('s')?.problem?.message, 'No code.')
})
