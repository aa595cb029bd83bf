import t from 'tap'
import { ClusterContact, chooseWitnesses, ISOLATED_AFTER_MS } from '../src/peers/cluster-contact.ts'

/** A router that was attached, with a virtual clock. Only the addresses in `reachable` answer pings. */
function createWorld(witnesses: readonly string[]) {
  let nowMs = 0
  let timer: { readonly atMs: number; readonly task: () => void } | undefined
  const reachable = new Set<string>()
  const pinged: string[] = []
  const contact = new ClusterContact({
    listWitnesses: () => witnesses,
    ping: async address => pinged.push(address) > 0 && reachable.has(address),
    clock: {
      nowMs: () => nowMs,
      soon: task => task(),
      schedule: (delayMs, task) => {
        timer = { atMs: nowMs + delayMs, task }
        return () => {
          timer = undefined
        }
      },
    },
  })
  contact.onLeaderEvent('attached')
  const advance = async (ms: number, everyStep?: () => void): Promise<string | undefined> => {
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += 500
      everyStep?.()
      if (timer === undefined || timer.atMs > nowMs) continue
      const { task } = timer
      timer = undefined
      task()
      await new Promise(setImmediate)
    }
    return contact.findProblem()
  }
  return { contact, reachable, pinged, advance }
}

t.test('an election causes no problem and no ping', async t => {
  const { contact, pinged, advance } = createWorld(['b:1'])
  contact.onLeaderEvent('lost')
  contact.onLeaderEvent('refused')
  t.equal(await advance(1_500), undefined)
  contact.onLeaderEvent('attached')
  t.equal(await advance(60_000), undefined)
  t.strictSame(pinged, [])
})

t.test('an isolated router reports a problem until it reaches a node or a leader', async t => {
  const { contact, reachable, advance } = createWorld(['b:1', 'c:1'])
  const failToAttach = () => contact.onLeaderEvent('lost')
  failToAttach()
  t.equal(await advance(ISOLATED_AFTER_MS - 500, failToAttach), undefined)
  t.match(await advance(500, failToAttach), /neither a leader nor another node/)
  reachable.add('c:1')
  t.equal(await advance(2_000), undefined)
  reachable.clear()
  t.match(await advance(ISOLATED_AFTER_MS), /neither a leader nor another node/)
  contact.onLeaderEvent('attached')
  t.equal(contact.findProblem(), undefined)
})

t.test('without a quorum, one reachable router among many is enough', async t => {
  const { contact, reachable, pinged, advance } = createWorld(Array.from({ length: 30 }, (_, n) => `h${n}:1`))
  reachable.add('h29:1')
  contact.onLeaderEvent('lost')
  await advance(60_000, () => t.equal(contact.findProblem(), undefined))
  t.strictSame(new Set(pinged.slice(-20)), reachable, 'only that router is pinged again')
})

t.test('a router that keeps refusing its leader has a problem, even if it reaches other nodes', async t => {
  const { contact, reachable, advance } = createWorld(['b:1'])
  reachable.add('b:1')
  contact.onLeaderEvent('lost')
  t.match(await advance(ISOLATED_AFTER_MS, () => contact.onLeaderEvent('refused')), /refuses its leader/)
  t.equal(await advance(ISOLATED_AFTER_MS), undefined, 'that leader has gone')
})

t.test('pings the routers of other hosts, or else those of other nodes', async t => {
  const [own, sibling, neighbour, remote] = ['10.0.0.1:1', '10.0.0.1:2', '10.0.0.1:3', '10.0.0.11:1']
  t.strictSame(chooseWitnesses(own, [sibling], [sibling, neighbour, remote]), [remote])
  t.strictSame(chooseWitnesses(own, [sibling], [sibling, neighbour]), [neighbour])
  t.strictSame(chooseWitnesses(own, [sibling], [sibling]), [])
  t.strictSame(chooseWitnesses('[::1]:1', [], ['[::1]:2', '[::1:2]:1']), ['[::1:2]:1'])
})
