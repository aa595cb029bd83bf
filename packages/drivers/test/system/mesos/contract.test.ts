import { FakeMesos } from '@waiter/testkit/mesos'
import { createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { openForContract } from '../../mesos/open-scheduler.ts'
import { COMMANDS } from '../../support/behaviours.ts'

const cases = schedulerContract({
  open: async () => {
    const mesos = await FakeMesos.start()
    mesos.faults.rates = { splitOffer: 0.5, splitRecord: 0.5, duplicateUpdate: 0.5 }
    return openForContract({ masters: mesos.urls }, () => mesos[Symbol.asyncDispose]())
  },
  define: (id, behaviour) => createExampleDefinition(id, COMMANDS[behaviour]),
})

for (const { title, run } of cases) t.test(title, () => run())
