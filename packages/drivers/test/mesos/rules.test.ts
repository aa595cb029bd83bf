import fc from 'fast-check'
import t from 'tap'
import { describeAnswer } from '../../src/mesos/api/http-client.ts'
import type { Call, Offer, Resource } from '../../src/mesos/api/messages.ts'
import { readRecords } from '../../src/mesos/api/record-io.ts'
import { isMaintenanceDue } from '../../src/mesos/offers/maintenance.ts'
import { placeTasks } from '../../src/mesos/offers/place-tasks.ts'
import { ResourcePool } from '../../src/mesos/offers/resource-pool.ts'
import { Acknowledger } from '../../src/mesos/tasks/acknowledger.ts'
import { describeEnd } from '../../src/mesos/tasks/describe-end.ts'

const scalar = (name: string, value: number, role = '*'): Resource => ({ name, scalar: { value }, role })
const ports = (...pairs: [number, number][]): Resource => ({
  name: 'ports',
  ranges: { range: pairs.map(([begin, end]) => ({ begin, end })) },
})
const NEEDS = { cpus: 0.1, mem: 1, ports: 2 }

t.test('records are split by their length in bytes, wherever a chunk ends', async t => {
  const texts = fc.array(fc.oneof(fc.string({ unit: 'grapheme' }), fc.constant('12\n\n')))
  const property = fc.asyncProperty(texts, fc.integer({ min: 1, max: 40 }), async (records, size) => {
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
