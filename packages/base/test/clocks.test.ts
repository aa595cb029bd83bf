import { momentOf, SetClock, wallTimeOf } from '@waiter/base'
import t from 'tap'

const HOUR = 3_600_000

/** Clocks that a test moves by hand. */
const clocksAt = (nowMs: number, wallMs: number) => {
  const at = { nowMs, wallMs }
  return { at, nowMs: () => at.nowMs, wallMs: () => at.wallMs }
}

for (const [sentence, wallMs, want] of [
  ['a time that the wall clock shows now', 50 * HOUR, 1_000],
  ['one of a while ago', 50 * HOUR - 300, 700],
  ['one of before the start', 49 * HOUR, 1_000 - HOUR],
  ['one to come: the clock has been set back since', 51 * HOUR, 1_000],
] as const)
  t.test(`momentOf: ${sentence}`, async t => {
    t.equal(momentOf(wallMs, clocksAt(1_000, 50 * HOUR)), want)
  })

t.test('a converted monotonic time is not affected by later wall-clock jumps', async t => {
  const clocks = clocksAt(1_000, 50 * HOUR)
  const moment = momentOf(50 * HOUR - 300, clocks)
  clocks.at.nowMs += 200
  clocks.at.wallMs += 200 - HOUR
  t.equal(clocks.nowMs() - moment, 500)
  t.equal(wallTimeOf(moment, clocks), 49 * HOUR - 300, 'and is shown by the clock as it is now')
})

t.test('a wall-clock jump is reported once, and slewing is not reported', async t => {
  const clocks = clocksAt(0, 50 * HOUR)
  const setClock = new SetClock(clocks)
  const pass = (ms: number, setByMs: number): number => {
    clocks.at.nowMs += ms
    clocks.at.wallMs += ms + setByMs
    return setClock.takeJumpMs()
  }
  t.equal(pass(10 * HOUR, 0), 0)
  t.equal(pass(1_000, 900), 0, 'a little')
  t.equal(pass(1_000, -HOUR), -HOUR + 900, 'back, with what was too little before')
  t.equal(pass(1_000, 0), 0)
  t.equal(pass(0, 8 * HOUR), 8 * HOUR, 'ahead, as after a sleep')
})
