import { FakeMarathon } from '@waiter/testkit/marathon'
import { schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { contractOn } from './open-scheduler.ts'

// Most cases wait for timers.
t.jobs = 4
for (const { title, run } of schedulerContract(contractOn(() => FakeMarathon.start()))) t.test(title, () => run())
