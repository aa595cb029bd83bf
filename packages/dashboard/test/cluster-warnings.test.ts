import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { ClusterWarnings } from '../src/feed/cluster-warnings.ts'
import type { Members } from '../src/messages.ts'

const clusterOf = (down: string[], lost: string[], leader: string | null = 'a') =>
  ({
    leader,
    routers: [],
    members: ['a', 'b', 'c'].map(node => ({ node, 'active?': !down.includes(node) })),
    hosts: [{ host: 'here', contact: 'up' }, ...lost.map(host => ({ host, contact: 'lost' }))],
  }) as unknown as Members

t.test('the parts of the cluster that are down are named', async t => {
  for (const [cluster, texts] of [
    [clusterOf([], []), []],
    [clusterOf(['b'], []), ['The leader cannot reach the control node b.']],
    [clusterOf([], ['h1', 'h2', 'h3', 'h4', 'h5']), ['The leader cannot reach the hosts h1, h2, h3 and 2 more.']],
    [clusterOf(['a', 'b', 'c'], [], null), []],
  ] as const) {
    const warnings = new ClusterWarnings(async () => cluster)
    warnings.refresh()
    await nextTurn()
    t.strictSame(warnings.texts, texts)
  }
})

t.test('a router that vanishes from a control node is missed until it is back, or for a while', async t => {
  let routers: object[] = []
  const warnings = new ClusterWarnings(async () => ({ ...clusterOf([], []), routers }) as Members)
  const read = async (nodes: string[], drains = false) => {
    routers = nodes.map(node => ({ node, 'drains?': drains }))
    for (let updates = 0; updates < 5; updates++) warnings.refresh()
    await nextTurn()
    return warnings.texts
  }
  t.strictSame(await read(['a', 'a', 'b', 'pod']), [])
  t.strictSame(await read(['a', 'b']), ['The leader cannot reach a router of the node a.'])
  t.strictSame(await read(['a', 'a', 'b']), [])
  t.strictSame([await read(['a', 'a', 'b'], true), await read([])], [[], []], 'routers that have drained')
  await read(['b'])
  for (let reads = 0; reads < 119; reads++) await read([])
  t.strictSame([(await read([])).length, (await read([])).length], [1, 0])
})

t.test('a leader that does not answer is asked only once', async t => {
  let reads = 0
  const warnings = new ClusterWarnings(() => new Promise(() => void reads++))
  for (let updates = 0; updates < 100; updates++) warnings.refresh()
  t.equal(reads, 1)
})
