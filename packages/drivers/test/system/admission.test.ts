import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { MODES } from '../support/cgroup-modes.ts'
import { healthyCommand, SILENT } from '../support/commands.ts'
import { freeCores } from '../support/host-cpu.ts'
import { FENCE, type Opened, openScheduler } from '../support/open.ts'

const PATIENT = { 'grace-period-secs': 600 }

const untilWaiting = ({ view }: Opened, id: string) =>
  view.until('the wait is reported', () => view.services.get(id)?.waitsForCpu)

/**
 * Creates a service whose starts compute in a child process until the file exists, and then serve. It asks for further
 * instances only once the first computes, because a shell that still waits for the disk holds up nobody.
 */
async function spinUntil(file: string, opened: Opened, id: string, count: number): Promise<void> {
  const command = `(: >'${file}.began'; until [ -e '${file}' ]; do :; done); ${healthyCommand()}`
  await opened.scheduler.create(createExampleDefinition(id, command, PATIENT), 1, FENCE)
  await opened.view.until('the first start has begun', () => opened.view.instances(id).length === 1)
  await eventually(() => existsSync(`${file}.began`) || undefined, 'the first start to compute')
  await opened.scheduler.scale(id, count, FENCE)
  await untilWaiting(opened, id)
}

for (const [mode, options] of MODES) {
  const open = (t: Parameters<typeof openScheduler>[0]) => openScheduler(t, { ...options, hostCpu: freeCores(1) })

  t.test(`${mode}: on one core, a further instance begins when the first one is healthy`, async t => {
    const opened = await open(t)
    const { scheduler, view } = opened
    const file = join(t.testdir(), 'ready')
    await spinUntil(file, opened, 's', 4)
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
    await spinUntil(join(t.testdir(), 'no'), opened, 'endless', 3)
    clock.advance(10_000)
    await scheduler.create(createExampleDefinition('other', healthyCommand(), PATIENT), 2, FENCE)
    await view.untilHealthy('other', 2)
    t.equal(view.instances('endless').length, 1)
  })
}

t.test('the next scheduler counts the starts that it adopts, and a lower count ends the wait', async t => {
  const first = await openScheduler(t, { hostCpu: freeCores(1) })
  await spinUntil(join(t.testdir(), 'no'), first, 's', 3)
  await first.scheduler.stop()
  const next = await first.reopen()
  await untilWaiting(next, 's')
  await next.scheduler.lower('s', 1, FENCE)
  await next.view.until('the wait has ended', () => next.view.services.get('s')?.waitsForCpu === undefined)
  t.equal(next.view.instances('s').length, 1)
  await next.scheduler.delete('s', FENCE)
})
