import t from 'tap'
import { FAILED_PLACES_MAX, FailedPlaces } from '../src/failed-places.ts'

const A = { id: 'a', name: 'host a' }

function start() {
  const time = { ms: 0 }
  return { time, places: new FailedPlaces({ nowMs: () => time.ms, wallMs: () => time.ms + 7 }) }
}

t.test('a place where a service failed is avoided for 10 s, then twice as long, until it starts there', async t => {
  const { time, places } = start()
  t.equal(places.note('s', A, 'no'), 1)
  time.ms = 9_999
  t.strictSame([places.rank('s', 'a'), places.rank('t', 'a'), places.rank('s', 'b')], [1, 0, 0])
  time.ms = 10_000
  t.notOk(places.isAvoided('s', 'a'))
  t.equal(places.note('s', A, 'no'), 2)
  time.ms = 29_999
  t.equal(places.rank('s', 'a'), 2)
  for (let failures = 3; failures < 20; failures++) places.note('s', A, 'no')
  time.ms += 300_000
  t.notOk(places.isAvoided('s', 'a'), 'never for more than five minutes')
  places.note('s', A, 'no')
  places.clear('s', 'a')
  t.notOk(places.isAvoided('s', 'a'))
})

t.test('a place is listed with its last reason, and forgotten after 15 minutes', async t => {
  const { time, places } = start()
  places.note('s', A, 'first')
  places.note('s', A, 'second')
  places.note('t', A, 'of another service')
  time.ms = 899_999
  t.strictSame(places.list('s'), [{ place: 'host a', reason: 'second', failures: 2, atMs: 7, isAvoided: false }])
  time.ms = 900_000
  t.strictSame(places.list('s'), [])
  t.equal(places.note('s', A, 'again'), 1)
})

t.test('at the limit, the oldest failure is dropped', async t => {
  const { places } = start()
  for (let index = 0; index <= FAILED_PLACES_MAX; index++) places.note(`s${index}`, A, 'no')
  t.strictSame([places.rank('s0', 'a'), places.rank('s1', 'a')], [0, 1])
})
