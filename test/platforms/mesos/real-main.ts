// `npm run test:mesos`; ../README.md describes it.
import { silentLogger } from '@waiter/base'
import { createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { openForContract, TASK_SETTINGS } from '../../../packages/drivers/test/mesos/open-scheduler.ts'
import { CONTRACT_COMMANDS } from '../backend.ts'
import { runPlatformScenario } from '../scenario.ts'
import { openRealCluster, readSettings } from './real-cluster.ts'

if (!process.env.MESOS_MASTER) {
  console.error('Set MESOS_MASTER to the URL of a master on which this test may launch tasks.')
  process.exit(2)
}
const settings = readSettings(process.env.MESOS_MASTER)
const { masters, roles, user, credentials, 'failover-timeout-secs': failoverTimeoutSecs } = settings
try {
  await openRealCluster(settings).inventory()
} catch (error) {
  console.error(`Cannot read the state of the master ${masters[0]}: ${(error as Error).message}`)
  process.exit(2)
}

const cases = schedulerContract({
  open: async () => {
    const cluster = openRealCluster(settings)
    const choices = {
      masters,
      masterAccess: { credentials },
      agentAccess: { credentials },
      framework: { name: cluster.name, roles, principal: credentials?.principal, failoverTimeoutSecs },
      taskSettings: { ...TASK_SETTINGS, user },
      log: { ...silentLogger, warn: console.error, error: console.error },
    }
    return openForContract(choices, () => cluster[Symbol.asyncDispose]())
  },
  define: (id, behaviour) => createExampleDefinition(id, CONTRACT_COMMANDS[behaviour], { mem: 64 }),
})

// Each wait has a limit of its own.
t.setTimeout(0)
for (const { title, run } of cases) t.test(title, { timeout: 0 }, () => run())
t.test('the scenario', { timeout: 0 }, async t => {
  await using platform = openRealCluster(settings)
  await runPlatformScenario(platform, {
    onStep: ({ step, durationMs }) => t.pass(`${step}: ${Math.round(durationMs)} ms`),
  })
})
