import { type Handover, type Observation, ServiceLearner } from '@waiter/scaling'
import type { Test } from 'tap'

type Orders = { -readonly [Key in keyof ServiceLearner]?: ServiceLearner[Key] }

/** A service gets a learner only if its routers report their work. */
export const NO_WORK = {
  pending: 0,
  answers: 0,
  answerMs: 0,
  lagMs: 0,
  left: 0,
  dropped: 0,
}

export interface FakeLearner {
  /** What every learner says from its next observation on. */
  readonly orders: Orders
  readonly seen: Observation[]
  readonly recalled: Handover[]
}

/** Switches off the rules of all learners for one test. */
export function fakeLearner(t: Test, first: Orders, isMeant: (seen: Observation) => boolean = () => true): FakeLearner {
  const orders = { ...first }
  const fake: FakeLearner = { orders, seen: [], recalled: [] }
  t.capture(ServiceLearner.prototype, 'recall', (handover: Handover) => void fake.recalled.push(handover))
  t.capture(ServiceLearner.prototype, 'observe', function (this: ServiceLearner, seen: Observation) {
    if (!isMeant(seen)) return
    fake.seen.push(seen)
    for (const [name, value] of Object.entries(orders)) Object.defineProperty(this, name, { value, configurable: true })
  })
  return fake
}
