/** A token is updated while its service uses up the quota or the capacity. */
import type { CapacityConfig } from '@waiter/scaling'
import { tokenEtag } from '@waiter/services'
import t, { type Test } from 'tap'
import { service } from '../support/leader-world.ts'
import { cpus, NEW_TOKEN } from '../support/scaling-world.ts'
import { beginTraffic } from '../support/turns-world.ts'

const QUOTA: CapacityConfig = { capacity: cpus(100), quotas: new Map([['*', cpus(1)]]) }
const CAPACITY: CapacityConfig = { capacity: cpus(1), quotas: new Map() }
const [old, next] = [
  service('old', { cpus: 1, 'concurrency-level': 9 }),
  service('next', { cpus: 1, 'concurrency-level': 9 }),
]

/** Writes a new version while the old one is always busy. `pass` goes on sending requests to the old one. */
async function update(t: Test, limits: CapacityConfig, share = 1) {
  const traffic = await beginTraffic(t, limits, 1_000)
  const { world } = traffic
  const pass = (ms: number) => traffic.pass(ms, passedMs => void (passedMs % 500 === 0 && traffic.send(old, 600)))
  await pass(7_000)
  const stored = (await world.store.get('tokens/app'))!
  const latest = {
    ...NEW_TOKEN,
    version: '2',
    'last-update-time': world.clock.wallMs(),
    previous: JSON.parse(stored.value),
  }
  await world.store.compareAndSet('tokens/app', stored.version, JSON.stringify(latest))
  await world.quiesce()
  const source = { token: 'app', version: tokenEtag(latest) }
  const request = { definition: next, sourceTokens: [source], predecessorId: old.id, share, withdrawIfBad: true }
  world.leader.succeed({ ...request, ...source })
  const status = () => world.leader.status.explain([next.id])[0]!.status
  return { traffic, pass, status, counts: () => [world.count(old), world.count(next)] }
}

t.test('at the quota, the new version starts beside the old one, which stops after the takeover', async t => {
  const { traffic, pass, status, counts } = await update(t, QUOTA)
  await pass(1_000)
  t.strictSame(counts(), [1, 1])
  await traffic.pass(2_000)
  t.strictSame([counts(), status().successions[0]?.kind, traffic.open], [[0, 1], 'ready', 0])
})

t.test('at the quota, both versions of a traffic split run', async t => {
  const { pass, counts } = await update(t, QUOTA, 0.1)
  await pass(15_000)
  t.strictSame(counts(), [1, 1])
})

t.test('at the capacity, the status names the limit, and the old version stops before the new one starts', async t => {
  const { traffic, pass, status, counts } = await update(t, CAPACITY)
  await pass(5_000)
  t.strictSame(
    [counts(), status().state, status().reason],
    [[1, 0], 'starting', 'The cluster is full (scaling.capacity): the service gets 0 of 1 instances.'],
  )
  await pass(6_500)
  t.strictSame([counts(), traffic.instancesMax], [[0, 1], 1])
})

t.test('at the capacity, a traffic split does not stop the old version', async t => {
  const { pass, status, counts } = await update(t, CAPACITY, 0.1)
  await pass(15_000)
  t.strictSame([counts(), status().reason.split(':')[0]], [[1, 0], 'The cluster is full (scaling.capacity)'])
})
