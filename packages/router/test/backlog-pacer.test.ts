import t, { type Test } from 'tap'
import { BACKLOG_PER_TURN, BacklogPacer } from '../src/request/backlog-pacer.ts'
import { world } from './support/request-world.ts'

function pacedWorld(t: Test) {
  const tasks: (() => void)[] = []
  const w = world(t, { 'concurrency-level': 100 })
  w.backlog = new BacklogPacer({ soon: task => void tasks.push(task) })
  return { w, tasks, nextTurn: () => tasks.shift()?.() }
}

t.test(
  'a backlog leaves in order over several turns, and the queue of another service does not wait for it',
  async t => {
    const { w, tasks, nextTurn } = pacedWorld(t)
    const backlog = Array.from({ length: 2 * BACKLOG_PER_TURN + 1 }, () => w.request())
    const firstUnsent = (): number => backlog.findIndex(({ isForwarding }) => !isForwarding)
    w.assign({ a: 100 })
    t.equal(firstUnsent(), BACKLOG_PER_TURN)

    const other = world(t)
    other.backlog = w.backlog
    const neighbour = other.request()
    other.assign({ a: 1 })
    t.ok(neighbour.isForwarding)

    nextTurn()
    t.equal(firstUnsent(), 2 * BACKLOG_PER_TURN)
    w.nowMs += 10
    nextTurn()
    t.equal(firstUnsent(), -1)
    t.equal(w.runtime.loadRow().work?.lagMs, 5, "the leader learns that the delay was the router's")
    nextTurn()
    t.strictSame(tasks, [], 'the pacer rests')
  },
)

t.test('a postponed request frees its slot unsent if its client leaves or its time runs out', async t => {
  const { w, nextTurn } = pacedWorld(t)
  for (let count = 0; count < BACKLOG_PER_TURN; count++) w.request()
  const [leaving, late] = [w.request(), w.request({ totalTimeoutMs: 50 })]
  w.assign({ a: 100 })
  leaving.leave()
  await w.fire()
  nextTurn()
  t.strictSame([leaving.targets, late.targets], [[], []])
  t.equal(w.runtime.machine.slotsInUse, BACKLOG_PER_TURN)
  t.match(w.runtime.loadRow(), {
    outstanding: BACKLOG_PER_TURN,
    work: { pending: BACKLOG_PER_TURN, left: 2, dropped: 0 },
    failed: 0,
  })
})

t.test('new requests overtake no postponed one, and the backlog shrinks however many arrive', async t => {
  const { w, nextTurn } = pacedWorld(t)
  const requests = Array.from({ length: 3 * BACKLOG_PER_TURN }, () => w.request())
  w.assign({ a: 100 })
  requests.push(...Array.from({ length: 40 }, () => w.request()))
  t.notOk(requests.at(-1)?.isForwarding)
  nextTurn()
  t.equal(
    requests.findIndex(({ isForwarding }) => !isForwarding),
    requests.length - BACKLOG_PER_TURN,
  )
})
