import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { ContainerTasks, openHostEngine } from '@waiter/drivers/containers'
import { HostTaskRunner } from '@waiter/drivers/process'
import { schedulerClock } from '@waiter/schedulers'
import { createExampleDefinition, taskContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { createCommandLine } from '../../../packages/cli/test/support/command-line.ts'
import { postToken } from '../../support/services.ts'
import { engine, IMAGES } from '../fixture.ts'
import { imageService, startWaiterWithEngine, untilContainers } from '../waiter.ts'

await engine.pull(IMAGES.shell)
const { Id: image } = await engine.api('GET', `/images/${IMAGES.shell}/json`)
const dataDir = mkdtempSync(join(tmpdir(), 'waiter-tasks-'))
t.teardown(() => rmSync(dataDir, { recursive: true, force: true }))
const containers = new ContainerTasks(openHostEngine(engine.socket, { hostId: 'a', directory: dataDir }), 100)

function open(): HostTaskRunner {
  const tasks = new HostTaskRunner({
    host: { hostId: 'a', findIdentity: async () => null, clock: schedulerClock, log: silentLogger },
    dataDir,
    startSteps: [{ appliesTo: () => true, prepare: async () => ({ image }) }],
    processes: containers,
    containers,
    allowsCommands: false,
    environmentFor: ({ effective }) => effective.env,
  })
  t.teardown(() => tasks.close({ stopsTasks: true }))
  return tasks
}

const definition = createExampleDefinition('s-shop', '', { image: IMAGES.shell, mem: 32, env: { GREETING: 'hello' } })
for (const { title, run } of taskContract({ definition, place: 'a', open })) t.test(title, t => t.resolves(run()))

t.test('waiter run gets the image and the data directory of a token, and leaves no container', async t => {
  await using waiter = await startWaiterWithEngine()
  const cli = createCommandLine(waiter.url)
  t.teardown(() => cli.remove())
  await postToken(waiter, 'shop', imageService(IMAGES.shell, { 'data-directory': true }))
  t.match(await cli.run(['run', 'shop', '--', 'cat >$WAITER_DATA/note'], { stdin: 'kept' }), { code: 0 })
  t.match(await cli.run(['run', 'shop', '--', 'cat /waiter/data/note; exit 4']), { code: 4, stdout: 'kept' })
  await untilContainers(0)
})
