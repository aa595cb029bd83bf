import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { Conditions } from '../src/index.ts'

for (const [story, steps, expected] of [
  ['a wait ends when its condition holds at a wake-up', ['change', 'wake'], true],
  ['a wait goes on while its condition does not hold', ['wake'], 'waits'],
  ['a wait ends at its time-out', ['timeOut'], false],
  ['a change without a wake-up still counts at the time-out', ['change', 'timeOut'], true],
  ['the signal ends a wait', ['abort'], false],
] as const)
  t.test(story, async t => {
    const [clock, stop] = [new VirtualClock(0), new AbortController()]
    const conditions = new Conditions(clock, stop.signal)
    let isTrue = false
    const wait = conditions.until(() => isTrue, 1_000)
    const actions = {
      change: () => (isTrue = true),
      wake: () => conditions.wake(),
      timeOut: () => clock.advanceSync(1_000),
      abort: () => stop.abort(),
    }
    for (const step of steps) actions[step]()
    t.equal(await Promise.race([wait, 'waits']), expected)
    t.equal(conditions.size, expected === 'waits' ? 1 : 0)
  })
