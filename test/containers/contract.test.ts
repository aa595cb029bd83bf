import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openHostEngine, prepareContainers } from '@waiter/drivers/containers'
import { createProcessScheduler } from '@waiter/drivers/process'
import { createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { CONTRACT_COMMANDS } from '../platforms/backend.ts'
import { engine, IMAGES } from './fixture.ts'

await engine.pull(IMAGES.shell)
const { Id: image } = await engine.api('GET', `/images/${IMAGES.shell}/json`)

const cases = schedulerContract({
  open: async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'waiter-contract-'))
    const hostEngine = openHostEngine(engine.socket, { hostId: randomUUID(), directory: dataDir })
    const create = () =>
      createProcessScheduler({
        dataDir,
        openContainers: prepareContainers(hostEngine, { publishesPorts: false, pidsMax: 100 }),
        startSteps: [{ appliesTo: () => true, prepare: async () => ({ image }) }],
      })
    let scheduler = await create()
    return {
      scheduler,
      reopen: async () => {
        await scheduler.stop()
        scheduler = await create()
        return scheduler
      },
      close: async () => {
        await scheduler.stopAll(0)
        const left = (await engine.containers()).filter(it => it.Labels['waiter.owner'] === hostEngine.ownerId)
        rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
        if (left.length > 0) throw new Error(`containers left over: ${JSON.stringify(left)}`)
      },
    }
  },
  define: (id, behaviour) =>
    createExampleDefinition(id, CONTRACT_COMMANDS[behaviour], { image: IMAGES.shell, cpus: 0.01, mem: 32 }),
})

// Each case is a Waiter of its own, so the cases also show that several of them can share an engine.
t.jobs = 3
for (const { title, run } of cases) t.test(title, t => t.resolves(run()))
