import t from 'tap'
import { completed, ID, type World, world } from './support/request-world.ts'

const outstanding = ({ table }: World): number[] => table.collectLoads(false).map(row => row.outstanding)

t.test('a router reports the end of the last request of a service that the leader has removed', async t => {
  const w = world(t)
  const fake = w.request()
  t.strictSame(outstanding(w), [1])
  w.table.applyAssignment({ isFull: false, upserts: [], removals: [ID] })
  const notesBefore = w.loadNotes
  fake.leave()
  t.equal(w.table.get(ID), undefined)
  t.ok(w.loadNotes > notesBefore)
  t.strictSame(outstanding(w), [0])
  t.strictSame(outstanding(w), [])
})

t.test('a router repeats the load only of services that have requests', async t => {
  const w = world(t)
  w.assign({ a: 1 })
  const fake = w.request()
  t.strictSame(outstanding(w), [1])
  w.table.markLoaded()
  t.strictSame(outstanding(w), [1])
  fake.end(completed(200))
  t.strictSame(outstanding(w), [0])
  w.table.markLoaded()
  t.strictSame(outstanding(w), [])
})
