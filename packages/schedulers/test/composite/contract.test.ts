import { createCheckedProgram, MemoryMachine, MemoryScheduler } from '@waiter/testkit/memory-scheduler'
import { type Behaviour, createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { SCRIPTS } from '../../../drivers/test/support/scripts.ts'
import { schedulerClock } from '../../src/clock.ts'
import { openComposite } from './open-composite.ts'

function createMachine(): MemoryMachine {
  const machine = new MemoryMachine({ restartMs: 10 })
  machine.program = createCheckedProgram(machine, schedulerClock, ({ core }) => SCRIPTS[core.cmd as Behaviour])
  return machine
}

const cases = schedulerContract({
  open: async () => {
    const [east, west] = [createMachine(), createMachine()]
    const drivers = { east: () => new MemoryScheduler(east), west: () => new MemoryScheduler(west) }
    let open = openComposite(drivers)
    return {
      scheduler: open.scheduler,
      reopen: async () => {
        open.stop()
        open = openComposite(drivers)
        return open.scheduler
      },
      close: async () => {
        open.stop()
        for (const machine of [east, west]) for (const id of [...machine.services.keys()]) machine.delete(id)
      },
    }
  },
  // Cases with several services use both platforms.
  define: (id, behaviour) => createExampleDefinition(id, behaviour, id.startsWith('s') ? { scheduler: 'west' } : {}),
})

for (const { title, run } of cases) t.test(title, () => run())
