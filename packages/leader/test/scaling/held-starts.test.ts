// A host holds starts back until it has a core for them.
import t from 'tap'
import { service } from '../support/leader-world.ts'
import { begin, type World } from '../support/scaling-world.ts'

const held = service('held', { 'scaling-policy': 'kpa', 'concurrency-level': 1 })

/** Lets the host run at most `count` instances, and report that the others wait. */
function holdBeyond({ scheduler }: World, count: number): void {
  const { machine } = scheduler
  const publish = machine.publish.bind(machine)
  const isFull = (): boolean => machine.running(held.id).length >= count
  machine.program = { ...machine.program, refuses: () => (isFull() ? { place: 'host', resources: [] } : undefined) }
  machine.publish = event => {
    if (event.kind !== 'service') return publish(event)
    const { noRoom, ...state } = event
    publish(noRoom === undefined ? state : { ...state, waitsForCpu: true })
  }
}

t.test('the status says that a first instance waits for a core, which is no trouble', async t => {
  const w = await begin(t)
  holdBeyond(w, 0)
  await w.send(1, held)
  await w.pass(1_000)
  t.match(w.view(held.id)?.summary, { status: 'Starting', startTrouble: null, startProgress: /waits for a free core/ })
})

t.test('starts that wait for a core are dropped before an instance is stopped', async t => {
  const w = await begin(t)
  holdBeyond(w, 2)
  await w.send(8, held)
  await w.pass(20_000, 1_000)
  t.ok(Number(w.scheduler.services.get(held.id)?.requested) > 2)
  t.match(w.leader.status.explain([held.id])[0]?.status.reason, /Further instances wait for a free core/)
  const requestedAtStops: unknown[] = []
  w.scheduler.onStop = () => requestedAtStops.push(w.scheduler.services.get(held.id)?.requested)
  for (let round = 0; round < 4; round++) await w.answer(held)
  const override = { overrides: { 'max-instances': 1 }, 'last-updated-by': 'alice', time: 1 }
  await w.store.compareAndSet(`overrides/${held.id}`, 0, JSON.stringify(override))
  await w.pass(5_000)
  t.strictSame(requestedAtStops, [2])
})
