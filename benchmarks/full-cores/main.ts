/**
 * `npm run chaos -- full-cores`: three nodes share the cores with busy instances. The run counts elections, and then
 * kills and freezes the leader.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { eventually, fastKitchenCommand, startWaiter } from '@waiter/testkit'
import { controlPidOf, untilLed } from '../../test/support/control-nodes.ts'
import { describeService, postToken } from '../../test/support/services.ts'
import { preferThisProcess } from '../no-tuning/prefer-this-process.ts'
import { describePause, probePauses, readPauses } from './pauses.ts'

const DEPLOY_EVERY_MS = 2_000
/** Each service has one client, which pauses for this long after each answer. */
const ASK_PAUSE_MS = 300
const RESUME_MS_MAX = 1_000
const WRITE_EVERY_MS = 200
const WRITE_TRIES_MAX = 100
/** After a kill, the process that is started again has time to join. */
const REJOIN_MS = 3_000
const PAUSES_SHOWN = 10

const { values } = parseArgs({
  allowNegative: true,
  options: {
    seconds: { type: 'string', default: '600' },
    instances: { type: 'string', default: '32' },
    kills: { type: 'string', default: '3' },
    cgroups: { type: 'boolean', default: true },
    programs: { type: 'string' },
  },
})
const [seconds, instances, kills] = [Number(values.seconds), Number(values.instances), Number(values.kills)]
if (![seconds, instances, kills].every(value => Number.isInteger(value) && value > 0))
  throw new Error('--seconds, --instances and --kills take whole numbers above 0.')

await using stack = new AsyncDisposableStack()
const work = stack.adopt(mkdtempSync(join(tmpdir(), 'waiter-full-cores-')), path => rmSync(path, { recursive: true }))
const [pausesFile, busyFile] = [join(work, 'pauses'), join(work, 'busy')]
writeFileSync(pausesFile, '')
const waiter = await startWaiter({
  args: ['--nodes', '3'],
  config: { 'scheduler-config': { process: { cgroups: values.cgroups } } },
  environment: probePauses(pausesFile),
  ...(values.programs !== undefined && { programs: values.programs }),
})
// An error that the disposal throws would hide the one that has ended the run.
stack.defer(() =>
  waiter.stop().catch(error => {
    console.error(error)
    process.exitCode = 1
  }),
)
stack.use(preferThisProcess())

// An instance fills a core for as long as the file exists.
const cmd = `(until [ -e ${busyFile} ]; do sleep 1; done; while [ -e ${busyFile} ]; do :; done) & ${fastKitchenCommand()}`
const describeBusy = (name: string, version: number) =>
  describeService(cmd, { name, version: String(version), cpus: 0.01, mem: 64, 'min-instances': 1 })
const tokens = Array.from({ length: instances }, (_, index) => `busy-${index}`)
const ask = async (token: string, port: number): Promise<number> =>
  (await waiter.request({ port, headers: { 'x-waiter-token': token } })).status
for (const token of tokens) {
  await postToken(waiter, token, describeBusy(token, 0))
  await eventually(async () => (await ask(token, waiter.port)) === 200 || undefined, `${token} to answer`)
}

const before = await untilLed(waiter)
const startMs = Date.now()
const isLoading = (): boolean => Date.now() < startMs + seconds * 1_000
const counts = { requests: 0, failedRequests: 0, deployments: 0 }
let writes = 0
writeFileSync(busyFile, '')
await Promise.all([keepDeploying(), ...tokens.map(keepAsking)])
rmSync(busyFile)
const after = await untilLed(waiter)
const controlPids = waiter.processes('control').map(({ pid }) => pid)
const pauses = readPauses(pausesFile, controlPids, startMs)
console.log(`The longest pauses of control processes. The first leader was ${controlPidOf(waiter, before.leaderId)}.`)
console.table(pauses.slice(0, PAUSES_SHOWN).map(describePause))
const elections = after.term - before.term
console.log(
  JSON.stringify({ elections, pauses: pauses.length, slowestSyncSeconds: await readSlowestSync(), ...counts }),
)

const killMs: number[] = []
for (let round = 0; round < kills; round++) killMs.push(await measureOutage('SIGKILL'))
const freezeMs = await measureOutage('SIGSTOP')

const goals = { noElection: elections === 0, writesResume: Math.max(...killMs) <= RESUME_MS_MAX }
console.log(JSON.stringify({ killMs, freezeMs, goals }))
process.exitCode = Object.values(goals).every(Boolean) ? 0 : 1

async function keepAsking(token: string, index: number): Promise<void> {
  while (isLoading()) {
    const status = await ask(token, waiter.ports[index % waiter.ports.length]!).catch(() => undefined)
    counts.requests++
    if (status !== 200) counts.failedRequests++
    await sleep(ASK_PAUSE_MS)
  }
}

/** New versions make the leader write to its log, and start and stop instances. */
async function keepDeploying(): Promise<void> {
  while (isLoading()) {
    const token = tokens[counts.deployments++ % tokens.length]!
    await Promise.all([postToken(waiter, token, describeBusy(token, counts.deployments)), sleep(DEPLOY_EVERY_MS)])
  }
}

/** Returns the upper bound of the highest bucket that a sync of the Raft log has reached. */
async function readSlowestSync(): Promise<number> {
  const answers = await Promise.all(
    waiter.ports.map(port => waiter.request({ port, path: '/metrics?format=prometheus' })),
  )
  const bounds = answers.map(({ text }) => {
    const buckets = [...text.matchAll(/^waiter_control_disk_sync_seconds_bucket\{.*le="(.+?)".*\} (\d+)/gm)]
    return Number(buckets.find(bucket => bucket[2] === buckets.at(-1)?.[2])?.[1]?.replace('+Inf', 'Infinity'))
  })
  return Math.max(...bounds)
}

/** Signals the leader, and returns the time until a write through the router of another node has succeeded. */
async function measureOutage(signal: 'SIGKILL' | 'SIGSTOP'): Promise<number> {
  await sleep(REJOIN_MS)
  const { leaderId, term } = await untilLed(waiter)
  const port = Number(new URL(waiter.nodes.find(({ id }) => id !== leaderId)!.http).port)
  const pid = controlPidOf(waiter, leaderId)
  // A router loads the code for writes with the first one.
  await writeUntilDone(port)
  const signalledMs = performance.now()
  process.kill(pid, signal)
  try {
    await writeUntilDone(port)
    return Math.round(performance.now() - signalledMs)
  } finally {
    if (signal === 'SIGSTOP') process.kill(pid, 'SIGCONT')
    await untilLed(waiter, term)
  }
}

/** Writes overlap, because one that was sent to a frozen leader waits for its time-out. */
async function writeUntilDone(port: number): Promise<void> {
  const done = Promise.withResolvers<true>()
  let refusal = 'none'
  for (let tries = 0; tries < WRITE_TRIES_MAX; tries++) {
    const body = JSON.stringify(describeService('true'))
    const path = `/token?token=write-${writes++}`
    void waiter
      .request({ port, method: 'POST', path, headers: { 'content-type': 'application/json' }, body, isSentOnce: true })
      .catch(error => ({ status: undefined, text: String(error) }))
      .then(({ status, text }) => {
        if (status === 200) done.resolve(true)
        else refusal = text
      })
    if (await Promise.race([done.promise, sleep(WRITE_EVERY_MS, false)])) return
  }
  throw new Error(`No write succeeded. The last answer was: ${refusal}`)
}
