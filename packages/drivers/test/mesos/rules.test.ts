import * as fc from 'fast-check'
import t from 'tap'
import { describeAnswer } from '../../src/mesos/api/http-client.ts'
import type { Call, Offer, Resource } from '../../src/mesos/api/messages.ts'
import { readRecords } from '../../src/mesos/api/record-io.ts'
import { removeMesosLines } from '../../src/mesos/mesos-lines.ts'
import { isMaintenanceDue } from '../../src/mesos/offers/maintenance.ts'
import { placeTasks } from '../../src/mesos/offers/place-tasks.ts'
import { ResourcePool } from '../../src/mesos/offers/resource-pool.ts'
import { Acknowledger } from '../../src/mesos/tasks/acknowledger.ts'
import { describeEnd } from '../../src/mesos/tasks/describe-end.ts'
import { isRefusedByAgent } from '../../src/mesos/tasks/launch-failure.ts'
import { locateAgent } from '../../src/mesos/tasks/task-records.ts'

const scalar = (name: string, value: number, role = '*'): Resource => ({ name, scalar: { value }, role })
const ports = (...pairs: [number, number][]): Resource => ({
  name: 'ports',
  ranges: { range: pairs.map(([begin, end]) => ({ begin, end })) },
})
const NEEDS = { cpus: 0.1, mem: 1, ports: 2 }

t.test('records are split by their length in bytes, wherever a chunk ends', async t => {
  const texts = fc.array(fc.oneof(fc.string({ unit: 'grapheme' }), fc.constant('12\n\n')))
  const property = fc.property(texts, fc.integer({ min: 1, max: 40 }), async (records, size) => {
    const bytes = Buffer.from(records.map(text => `${Buffer.byteLength(text)}\n${text}`).join(''))
    const chunks = Array.from({ length: bytes.length / size + 1 }, (_, n) => bytes.subarray(n * size, (n + 1) * size))
    return JSON.stringify(await Array.fromAsync(readRecords(chunks))) === JSON.stringify(records)
  })
  await t.resolves(fc.assert(property, { seed: 1 }))
  for (const bad of ['<html>', '\n', '-1\n', '12345678901'])
    await t.rejects(readRecords([Buffer.from(bad)]).next(), /not in RecordIO/)
  await t.rejects(readRecords([Buffer.from('999999999\n')]).next(), /larger than/)
})

t.test('a pool allocates each port and scalar unit once, reserved resources first', async t => {
  for (const chance of [0, 0.5, 0.999]) {
    const offered = [
      scalar('cpus', 0.25),
      scalar('cpus', 0.05, 'web'),
      scalar('mem', 9),
      ports([1, 1], [5, 8]),
      ports([20, 20]),
    ]
    const pool = new ResourcePool(offered, () => chance)
    const shares = []
    while (pool.fits(NEEDS)) shares.push(pool.take(NEEDS))
    t.strictSame(
      shares.flatMap(share => share.ports).sort((a, b) => a - b),
      [1, 5, 6, 7, 8, 20],
    )
    t.strictSame(shares[0]?.resources.slice(0, 2), [scalar('cpus', 0.05, 'web'), scalar('cpus', 0.05)])
  }
})

t.test('places tasks on offers', async t => {
  const offer = (agent: string, resources: Resource[], role = '*'): Offer => ({
    id: { value: 'o' },
    agent_id: { value: agent },
    hostname: agent,
    allocation_info: { role },
    resources,
  })
  const rest = [scalar('mem', 99), ports([1, 99])]
  const all = [scalar('cpus', 0.3), ...rest]
  const demand = (service: string, missing: number, agentIds: string[] = []) => ({
    service,
    missing,
    agentIds,
    needs: NEEDS,
    rank: (agentId: string) => ({ failed: 1, worse: 2, barred: Number.POSITIVE_INFINITY })[agentId] ?? 0,
  })
  const place = (offers: Offer[], ...demands: ReturnType<typeof demand>[]) =>
    placeTasks(offers, demands, () => 0).map(it => `${it.offers[0].hostname}:${it.launches.map(one => one.service)}`)

  t.strictSame(place([offer('a', [scalar('cpus', 1)]), offer('a', rest)], demand('s', 1)), ['a:s'], 'combines offers')
  t.strictSame(place([offer('a', [scalar('cpus', 1)]), offer('a', rest, 'web')], demand('s', 1)), [], 'of one role')
  t.strictSame(place([offer('a', all), offer('b', all)], demand('s', 3, ['a'])), ['a:s', 'b:s,s'], 'spreads a service')
  t.strictSame(place([offer('a', all)], demand('big', 9), demand('s', 1)), ['a:big,s,big'], 'lets services take turns')
  t.strictSame(
    place([offer('a', [...all, scalar('gpus', 1)]), offer('b', all)], demand('s', 2)),
    ['b:s,s'],
    'spares GPUs',
  )
  const mixed = ['barred', 'worse', 'failed', 'a'].map(agent => offer(agent, all))
  t.strictSame(place(mixed, demand('s', 4, ['a'])), ['failed:s', 'a:s,s,s'], 'uses an agent with failures last')
  t.strictSame(place([offer('barred', all)], demand('s', 1)), [], 'leaves an agent out')
})

t.test('an update is acknowledged again only if the agent repeats it later', async t => {
  const sent: Call[] = []
  let nowMs = 0
  const acknowledger = new Acknowledger({ send: async call => void sent.push(call) }, { nowMs: () => nowMs })
  const status = { task_id: { value: 't' }, agent_id: { value: 'a' }, state: 'TASK_RUNNING' }
  for (const update of [status, { ...status, uuid: 'u' }, { ...status, uuid: 'u' }]) acknowledger.acknowledge(update)
  t.equal(sent.length, 1)
  nowMs = 10_000
  acknowledger.acknowledge({ ...status, uuid: 'u' })
  t.equal(sent.length, 2)
})

t.test('describes how a task ended', async t => {
  t.match(describeEnd({ state: 'TASK_FAILED', message: 'Container exited with status 7' }, true), { exitCode: 7 })
  t.equal(describeEnd({ state: 'TASK_FINISHED' }, true).state, 'killed')
  t.equal(describeEnd({ state: 'TASK_FINISHED' }, false).state, 'failed')
  t.equal(describeEnd({ state: 'TASK_KILLED', healthy: false }, true).state, 'failed')
  const aborted = describeEnd(
    { state: 'TASK_FAILED', message: 'Command terminated with signal Aborted (core dumped)' },
    true,
  )
  t.strictSame(aborted, {
    state: 'failed',
    message: 'Killed by signal SIGABRT',
    endCause: { kind: 'signal', signal: 'SIGABRT' },
  })
  const long = describeEnd({ state: 'TASK_DROPPED', message: `${'/path'.repeat(200)}: the cause\nmore` }, false)
  t.match(long.message, /^.{500,540}the cause$/)
})

t.test('a dropped task counts against its agent only if the agent has refused it', async t => {
  for (const [source, reason, isRefused] of [
    ['SOURCE_AGENT', 'REASON_EXECUTOR_TERMINATED', true],
    ['SOURCE_AGENT', 'REASON_GC_ERROR', true],
    ['SOURCE_AGENT', 'REASON_AGENT_RESTARTED', false],
    ['SOURCE_AGENT', 'REASON_RECONCILIATION', false],
    ['SOURCE_MASTER', 'REASON_INVALID_OFFERS', false],
  ] as const)
    t.equal(isRefusedByAgent({ source, reason }), isRefused, reason)
})

t.test('agents are reached with the scheme of the masters, unless agent-url is set', async t => {
  const task = { agentUrl: 'http://[fd00::7]:5052', hostname: 'seven' }
  t.equal(locateAgent(task, { masters: ['http://m'] }), 'http://[fd00::7]:5052')
  t.equal(locateAgent(task, { masters: ['http://m', 'https://n'] }), 'https://seven:5052')
  t.equal(locateAgent(task, { masters: ['https://m'], agentUrl: 'http://{host}:81' }), 'http://seven:81')
})

t.test("the executor's lines are removed from stderr, but not its errors or the service's lines", async t => {
  const own = 'I0101 10:00:00.000001 7 server.cpp:9] Listening\n[\n]\nE0101 10:00:00.000001 7 fetcher.cpp:1] No\n'
  const before = 'I20240101 10:00:00.000001  6 exec.cpp:164] Version: 1.12.0\n'
  const after = 'I0101 10:00:01.000001 6 executor.cpp:969] Sent SIGTERM to the following process trees:\n'
  t.equal(removeMesosLines(`${before}${own}${after}[ \n-+- 7 sh \n \\--- 8 server \n]\nlast\n`), `${own}last\n`)
})

t.test('maintenance is due from 15 minutes before its window to its end', async t => {
  const window = { start: { nanoseconds: 60 * 60e9 }, duration: { nanoseconds: 10 * 60e9 } }
  t.strictSame(
    [44, 45, 69, 70].map(mins => isMaintenanceDue(window, mins * 60_000)),
    [false, true, true, false],
  )
})

t.test('an error of the master is shown without the call that it quotes', async t => {
  t.equal(
    describeAnswer({ status: 400, text: 'syntax error at line 1 near: "secret"' }),
    'status 400: syntax error at line 1',
  )
})
