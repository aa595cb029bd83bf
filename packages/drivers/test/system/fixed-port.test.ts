import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { createPrng } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import { eventually } from '@waiter/testkit'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { releasePorts, reservePorts } from '../../src/process/fixed-port.ts'
import { PortPool } from '../../src/process/port-pool.ts'
import { nodeCommand, SILENT } from '../support/commands.ts'
import { FENCE, type Opened, openScheduler } from '../support/open.ts'
import { portRange } from '../support/ports.ts'

const PORT = portRange.last
const OPTIONS = { portRange: { ...portRange, last: PORT - 1 } }
/** It closes its port on SIGUSR2, and stays alive. */
const SERVER = nodeCommand(
  `const s=require("node:http").createServer((q,r)=>r.end("ok")).listen(${PORT},"127.0.0.1");setInterval(()=>{},1e6);` +
    'process.on("SIGUSR2",()=>{s.close();s.closeAllConnections()})',
)

const define = (id: string, cmd: string, more = {}) =>
  createExampleDefinition(id, cmd, { 'fixed-port': PORT, 'health-check-interval-secs': 60, ...more })
const firstIn = ({ view }: Opened, state: InstanceRecord['state']) =>
  view.until(state, () => view.inState('s', state)[0] ?? false)

/** Starts another program's server on the port. */
async function occupy(t: Test, host = '127.0.0.1') {
  const requests: unknown[] = []
  const server = createServer((request, response) => response.end(String(requests.push(request.url))))
  const close = () => new Promise(resolve => server.close(resolve))
  t.teardown(close)
  await once(server.listen(PORT, host), 'listening')
  return { requests, close }
}

t.test('an instance gets its fixed port, and its successors get it at once', async t => {
  const opened = await openScheduler(t, OPTIONS)
  await opened.scheduler.create(define('s', SERVER, { ports: 2 }), 1, FENCE)
  const first = await firstIn(opened, 'healthy')
  t.strictSame([first.host, first.port, first.extraPorts.length], ['127.0.0.1', PORT, 1])
  process.kill(Number(first.extra['shell-scheduler/pid']), 'SIGKILL')
  await firstIn(opened, 'failed')
  opened.clock.advance(5_000)
  t.equal((await firstIn(opened, 'healthy')).port, PORT, 'after a crash')
})

t.test('nothing starts while another program has the port', async t => {
  const foreign = await occupy(t, '127.0.0.9')
  const opened = await openScheduler(t, OPTIONS)
  await opened.scheduler.create(define('s', SERVER), 1, FENCE)
  await eventually(
    () => opened.logs.find(line => line.includes(`port ${PORT} is in use by another program`)),
    'the refusal',
  )
  t.strictSame(opened.view.inState('s', 'starting'), [])
  await foreign.close()
  opened.clock.advance(1_000)
  await firstIn(opened, 'healthy')
  t.strictSame(foreign.requests, [])
})

t.test('a program that takes the port during the start gets no request', async t => {
  const opened = await openScheduler(t, OPTIONS)
  await opened.scheduler.create(define('s', `touch began; ${SILENT}`), 1, FENCE)
  const { logDirectory } = await firstIn(opened, 'starting')
  await eventually(() => existsSync(join(logDirectory ?? '', 'began')) || undefined, 'the command to begin')
  const foreign = await occupy(t)
  t.match(await firstIn(opened, 'failed'), { healthyAtMs: null, message: /held by another program/ })
  t.strictSame(foreign.requests, [])
})

t.test('an instance that closes its port leaves service before its next check, also after an adoption', async t => {
  const earlier = await openScheduler(t, OPTIONS)
  await earlier.scheduler.create(define('s', SERVER), 1, FENCE)
  const { extra } = await firstIn(earlier, 'healthy')
  const opened = await earlier.reopen()
  await firstIn(opened, 'healthy')
  process.kill(Number(extra['shell-scheduler/pid']), 'SIGUSR2')
  await firstIn(opened, 'unhealthy')
  const foreign = await occupy(t)
  t.match(await firstIn(opened, 'failed'), { message: /held by another program/ })
  t.strictSame(foreign.requests, [])
})

t.test('two tokens take turns at one port', async t => {
  let nowMs = 0
  const pool = new PortPool({
    range: OPTIONS.portRange,
    quarantineMs: 120_000,
    prng: createPrng(1),
    nowMs: () => nowMs,
  })
  const reserve = (id: string) => reservePorts(pool, define(id, ''))
  const end = (holder: string, state: string, healthyAtMs: number | null = 1): void =>
    releasePorts(pool, { port: PORT, extraPorts: [], healthyAtMs, state } as never, { port: PORT, holder })
  t.strictSame(await reserve('a'), [PORT])
  const early = await reserve('b').catch(error => error)
  t.match(early, { code: 'WTR_PORT_TAKEN', message: /instance of another service/ })
  t.equal(early.details.problem, undefined, 'requests still wait')
  nowMs += 5_000
  await t.rejects(reserve('b'), { details: { problem: { code: 'port-taken' } } }, 'later they fail')
  end('a', 'killed')
  const kept = await reserve('b').catch(error => error)
  t.match(kept, { code: 'WTR_PORT_TAKEN', message: /kept for a moment/ }, 'the gap of an update is closed')
  t.equal(kept.details.problem, undefined, 'requests wait for its end')
  t.strictSame(await reserve('a'), [PORT])
  end('a', 'failed', null)
  nowMs += 14_999
  await t.rejects(reserve('b'), /kept for a moment/, 'so is the gap before a rollback')
  nowMs += 1
  t.strictSame(await reserve('b'), [PORT])
  end('b', 'failed')
  await t.rejects(reserve('a'), /requests may still arrive/, 'after a crash, it rests')
  nowMs += 120_000
  t.strictSame(await reserve('a'), [PORT])
})
