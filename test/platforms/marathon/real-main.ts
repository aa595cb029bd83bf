// `npm run test:marathon`; ../README.md describes it.
import { randomBytes } from 'node:crypto'
import { userInfo } from 'node:os'
import { schedulerClock } from '@waiter/schedulers'
import { eventually } from '@waiter/testkit'
import { schedulerContract } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { MarathonApi } from '../../../packages/drivers/src/marathon/marathon-api.ts'
import { HttpClient } from '../../../packages/drivers/src/mesos/api/http-client.ts'
import { runPlatformScenario } from '../scenario.ts'
import { BROKEN, toInventory } from './double.ts'
import { contractOn } from './open-scheduler.ts'

const {
  MARATHON_URL,
  MARATHON_PRINCIPAL: principal,
  MARATHON_SECRET: secret = '',
  MESOS_AGENT_URL,
  MESOS_USER,
} = process.env
if (!MARATHON_URL) {
  console.error('Set MARATHON_URL to the URL of a Marathon on which this test may create apps.')
  process.exit(2)
}
const settings = {
  urls: MARATHON_URL.split(','),
  credentials: principal === undefined ? undefined : { principal, secret },
  'agent-url': MESOS_AGENT_URL ?? 'http://{host}:5051',
  user: MESOS_USER ?? userInfo().username,
}
const api = new MarathonApi({
  ...settings,
  http: new HttpClient(settings),
  clock: schedulerClock,
  signal: new AbortController().signal,
})
await api.readFrameworkId().catch(error => {
  console.error(error.message)
  process.exit(2)
})

/** It sees and removes only the apps that have its own random label. */
function openCluster() {
  const clusterName = `waiter-test-${randomBytes(4).toString('hex')}`
  return {
    settings,
    clusterName,
    config: {
      'cluster-config': { name: clusterName, 'service-prefix': `${clusterName}-` },
      'scheduler-config': { kind: 'marathon', marathon: settings },
    },
    parameters: {},
    broken: BROKEN,
    inventory: async () => {
      const apps = await api.listApps(clusterName)
      return toInventory(
        apps.map(({ id }) => id),
        apps.flatMap(({ tasks = [] }) => tasks.map(({ id }) => id)),
      )
    },
    [Symbol.asyncDispose]: async () => {
      for (const { id } of await api.listApps(clusterName)) {
        await api.deleteApp(id)
        await eventually(async () => (await api.listDeployments(id)).length === 0 || undefined, `${id} to stop`)
      }
    },
  }
}

// Each wait has its own limit.
t.setTimeout(0)
for (const { title, run } of schedulerContract(contractOn(async () => openCluster())))
  t.test(title, { timeout: 0 }, () => run())
t.test('the scenario', { timeout: 0 }, async t => {
  await using platform = openCluster()
  for (const { step, durationMs } of await runPlatformScenario(platform))
    t.pass(`${step}: ${Math.round(durationMs)} ms`)
})
