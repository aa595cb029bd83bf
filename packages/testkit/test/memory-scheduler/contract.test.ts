import t from 'tap'
import { SCRIPTS } from '../../../drivers/test/support/scripts.ts'
import { schedulerClock } from '../../../schedulers/src/clock.ts'
import { type Behaviour, createExampleDefinition, schedulerContract } from '../../src/schedulers/contract.ts'
import { createCheckedProgram, MemoryMachine, MemoryScheduler } from '../../src/schedulers/memory/index.ts'

const cases = schedulerContract({
  open: async () => {
    const machine = new MemoryMachine({ restartMs: 10 })
    machine.program = createCheckedProgram(machine, schedulerClock, ({ core }) => SCRIPTS[core.cmd as Behaviour])
    return {
      scheduler: new MemoryScheduler(machine),
      reopen: async () => new MemoryScheduler(machine),
      close: async () => {
        for (const id of [...machine.services.keys()]) machine.delete(id)
      },
    }
  },
  define: (id, behaviour) => createExampleDefinition(id, behaviour),
})

for (const { title, run } of cases) t.test(title, () => run())
