import {
  bucketBounds,
  findCrashLoop,
  LATENCY_BUCKETS,
  latencyBucket,
  PROBATION_MS,
  Probation,
  type VersionVerdict,
} from '@waiter/services'
import * as fc from 'fast-check'
import t from 'tap'

const SECOND = 1_000
const LOOK_MS = 250

/** How a version answers a request. `count` is the number of its earlier requests. */
type Behaviour = (atMs: number, count: number) => { readonly isFailed?: boolean; readonly tookMs?: number }

const well: Behaviour = () => ({})
const failing =
  (percent: number): Behaviour =>
  (_, count) => ({ isFailed: (count * percent) % 100 < percent })
const taking =
  (tookMs: number): Behaviour =>
  () => ({ tookMs })
const hanging = taking(Number.POSITIVE_INFINITY)
const during =
  (fromSecs: number, toSecs: number, behaviour: Behaviour): Behaviour =>
  (atMs, count) =>
    atMs >= fromSecs * SECOND && atMs < toSecs * SECOND ? behaviour(atMs, count) : {}

class Totals {
  begun = 0
  ended = 0
  finished = 0
  failed = 0
  readonly latencyCounts = new Array<number>(LATENCY_BUCKETS).fill(0)
  #running: { endsAtMs: number; tookMs: number; isFailed: boolean }[] = []

  begin(behaviour: Behaviour, atMs: number): void {
    const { tookMs = 20, isFailed = false } = behaviour(atMs, this.begun++)
    if (Number.isFinite(tookMs)) this.#running.push({ endsAtMs: atMs + tookMs, tookMs, isFailed })
  }

  pass(nowMs: number): void {
    for (const { tookMs, isFailed } of this.#running.filter(one => one.endsAtMs <= nowMs)) {
      this.ended += 1
      this.finished += 1
      this.failed += Number(isFailed)
      this.latencyCounts[latencyBucket(tookMs)]! += 1
    }
    this.#running = this.#running.filter(one => one.endsAtMs > nowMs)
  }
}

interface Story {
  readonly own?: Behaviour
  /** How the predecessor answers now, and how it used to answer. */
  readonly other?: Behaviour
  readonly usual?: Behaviour
  readonly usualCount?: number
  readonly perSecond?: number
  readonly mayCompare?: boolean
  readonly hasMigrated?: boolean
  readonly hasSessions?: boolean
  readonly hasOldRouters?: boolean
  readonly tookOverAtMs?: number
}

function play(story: Story) {
  const { own: ownWay = well, other: otherWay = well, perSecond = 20, mayCompare = true, hasMigrated = false } = story
  const [usual, own, other] = [new Totals(), new Totals(), new Totals()]
  while (usual.begun < (story.usualCount ?? 1_000)) usual.begin(story.usual ?? well, 0)
  usual.pass(Number.POSITIVE_INFINITY)
  const { tookOverAtMs = 0, hasSessions = false } = story
  const probation = new Probation({ usual, tookOverAtMs, hasSessions }, { nowMs: 0, own, other })
  let verdict: VersionVerdict = { kind: 'keep' }
  let [nowMs, sent] = [0, 0]
  while (verdict.kind !== 'withdraw' && nowMs < PROBATION_MS) {
    nowMs += LOOK_MS
    const isCompared: boolean = verdict.kind === 'doubt' && verdict.isCompared && !story.hasOldRouters
    for (; (sent * SECOND) / perSecond < nowMs; sent++) {
      const atMs = (sent * SECOND) / perSecond
      if (isCompared && sent % 2 === 1) other.begin(otherWay, atMs)
      else own.begin(ownWay, atMs)
    }
    for (const totals of [own, other]) totals.pass(nowMs)
    verdict = probation.review({ nowMs, own, other }, { mayCompare, hasMigrated })
  }
  const result = verdict.kind === 'withdraw' ? verdict.code : 'keep'
  return { verdict, result, secs: nowMs / SECOND, requests: own.begun, diverted: other.begun }
}

const both = (behaviour: Behaviour): Story => ({ own: behaviour, other: behaviour })
const always = (behaviour: Behaviour): Story => ({ other: behaviour, usual: behaviour })
const alone = { mayCompare: false }
const migrated = { hasMigrated: true }
const slowAtFirst: Behaviour = (_, count) => ({ tookMs: count < 150 ? 400 : 20 })
const timingOut: Behaviour = () => ({ tookMs: 30 * SECOND, isFailed: true })

/** The last column is the second by which the version must have been withdrawn. */
const ROWS: readonly (readonly [string, Story, string, number?])[] = [
  ['J2 half of the requests fail', { own: failing(50) }, 'error-rate', 10],
  ['J2 a few more fail than before', { own: failing(6), ...always(failing(1)) }, 'keep'],
  ['J2 four times as many as 10 % fail', { own: failing(40), ...always(failing(10)) }, 'error-rate', 120],
  ['J2 70 % fail after 50 %', { own: failing(70), ...always(failing(50)) }, 'keep'],
  ['J2 all fail after 50 %', { own: failing(100), usual: failing(50), ...alone }, 'error-rate', 20],
  ['J3 ten times as slow', { own: taking(200) }, 'latency', 65],
  ['J3 three times as slow', { own: taking(60) }, 'keep'],
  ['J3 ten times as slow as nothing is still quick', { own: taking(10), ...always(taking(0.5)) }, 'keep'],
  ['J4 requests do not end', { own: hanging }, 'latency', 20],
  ['J4 two thirds of them end', { own: (atMs, count) => (count % 3 === 0 ? hanging(atMs, count) : {}) }, 'keep'],
  ['J4 a few streams stay open', { own: hanging, perSecond: 0.05 }, 'keep'],
  ['J5 four failed requests are too few', { own: failing(100), perSecond: 1 / 150, ...alone }, 'keep'],
  ['J5 all fail, and nobody knows what was before', { own: failing(100), usualCount: 0, ...alone }, 'error-rate', 20],
  ['J5 slow, but nobody knows what was before', { own: taking(5_000), usualCount: 19 }, 'keep'],
  ['J5 hanging, but nobody knows what was before', { own: hanging, usualCount: 0 }, 'keep'],
  ['J9 slow with sessions', { own: taking(3_000), hasSessions: true, ...alone }, 'keep'],
  ['J9 hanging with sessions', { own: hanging, hasSessions: true, ...alone }, 'keep'],
  ['J9 failing with sessions', { own: failing(50), hasSessions: true, ...alone }, 'error-rate', 20],
  ['J10 a short outage fails both', both(during(15, 21, failing(100))), 'keep'],
  ['J10 an outage from the takeover to the end fails both', both(failing(100)), 'keep'],
  ['J10 an outage slows both', both(during(70, 400, taking(1_000))), 'keep'],
  ['J10 requests of an outage time out after it', both(during(20, 40, timingOut)), 'keep'],
  ['J10 only the new one fails later', { own: during(100, 600, failing(100)) }, 'error-rate', 105],
  ['J11 an outage hides a bad version', { own: failing(100), other: during(0, 60, failing(100)) }, 'error-rate', 100],
  ['J12 the first seconds fail', { own: during(0, 4, failing(100)) }, 'keep'],
  ['J12 the first requests are slow', { own: slowAtFirst, perSecond: 1 }, 'keep'],
  ['J12 the first minute is slow', { own: during(0, 55, taking(400)) }, 'keep'],
  ['J13 alone, and failing from the start', { own: failing(100), ...alone }, 'error-rate', 16],
  ['J13 alone, in an outage of 90 s', { own: during(15, 105, failing(100)), ...alone }, 'keep'],
  ['J13 alone, and failing for good', { own: during(15, 600, failing(100)), ...alone }, 'error-rate', 140],
  ['J13 alone, in a late outage of 110 s', { own: during(360, 470, failing(100)), ...alone }, 'keep'],
  ['J13 alone, and failing late', { own: during(360, 600, failing(100)), ...alone }, 'error-rate', 485],
  ['J13 routers that do not compare', { own: failing(100), hasOldRouters: true }, 'error-rate', 16],
  ['J13 an outage as a new leader begins', { own: during(0, 90, failing(100)), tookOverAtMs: -1, ...alone }, 'keep'],
  ['J14 after a migration, all fail', { own: failing(100), ...migrated }, 'error-rate', 16],
  ['J14 after a migration, all hang', { own: hanging, ...migrated }, 'latency', 30],
  ['J14 after a migration, 70 % fail', { own: failing(70), ...migrated }, 'keep'],
  ['J14 after a migration, it is slow', { own: taking(1_000), ...migrated }, 'keep'],
  ['J14 after a migration, a long outage comes', { own: during(100, 600, failing(100)), ...migrated }, 'keep'],
]

for (const [title, story, want, bySecs = PROBATION_MS / SECOND] of ROWS)
  t.test(`${title}: ${want}`, async t => {
    const { result, secs, diverted } = play(story)
    t.equal(result, want)
    t.ok(secs <= bySecs, `after ${secs} s`)
    if (story.hasMigrated || story.mayCompare === false) t.equal(diverted, 0, 'the old code gets no request')
  })

t.test('J1 a crash loop', async t => {
  const fine = { healthy: 2, failed: 0, problem: null, failedOfPredecessor: 0, hasMigrated: false }
  const none = { healthy: 0, failed: 2, problem: 'Exited with code 1' }
  const rows = [
    ['it does not come up', none, true],
    ['nor after a migration', { ...none, hasMigrated: true }, true],
    ['it is only starting', { healthy: 0 }, false],
    ['it crashes under load', { failed: 3 }, true],
    ['so does its predecessor', { failed: 3, failedOfPredecessor: 3 }, false],
    ['it crashes twice', { failed: 2 }, false],
    ['it serves between crashes after a migration', { failed: 3, hasMigrated: true }, false],
  ] as const
  for (const [title, facts, isLoop] of rows) t.equal(findCrashLoop({ ...fine, ...facts }) !== undefined, isLoop, title)
  t.equal(
    findCrashLoop({ ...fine, ...none }),
    '2 of its instances failed, and it has no healthy one: Exited with code 1',
  )
})

t.test('J5 a quiet site whose requests all fail needs fewer than ten of them', async t => {
  for (const more of [{}, alone, migrated]) {
    const { result, requests } = play({ own: failing(100), perSecond: 0.05, ...more })
    t.strictSame([result, requests < 10], ['error-rate', true], `${requests} requests`)
  }
})

t.test('J6 a version that behaves like its predecessor is kept', async t => {
  const habits = fc.record({ percent: fc.integer({ min: 0, max: 100 }), tookMs: fc.integer({ min: 0, max: 20_000 }) })
  await fc.assert(
    fc.property(habits, fc.boolean(), ({ percent, tookMs }, mayCompare) => {
      const same: Behaviour = (atMs, count) => ({ ...failing(percent)(atMs, count), tookMs })
      return play({ own: same, ...always(same), perSecond: 2, mayCompare }).result === 'keep'
    }),
    { seed: 20_260_104, numRuns: 40 },
  )
  t.end()
})

t.test('J7 the reason includes the measured values', async t => {
  t.match(play({ own: failing(100) }).verdict, {
    reason: /^100\.0 % of \d+ requests failed; of the version before it at the same time, 0\.0 % of \d+\.$/,
  })
  t.match(play({ own: taking(1_000), ...alone }).verdict, {
    reason: /^100\.0 % of \d+ requests took more than 123 ms; of the version before it, 0\.0 %\.$/,
  })
  t.match(play({ own: hanging }).verdict, { reason: /% of \d+ requests have not ended after 2023 ms; / })
})

t.test('J8 a latency lies within its bucket, and buckets are narrow', async t => {
  await fc.assert(
    fc.property(fc.double({ min: 0, max: 1e7, noNaN: true }), latencyMs => {
      const { fromMs, toMs } = bucketBounds(latencyBucket(latencyMs))
      t.ok(fromMs <= latencyMs * 1.0001 && latencyMs < toMs * 1.0001, `${latencyMs} in [${fromMs}, ${toMs})`)
      if (fromMs > 0 && Number.isFinite(toMs)) t.ok(toMs / fromMs < 1.42)
    }),
    { seed: 20_260_105, numRuns: 1_000 },
  )
  t.equal(latencyBucket(Number.NaN), 0)
  t.equal(latencyBucket(-5), 0)
})

t.test('J11 the predecessor gets requests only during a doubt, and few if it is no better', async t => {
  t.equal(play({}).diverted, 0)
  t.equal(play({ own: slowAtFirst }).diverted, 0, 'a version that warms up keeps its requests')
  const { diverted } = play({ own: failing(30), other: failing(100) })
  t.ok(diverted > 0 && diverted < 600, `${diverted} of 12,000`)
})
