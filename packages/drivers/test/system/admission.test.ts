import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { MODES } from '../support/cgroup-modes.ts'
import { healthyCommand, SILENT } from '../support/commands.ts'
import { freeCores } from '../support/host-cpu.ts'
import { FENCE, type Opened, openScheduler } from '../support/open.ts'

const PATIENT = { 'grace-period-secs': 600 }

/** Computes in a child process until the file exists, and then serves. */
const spinUntil = (file: string): string => `(until [ -e '${file}' ]; do :; done); ${healthyCommand()}`

const untilWaiting = ({ view }: Opened, id: string) =>
  view.until('the wait is reported', () => view.services.get(id)?.waitsForCpu)

for (const [mode, options] of MODES) {
  const open = (t: Parameters<typeof openScheduler>[0]) => openScheduler(t, { ...options, hostCpu: freeCores(1) })

  t.test(`${mode}: on one core, a further instance begins when the first one is healthy`, async t => {
    const opened = await open(t)
    const { scheduler, view } = opened
    const file = join(t.testdir(), 'ready')
    await scheduler.create(createExampleDefinition('s', spinUntil(file), PATIENT), 4, FENCE)
    await untilWaiting(opened, 's')
    t.equal(view.instances('s').length, 1)
    await scheduler.lower('s', 2, FENCE)
    const releasedAtMs = opened.clock.wallMs()
    writeFileSync(file, '')
    const healthy = await view.untilHealthy('s', 2)
    t.equal(view.instances('s').length, 2, 'the starts that are no longer wanted never begin')
    t.ok(Math.max(...healthy.map(one => one.startedAtMs)) >= releasedAtMs, 'the wait is no part of the start')
    t.equal(view.services.get('s')?.waitsForCpu, undefined)
  })

  t.test(`${mode}: starts that only wait hold up nobody`, async t => {
    const { scheduler, view } = await open(t)
    await scheduler.create(createExampleDefinition('s', SILENT, PATIENT), 6, FENCE)
    await view.until('all have begun', () => view.instances('s').length === 6)
    t.equal(view.inState('s', 'starting').length, 6)
  })

  t.test(`${mode}: a start that computes for ever holds up only its own service`, async t => {
    const opened = await open(t)
    const { scheduler, view, clock } = opened
    await scheduler.create(createExampleDefinition('endless', spinUntil(join(t.testdir(), 'no')), PATIENT), 3, FENCE)
    await untilWaiting(opened, 'endless')
    clock.advance(10_000)
    await scheduler.create(createExampleDefinition('other', healthyCommand(), PATIENT), 2, FENCE)
    await view.untilHealthy('other', 2)
    t.equal(view.instances('endless').length, 1)
  })
}

t.test('the next scheduler counts the starts that it adopts, and a lower count ends the wait', async t => {
  const first = await openScheduler(t, { hostCpu: freeCores(1) })
  await first.scheduler.create(createExampleDefinition('s', spinUntil(join(t.testdir(), 'no')), PATIENT), 3, FENCE)
  await untilWaiting(first, 's')
  await first.scheduler.stop()
  const next = await first.reopen()
  await untilWaiting(next, 's')
  await next.scheduler.lower('s', 1, FENCE)
  await next.view.until('the wait has ended', () => next.view.services.get('s')?.waitsForCpu === undefined)
  t.equal(next.view.instances('s').length, 1)
  await next.scheduler.delete('s', FENCE)
})
