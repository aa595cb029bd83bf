/** What holds for any observations, however unlikely they are. */
import { type Observation, ServiceLearner } from '@waiter/scaling'
import * as fc from 'fast-check'
import t from 'tap'
import { answered, NONE, seenOf } from './observations.ts'

const RUNS = { seed: 1, numRuns: process.env.TEST_LONG ? 3_000 : 200 }
const count = fc.oneof(fc.constant(0), fc.nat(5), fc.nat(300))
const work = fc.record({
  route: fc.constantFrom('/a', '/b', '/c'),
  latency: fc.constantFrom(0, 0.001, 0.1, 1, 9),
  ...{ answers: count, arrivals: count, inFlight: count, waiting: count },
  ...{ dropped: count, left: count, refusals: count, crowd: count },
})

/** An observation, and how often it repeats. */
const period = fc
  .record({
    works: fc.uniqueArray(work, { selector: ({ route }) => route }),
    seconds: fc.constantFrom(0, 0.1, 0.25, 3),
    ...{ healthy: fc.nat(9), starting: fc.nat(2), held: fc.nat(2), filledCores: fc.constantFrom(0, 0, 0, 2) },
    probeSeconds: fc.constantFrom(0, 0, 0.1, 3),
    wasOutOfMemory: fc.nat(30).map(chance => chance === 7),
    times: fc.constantFrom(1, 1, 3, 10),
  })
  .map(({ works, starting, times, ...rest }): Observation[] => {
    const routes = works.map(({ latency, crowd, ...counts }) => {
      const sends = counts.answers + counts.refusals
      const inFlightSeconds = counts.inFlight * rest.seconds
      return answered(counts.answers, latency, {
        ...counts,
        crowdAtRefusals: counts.refusals * crowd,
        streams: Math.min(counts.inFlight, crowd >> 4),
        sends,
        inFlightSeconds,
      })
    })
    return new Array(times).fill(seenOf({ ...rest, routes, requested: rest.healthy + starting + rest.held }))
  })
const service = fc.record({
  concurrencyLevel: fc.constantFrom(250, 250, 8),
  statedWorkers: fc.constantFrom(undefined, undefined, 4),
  hasSessions: fc.constantFrom(false, false, false, true),
})
const history = fc
  .tuple(fc.array(period, { maxLength: 25, size: 'max' }), service)
  .map(([periods, settings]) => periods.flat().map(seen => ({ ...seen, ...settings })))

/** A counterexample has hundreds of observations. The seed repeats it, so only the broken condition is shown. */
async function findViolation<Input>(property: fc.Property<Input>): Promise<string | undefined> {
  try {
    await fc.assert(property, { ...RUNS, endOnFailure: true })
  } catch (error) {
    return String((error as Error).cause ?? error)
  }
}

t.test('H5 whatever is observed, no order is NaN, and each is at least 1', async t => {
  const property = fc.property(history, observations => {
    const learner = new ServiceLearner()
    for (const seen of observations) {
      learner.observe(seen)
      const { slots, slotsEach, level, routeLimit, growthLimit } = learner
      const orders = { slots, slotsEach, level, inFlight: routeLimit?.inFlight ?? 1, atMost: growthLimit?.atMost ?? 1 }
      for (const [name, value] of Object.entries(orders)) if (!(value >= 1)) throw new Error(`${name} is ${value}`)
      for (const name of ['reserve', 'scaleOut'] as const)
        if (!Number.isInteger(learner[name])) throw new Error(`${name} is ${learner[name]}`)
    }
  })
  t.equal(await findViolation(property), undefined)
})

t.test('H3 whatever is observed, each figure of a handover and of a finding is finite', async t => {
  const check = (name: string, value: unknown) => {
    if (typeof value === 'number' && !Number.isFinite(value)) throw new Error(`${name} is ${value}`)
    return value
  }
  const property = fc.property(history, observations => {
    const learner = new ServiceLearner()
    for (const seen of observations) {
      learner.observe(seen)
      JSON.stringify([learner.learned, learner.experience, learner.finding], check)
    }
  })
  t.equal(await findViolation(property), undefined)
})

t.test('H6 H11 whatever was observed, all limits but a level end after the load has gone', async t => {
  const property = fc.property(history, fc.integer({ min: 1, max: 9 }), (observations, healthy) => {
    const learner = new ServiceLearner()
    for (const seen of observations) learner.observe(seen)
    const idle = (times: number, seconds: number) => {
      for (let time = 0; time < times; time++) learner.observe(seenOf({ seconds, healthy }))
    }
    idle(60, 1)
    // After a peak of over 400 requests, a reserve takes more than a minute to fade.
    const isWatching = learner.nextSeconds < (learner.reserve + learner.scaleOut > 0 ? 1 : NONE)
    if (learner.routeLimit !== undefined || learner.slots < NONE || isWatching)
      throw new Error(`a limit outlasts a minute: ${JSON.stringify([learner.slots, learner.routeLimit])}`)
    idle(60, 10)
    const { slots, level, growthLimit, isLosingClients } = learner
    // The bound of a first start lasts until an instance has answered.
    const isBound = level === NONE && !['hosts', 'first-start'].includes(growthLimit!.cause)
    if (slots < NONE || isBound || learner.learned?.trouble || isLosingClients || learner.nextSeconds < NONE)
      throw new Error(`a limit outlasts 11 minutes: ${JSON.stringify({ slots, level, growthLimit, isLosingClients })}`)
  })
  t.equal(await findViolation(property), undefined)
})
