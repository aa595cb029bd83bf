/** A reserve keeps its age through a handover. */
import { type Handover, type ScaleSpec, ServiceCapacity } from '@waiter/scaling'
import t from 'tap'
import { answered, NONE, repeat, seenOf, workOf } from './observations.ts'

const CALM = answered(10, 0.1)
const STALL = workOf({ inFlight: 30, waiting: 50, dropped: 1 })

function pass(capacity: ServiceCapacity, seconds: number, routes = [CALM]): ServiceCapacity {
  repeat(seconds, () => capacity.observe(seenOf({ routes, healthy: 4 })))
  return capacity
}

function recall(handover: Handover | undefined): ServiceCapacity {
  const capacity = new ServiceCapacity()
  capacity.recall({ ...handover })
  return capacity
}

t.test('a reserve ends after five minutes, however often it is handed over', async t => {
  let capacity = recall({ reserve: 4 })
  const seen: unknown[] = []
  for (let turn = 0; turn < 4; turn++) {
    capacity = pass(turn === 0 ? capacity : recall(capacity.learned), 90)
    seen.push([capacity.reserve, capacity.isSpread])
  }
  t.strictSame(seen.flat(), [4, true, 4, true, 4, true, 0, false])
  t.strictSame([capacity.learned, capacity.nextSeconds], [undefined, NONE])
})

t.test('further lost clients renew a reserve that was handed over', async t => {
  const capacity = pass(recall({ reserve: 4, reserveAgeSeconds: 250 }), 10)
  pass(pass(capacity, 8, [STALL]), 200)
  t.equal(capacity.reserve, 4)
  t.ok(Math.abs(capacity.learned!.reserveAgeSeconds! - 200) < 20)
})

t.test('a decision is due until the reserve has faded', async t => {
  const capacity = pass(recall({ reserve: 4 }), 30)
  t.equal(capacity.nextSeconds, 1)
  t.strictSame([pass(capacity, 30, []).reserve, capacity.nextSeconds], [0, NONE])
})

t.test('the simulator gets the reserve as a floor, within the maximum', async t => {
  const capacity = pass(recall({ reserve: 4 }), 1)
  const floorOf = (maxInstances: number) => capacity.narrow({ minInstances: 0, maxInstances } as ScaleSpec).minInstances
  t.strictSame([10, 3].map(floorOf), [4, 3])
})
