import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { createProcessScheduler, type ProcessScheduler } from '../../../drivers/src/process/process-scheduler.ts'
import { COMMANDS } from '../../../drivers/test/support/behaviours.ts'
import { processesBelow } from '../../../drivers/test/support/open.ts'
import { portRange } from '../../../drivers/test/support/ports.ts'
import { FleetScheduler } from '../../src/fleet/fleet-scheduler.ts'

/** A cluster of one host. Several, by gRPC: packages/cluster/test/system/remote-contract.test.ts. */
async function open(dataDir: string): Promise<{ fleet: FleetScheduler; scheduler: ProcessScheduler }> {
  const scheduler = await createProcessScheduler({ dataDir, portRange })
  const fleet = new FleetScheduler()
  fleet.setHosts([{ hostId: 'a', scheduler, capacity: () => ({ cpus: 4, memMb: 16_384 }) }])
  return { fleet, scheduler }
}

const cases = schedulerContract({
  open: async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'waiter-fleet-'))
    let opened = await open(dataDir)
    return {
      scheduler: opened.fleet,
      reopen: async () => {
        opened.fleet.stop()
        await opened.scheduler.stop()
        opened = await open(dataDir)
        return opened.fleet
      },
      close: async () => {
        opened.fleet.stop()
        await opened.scheduler.stopAll(0)
        const left = await processesBelow(dataDir)
        rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
        if (left.length > 0) throw new Error(`processes left over: ${left}`)
      },
    }
  },
  define: (id, behaviour) => createExampleDefinition(id, COMMANDS[behaviour]),
})

for (const { title, run } of cases) t.test(title, () => run())
