// `npm run bench -- mesos`: how long a new leader takes to reconcile 1,000 tasks. README.md has the method.
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { eventually, startWaiter } from '@waiter/testkit'
import { FakeMesos } from '@waiter/testkit/mesos'
import { controlPidOf, untilLed } from '../../test/support/control-nodes.ts'
import { postToken } from '../../test/support/services.ts'

const SERVICES = 250
const INSTANCES_EACH = 4
const TASKS = SERVICES * INSTANCES_EACH
const AGENTS = 10
const GOAL_MS = 5_000

await using mesos = await FakeMesos.start({ agents: Array(AGENTS).fill({}), images: { idle: {} } })
// The tasks run no processes. This process answers on their ports.
mesos.faults.onCall = ({ accept }) => {
  for (const { command } of accept?.operations?.[0]?.launch?.task_infos ?? []) {
    const port = Number(command?.environment?.variables.find(({ name }) => name === 'PORT0')?.value)
    createServer((_, response) => response.end())
      .listen(port, '127.0.0.1')
      .unref()
  }
  return undefined
}
const config = { 'scheduler-config': { kind: 'mesos', mesos: { masters: mesos.urls, user: 'nobody' } } }
await using waiter = await startWaiter({ args: ['--nodes', '3'], config })

async function untilAllHealthy(): Promise<void> {
  const isDone = async () => {
    const apps: { 'instance-counts': { 'healthy-instances': number } }[] = await waiter.api('/apps')
    return apps.reduce((sum, app) => sum + app['instance-counts']['healthy-instances'], 0) === TASKS || undefined
  }
  await eventually(isDone, `${TASKS} healthy instances`, { everyMs: 250 })
}

const description = { image: 'idle', cpus: 0.1, mem: 32, 'min-instances': INSTANCES_EACH }
const names = Array.from({ length: SERVICES }, (_, index) => `service-${index}`).values()
const startServices = async (): Promise<void> => {
  for (const name of names) {
    await postToken(waiter, name, { ...description, version: name })
    const { status, text } = await waiter.request({ headers: { 'x-waiter-token': name } })
    assert.equal(status, 200, text)
  }
}
await Promise.all(Array.from({ length: 10 }, startServices))
await untilAllHealthy()
console.log(`${TASKS} tasks are healthy after ${Math.round(performance.now() / 1000)} s; killing the leader`)

const leader = await untilLed(waiter)
const countReconciliations = (): number => waiter.log().split('reconciled all tasks').length
const before = countReconciliations()
const killedAtMs = performance.now()
const elapsedMs = (): number => Math.round(performance.now() - killedAtMs)
let subscribedMs = 0
mesos.faults.onCall = ({ type }) => {
  if (type === 'SUBSCRIBE') subscribedMs = elapsedMs()
  return undefined
}
process.kill(controlPidOf(waiter, leader.leaderId), 'SIGKILL')
await eventually(() => countReconciliations() > before || undefined, 'the reconciliation')
const reconciledMs = elapsedMs()

await untilLed(waiter, leader.term)
await untilAllHealthy()
assert.deepEqual([mesos.launched().length, mesos.running().length], [TASKS, TASKS], 'a task was lost or added')
console.log(
  `${TASKS} tasks: subscribed after ${subscribedMs} ms, reconciled after ${reconciledMs} ms (goal: ${GOAL_MS})`,
)
if (reconciledMs > GOAL_MS) process.exitCode = 1
