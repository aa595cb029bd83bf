import { createServer } from 'node:net'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { chooseInspectionDelayMs } from '../../src/process/inspect-start.ts'
import { findListeningPorts, parseListeners } from '../../src/process/listening-ports.ts'
import { nodeCommand } from '../support/commands.ts'
import { FENCE, openScheduler } from '../support/open.ts'

for (const [story, cmd, want] of [
  ['stdout counts when stderr is empty', 'echo one; echo two; exit 3', { stdoutTail: 'one\ntwo' }],
  ['stderr alone counts when there is any', 'echo one; echo two >&2; exit 3', {}],
  ['the server went to the background', 'sleep 1000 & exit 0', { isInBackground: true }],
  ['nothing is left', 'exit 0', {}],
  ['a failure that leaves helpers is no server in the background', 'sleep 1000 & exit 4', {}],
] as const) {
  t.test(`a failed start: ${story}`, async t => {
    const { scheduler, view } = await openScheduler(t)
    await scheduler.create(createExampleDefinition('s', cmd), 1, FENCE)
    const [failed] = await view.until(
      'failed',
      () => view.inState('s', 'failed').length > 0 && view.inState('s', 'failed'),
    )
    const { check: _, ...findings } = failed?.findings ?? {}
    t.strictSame(findings, want)
  })
}

t.test('a slow start reports the wrong ports that the instance listens on, until it is healthy', async t => {
  const { scheduler, view, clock } = await openScheduler(t)
  const program =
    'const http=require("node:http"),answer=(q,r)=>r.end("ok");console.log("wrong port");http.createServer(answer).listen(process.env.PORT1);' +
    'const other=http.createServer(answer).listen(0,()=>require("node:fs").writeFileSync("port",String(other.address().port)));' +
    'process.on("SIGUSR2",()=>http.createServer(answer).listen(process.env.PORT0))'
  await scheduler.create(
    createExampleDefinition('s', nodeCommand(program), { ports: 2, 'grace-period-secs': 0 }),
    1,
    FENCE,
  )
  const jump = setInterval(() => clock.advance(1000), 50)
  t.teardown(() => clearInterval(jump))
  const [slow] = await view.until('found', () => {
    const instances = view.inState('s', 'starting')
    return instances[0]?.findings?.otherPorts !== undefined && instances
  })
  clearInterval(jump)
  const { content } = await scheduler.readLog(slow!, 'port', { offset: 0, length: 10 })
  t.strictSame(slow?.findings?.otherPorts, [Number(Buffer.from(content).toString())])
  t.equal(slow?.findings?.stdoutTail, 'wrong port')
  process.kill(Number(slow?.extra['shell-scheduler/pid']), 'SIGUSR2')
  const [healthy] = await view.untilHealthy('s', 1)
  t.strictSame(Object.keys(healthy?.findings ?? {}), ['check'])
})

t.test('a slow start is diagnosed at growing intervals', async t => {
  t.strictSame([0, 1, 2, 3, 4, 400].map(chooseInspectionDelayMs), [2000, 6000, 18_000, 54_000, 60_000, 60_000])
})

t.test('listening sockets are read from the beginning of the table', async t => {
  const line = (port: string, state: string, inode: number): string =>
    `   0: 0100007F:${port} 00000000:0000 ${state} 00000000:00000000 00:00000000 00000000     0        0 ${inode} 1 0000000000000000 100 0 0 10 0`
  const head = '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode'
  const lines = [head, line('2711', '0A', 7), line('01BB', '0A', 8), line('0050', '01', 9), line('0051', '0A', 10), '']
  t.strictSame(
    [...parseListeners(lines.join('\n'))],
    [
      ['7', 10_001],
      ['8', 443],
    ],
  )
  t.equal(parseListeners('').size, 0)
  t.equal(parseListeners(`${head}\n`).size, 0)
})

t.test('finds the IPv4 and IPv6 listening ports of this process', async t => {
  const servers = ['127.0.0.1', '::'].map(host => createServer().listen(0, host))
  await Promise.all(servers.map(server => new Promise(resolve => server.once('listening', resolve))))
  t.teardown(() => servers.forEach(server => void server.close()))
  const ports = servers.map(server => (server.address() as { port: number }).port)
  const found = findListeningPorts([process.pid, 4_194_305])
  t.ok(
    ports.every(port => found.includes(port)),
    `${found}`,
  )
})
