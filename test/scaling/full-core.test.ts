/** Three nodes and a service share one core, and a burst needs that core for half a minute. */
// Runs alone, because a service counts as filling the core only if other programs leave it a third of the time.
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { controlPidOf, untilLed } from '../support/control-nodes.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { describeService, postToken } from '../support/services.ts'

const BURST = 1_500
const INSTANCES_MAX = 16
const PATIENCE_MS = 180_000
/** A start takes 0.5 s of CPU time, and a request for `/work` 20 ms. */
const SERVER = `const usedMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
const compute = ms => { for (const end = usedMs() + ms; usedMs() < end; ); }
compute(500)
require("http").createServer((q, s) => { if (q.url === "/work") compute(20); s.end() }).listen(process.env.PORT)`

t.setTimeout(600_000)

const startOnOneCore = () => startWaiter({ args: ['--nodes', '3'], wrapper: ['taskset', '-c', '0'] })
const writeToken = (waiter: StartedWaiter, keys: object) =>
  postToken(waiter, 'busy', describeService(`exec '${process.execPath}' -e '${SERVER}'`, { mem: 128, ...keys }))

function sendBurst(waiter: StartedWaiter) {
  const statuses: number[] = []
  const done = Promise.all(
    Array.from({ length: BURST }, async (_, index) => {
      const wanted = { path: '/work', headers: { 'x-waiter-token': 'busy' }, signal: AbortSignal.timeout(PATIENCE_MS) }
      statuses.push((await waiter.request({ ...wanted, port: waiter.ports[index % 3]! })).status)
    }),
  )
  const untilAnswered = (count: number) =>
    eventually(() => statuses.length >= count || undefined, `${count} answers`, { timeoutMs: PATIENCE_MS })
  return { untilAnswered, countGood: () => done.then(() => statuses.filter(status => status === 200).length) }
}

function findMostWanted(waiter: StartedWaiter): number {
  const lines = waiter.log().match(/^\{.*"msg":"scaling up".*\}$/gm) ?? []
  return Math.max(...lines.map(line => JSON.parse(line).to))
}

const TUNED = { 'auto-tune': true, 'concurrency-level': 250 }

for (const keys of [{}, TUNED])
  t.test(`a burst is answered without an election: ${JSON.stringify(keys)}`, { skip: SKIPS_LONG_TESTS }, async t => {
    await using waiter = await startOnOneCore()
    await writeToken(waiter, keys)
    const { term } = await untilLed(waiter)
    t.equal(await sendBurst(waiter).countGood(), BURST)
    t.equal((await untilLed(waiter)).term, term)
    const most = findMostWanted(waiter)
    t.ok(most > 0 && most <= INSTANCES_MAX, `${most} instances were wanted`)
  })

t.test('a deployment, a rollback and a new leader lose none of it', { skip: SKIPS_LONG_TESTS }, async t => {
  await using waiter = await startOnOneCore()
  await writeToken(waiter, TUNED)
  const { leaderId, term } = await untilLed(waiter)
  const burst = sendBurst(waiter)
  await burst.untilAnswered(200)
  await writeToken(waiter, { ...TUNED, version: '2' })
  await burst.untilAnswered(500)
  t.equal((await waiter.request({ method: 'POST', path: '/token-rollback?token=busy' })).status, 200)
  await burst.untilAnswered(800)
  process.kill(controlPidOf(waiter, leaderId), 'SIGKILL')
  t.equal(await burst.countGood(), BURST)
  await untilLed(waiter, term)
  const most = findMostWanted(waiter)
  t.ok(most > 0 && most <= INSTANCES_MAX, `${most} instances were wanted`)
})
