import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { FREE_BYTES, runOnFullDisk } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { StateFiles } from '../../src/process/state-files.ts'
import { SILENT } from '../support/commands.ts'
import { FENCE, openScheduler, processesBelow } from '../support/open.ts'

const sourceOf = (name: string): URL => new URL(`../../src/process/${name}.ts`, import.meta.url)

/** Starts a service whose state file cannot be removed, because a directory has taken its place. */
async function startUnremovable(t: Test) {
  const opened = await openScheduler(t)
  await opened.scheduler.create(createExampleDefinition('s', SILENT), 1, FENCE)
  await opened.view.until('an instance', () => opened.view.instances('s').length === 1)
  const file = join(opened.dataDir, 'instances/s/service.json')
  rmSync(file)
  mkdirSync(file)
  return { ...opened, repair: () => rmSync(file, { recursive: true }) }
}

t.test('a deletion that cannot remove its file stops the instances, and can be repeated', async t => {
  const { scheduler, view, dataDir, repair } = await startUnremovable(t)
  await t.rejects(scheduler.delete('s', FENCE), {
    code: 'WTR_STATE_NOT_WRITTEN',
    message: /Cannot remove the state of s/,
  })
  t.strictSame(await processesBelow(dataDir), [])
  repair()
  await scheduler.delete('s', FENCE)
  await view.until('the service is gone', () => !view.services.has('s'))
})

t.test('a service can run again after a failed deletion', async t => {
  const { scheduler, view, repair } = await startUnremovable(t)
  await t.rejects(scheduler.delete('s', FENCE))
  repair()
  await scheduler.scale('s', 1, FENCE)
  await view.until('a second instance', () => view.instances('s').length === 2)
})

t.test('stopping Waiter stops the instances even if a file cannot be removed', async t => {
  const { scheduler, dataDir, logs } = await startUnremovable(t)
  await scheduler.stopAll(0)
  t.strictSame(await processesBelow(dataDir), [])
  t.match(logs.join('\n'), /cannot delete a service/)
})

t.test('the file of an ended instance that cannot be removed only causes a warning', async t => {
  const warnings: string[] = []
  const log = { ...silentLogger, warn: (_: unknown, message: string) => void warnings.push(message) }
  new StateFiles(t.testdir({ instances: { s: { 's.1.json': {} } } }), log).removeInstance('s', 's.1')
  t.strictSame(warnings, ['cannot remove the state file of an instance'])
})

t.test('a short write fails, and keeps the state file and the output of an instance', async t => {
  const output = 'x'.repeat(2 * FREE_BYTES)
  const folder = t.testdir({ stdout: output, instances: { s: { 'service.json': 'old' } } })
  const { stdout } = runOnFullDisk(`
    import { rotateOutput } from '${sourceOf('rotate-output')}'
    import { StateFiles } from '${sourceOf('state-files')}'
    const report = ({ code }) => console.log(code)
    await rotateOutput('${folder}', 'stdout', ${FREE_BYTES + 1}).catch(report)
    try { new StateFiles('${folder}', console).writeService({ definition: { id: 's', effective: { cmd: '${output}' } } }) } catch (error) { report(error) }`)
  t.equal(stdout, 'EFBIG\nEFBIG\n')
  t.equal(readFileSync(join(folder, 'stdout'), 'utf8'), output)
  t.equal(readFileSync(join(folder, 'instances/s/service.json'), 'utf8'), 'old')
})
