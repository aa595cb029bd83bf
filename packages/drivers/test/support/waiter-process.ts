/**
 * A Waiter in a separate process, for tests that kill it. It opens a data directory, starts a service, reports that,
 * and keeps running.
 */
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import { createProcessScheduler } from '../../src/process/process-scheduler.ts'

const [dataDir = '', cmd = '', count = '1', ports = ''] = process.argv.slice(2)
const scheduler = await createProcessScheduler({ dataDir, portRange: JSON.parse(ports) })
const view = new SchedulerView(scheduler)
await scheduler.create(createExampleDefinition('s', cmd), Number(count), { term: 3 })
const healthy = await view.untilHealthy('s', Number(count))
console.log(JSON.stringify(healthy))
