import t from 'tap'
import { LoopRests, OVERLOAD } from '../src/pipeline/loop-rests.ts'

const [FLOOD, OTHER] = [{ demanding: 0 }, { demanding: 0 }]

/** The loop is always busy, and waits for a core for half of the time. The result says whether a rest is due at a time. */
function createRests() {
  let clockMs = 0
  const rests = new LoopRests(() => ({ nowMs: clockMs, idleMs: 0, coreWaitMs: clockMs / 2 }))
  const isDueAt = (nowMs: number): boolean => {
    clockMs = nowMs - 10
    rests.isDue(clockMs, 1)
    clockMs = nowMs
    return rests.isDue(clockMs, 1)
  }
  return { rests, isDueAt }
}

t.test('a service does not rest for its own earlier requests', async t => {
  const { rests, isDueAt } = createRests()
  rests.noteServed(FLOOD, 0)
  rests.noteBacklog(FLOOD, 0, 10)
  t.equal(isDueAt(50), false)
  rests.noteServed(OTHER, 60)
  t.equal(isDueAt(100), true)
})

t.test('after a long wait, the loop does not rest until the backlog has had time to drain', async t => {
  const { rests, isDueAt } = createRests()
  rests.noteBacklog(FLOOD, OVERLOAD.waitMs, 0)
  const dues = [100, OVERLOAD.pauseMs - 100, OVERLOAD.pauseMs + 100].map(nowMs => {
    rests.noteBacklog(FLOOD, 0, nowMs - 20)
    rests.noteServed(OTHER, nowMs - 20)
    return isDueAt(nowMs)
  })
  t.strictSame(dues, [false, false, true])
})
