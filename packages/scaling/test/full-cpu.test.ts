import t from 'tap'
import { Ceiling } from '../src/capacity/ceiling.ts'
import { CpuHold } from '../src/capacity/cpu-hold.ts'
import { Growth } from '../src/capacity/growth.ts'

const NONE = Number.POSITIVE_INFINITY
const full = (begun: number, more = {}) => ({
  fullCpu: { begun, cores: 2 },
  healthy: begun,
  requested: begun,
  waiting: 9,
  ...more,
})

/** Returns a function that lets some seconds pass, and returns the last limit. */
function startHold() {
  const hold = new CpuHold()
  let now = 0
  return (seconds: number, seen: object, step?: object) =>
    Array.from({ length: seconds }, () => hold.limit({ ...seen, seconds: 1 }, step, ++now)).at(-1)
}

t.test('H14 starts that have begun go on, and the hold outlasts a dip', async t => {
  const pass = startHold()
  t.equal(pass(1, full(4, { healthy: 2 })), 4)
  t.equal(pass(1, full(2, { fullCpu: undefined })), 4)
  t.equal(pass(1, full(2, { fullCpu: undefined })), NONE)
  t.equal(pass(1, full(1)), 1)
  t.equal(pass(1, full(1, { fullCpu: undefined })), NONE, 'but not with fewer instances than cores')
})

t.test('H14 an instance that crashes under the hold is replaced', async t => {
  const pass = startHold()
  t.equal(pass(1, full(4, { requested: 12 })), 4)
  t.equal(pass(1, full(3, { requested: 4 })), 4)
})

t.test('H14 further instances are tried now and then', async t => {
  const pass = startHold()
  const earlier = { from: 2, to: 8, hasHelped: true }
  const flat = { from: 4, to: 6, hasHelped: false }
  t.equal(pass(60, full(4, { waiting: 0 })), 4, 'a trial needs a queue')
  t.equal(pass(39, full(4), earlier), 4)
  t.equal(pass(2, full(4), earlier), 6, 'an earlier step proves nothing')
  t.equal(pass(1, full(6), flat), 6)
  t.equal(pass(77, full(3), flat), 3, 'instances that have stopped do not come back')
  t.equal(pass(1, full(3), flat), 5)
  t.equal(pass(1, full(5), { from: 3, to: 5, hasHelped: true }), NONE, 'a trial that helps ends the hold')
})

t.test('H14 a verdict leaves an instance for each core that the service has filled', async t => {
  const sample = { seconds: 1, answers: 200, time: 0.1, instances: 4, starts: 0, isQueued: true }
  const capWith = (fullCpu?: object) => {
    const growth = new Growth(4)
    const seen = { healthy: 4, requested: 4, control: 'level', fullCpu }
    for (let now = 0; now < 5; now++) growth.review(sample, { usefulInstances: { middle: 1, high: 1 } }, seen, now)
    return growth.cap
  }
  t.strictSame([capWith(), capWith({ cores: 2 }), capWith({ cores: 16 })], [1, 2, 4])
})

t.test('H14 the ceiling rises slowly on full cores, and only with auto-tune', async t => {
  for (const [control, fullCpu, limit] of [
    ['level', { begun: 4 }, 36],
    ['level', undefined, 58],
    ['ceiling', { begun: 4 }, NONE],
  ] as const) {
    const seen = { control, fullCpu, healthy: 4, pending: 29, waiting: 9, seconds: 1 }
    const ceiling = new Ceiling(seen)
    ceiling.update(seen, undefined, true, false)
    t.equal(ceiling.limit, limit)
  }
})
