import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { createProcessScheduler } from '../../src/process/process-scheduler.ts'
import { COMMANDS } from '../support/behaviours.ts'
import { processesBelow } from '../support/open.ts'
import { portRange } from '../support/ports.ts'

const cases = schedulerContract({
  open: async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'waiter-contract-'))
    let scheduler = await createProcessScheduler({ dataDir, portRange })
    return {
      scheduler,
      reopen: async () => {
        await scheduler.stop()
        scheduler = await createProcessScheduler({ dataDir, portRange })
        return scheduler
      },
      close: async () => {
        await scheduler.stopAll(0)
        const left = await processesBelow(dataDir)
        rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
        if (left.length > 0) throw new Error(`processes left over: ${left}`)
      },
    }
  },
  define: (id, behaviour) => createExampleDefinition(id, COMMANDS[behaviour]),
})

for (const { title, run } of cases) t.test(title, () => run())
