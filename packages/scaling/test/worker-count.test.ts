/** What the times of an instance's answers show about its workers. */
import { createPrng } from '@waiter/base'
import { RequestTimes, type TimedRequest, Timeline } from '@waiter/scaling'
import t from 'tap'
import { readTimings, TIMED_REQUESTS_MAX } from '../src/workers/request-times.ts'
import { Workers } from '../src/workers/workers.ts'
import { within } from './world.ts'

const NONE = Number.POSITIVE_INFINITY
const TICK = 0.001
/** The learner takes a count from this support on. */
const SURE = 6

interface Server {
  readonly workers?: number
  readonly instances?: number
  /** True if the workers belong to a dependency of all instances. */
  readonly isShared?: boolean
  readonly takesNewestFirst?: boolean
  readonly rate: number
  /** Returns the work of a request that begins at this time. `spread` varies it by up to that share. */
  readonly work: (now: number) => number
  readonly spread?: number
  /** A further route has so many quick requests in a second, which need no worker. */
  readonly assets?: number
  /** This share of the clients leaves after 0.1 s. The server works on, and the router does not see the end. */
  readonly leaving?: number
  readonly routers?: number
}

interface Job {
  readonly times: RequestTimes
  readonly timed: TimedRequest
  readonly skew: number
  readonly line: number
  readonly leavesAt: number
  endsAt: number
}

/** Sends random requests for 40 s. Each router has a clock of its own, and each report takes up to 30 ms. */
function count(server: Server, seed: number): Workers {
  const { workers = NONE, instances = 1, rate, spread = 0.4, assets = 0, leaving = 0, routers = 1 } = server
  const [prng, timeline, counted] = [createPrng(seed), new Timeline(), new Workers()]
  const all = Array.from({ length: routers }, () => new RequestTimes())
  let jobs: Job[] = []
  const send = (route: string, now: number): void => {
    const [router, instance] = [prng.below(routers), prng.below(instances)]
    const [times, skew] = [all[router]!, 1_000 * router]
    const timed = times.begin(`instance-${instance}`, route, now + skew)
    const line = route === '/assets' ? -1 : Number(!server.isShared) * instance
    const leavesAt = prng.next() < leaving ? now + 0.1 : NONE
    jobs.push({ times, timed, skew, line, leavesAt, endsAt: line < 0 ? now + 0.003 : NONE })
  }
  for (let tick = 0; tick < 40 / TICK; tick++) {
    const now = tick * TICK
    if (prng.next() < rate * TICK) send('/page', now)
    if (prng.next() < assets * TICK) send('/assets', now)
    for (const { times, timed, skew, leavesAt, endsAt } of jobs) {
      if (timed.ended < NONE || now < Math.min(leavesAt, endsAt)) continue
      Object.assign(timed, now < endsAt ? { isLost: true } : { judged: now + skew })
      times.end(timed, now + skew)
    }
    jobs = jobs.filter(({ endsAt }) => now < endsAt)
    for (let line = 0; line < instances; line++) {
      const waiting = jobs.filter(job => job.line === line && job.endsAt === NONE)
      const next = waiting.at(server.takesNewestFirst ? -1 : 0)
      if (next !== undefined && jobs.filter(job => job.line === line).length - waiting.length < workers)
        next.endsAt = now + server.work(now) * (1 + spread * (2 * prng.next() - 1))
    }
    if (tick % 200 > 0) continue
    for (const [router, times] of all.entries()) {
      const timings = times.take(now + 1_000 * router)
      if (timings !== undefined) timeline.add(`router-${router}`, timings, now + 0.03 * prng.next())
    }
    counted.observe(timeline.take(now + 0.03), now)
  }
  return counted
}

const SEEDS = [1, 2, 3]
const sureOf = ({ each: { best } }: Workers) => (best.support > SURE ? best.workers : undefined)

t.test('WC3 the answers show the workers of a server that keeps their order', async t => {
  const eight = { workers: 8, rate: 15, work: () => 0.5 }
  for (const [name, server] of [
    ['one worker', { workers: 1, rate: 1.8, work: () => 0.5 }],
    ['eight workers', eight],
    ['requests of equal length', { ...eight, spread: 0 }],
    ['three routers', { ...eight, routers: 3 }],
    ['two instances', { ...eight, instances: 2, rate: 30 }],
    ['a provider that becomes slow', { ...eight, work: (now: number) => (now < 10 ? 0.15 : 0.5) }],
    [
      'the same just now, with even requests',
      { ...eight, spread: 0.05, work: (now: number) => (now < 35 ? 0.15 : 0.7) },
    ],
    ['a few clients that leave', { ...eight, leaving: 0.02 }],
    ['a route that needs no worker', { ...eight, assets: 10 }],
  ] as const)
    for (const seed of SEEDS) {
      const counted = count(server, seed)
      within(t, sureOf(counted) ?? 0, [server.workers, 1.15 * server.workers], `${name}, seed ${seed}`)
      t.equal(counted.shared, undefined)
    }
})

t.test('WC4 an asynchronous server has no count, and at least as many workers as requests', async t => {
  for (const [name, server] of [
    ['uneven requests', { rate: 30, work: () => 1 }],
    ['equal requests', { rate: 30, work: () => 1, spread: 0 }],
    ['three routers', { rate: 30, work: () => 1, routers: 3 }],
    ['a provider that becomes slow', { rate: 30, work: (now: number) => (now < 20 ? 0.2 : 1), spread: 0 }],
    [
      'a provider that pauses',
      { rate: 30, work: (now: number) => 0.3 + (now > 30 ? Math.max(0, 32 - now) : 0), spread: 0.05 },
    ],
  ] as const)
    for (const seed of SEEDS) {
      const counted = count(server, seed)
      t.strictSame([sureOf(counted), counted.each.least > 12], [undefined, true], `${name}, seed ${seed}`)
    }
})

t.test('WC4 a server that keeps no order has no count', async t => {
  for (const seed of SEEDS)
    t.equal(sureOf(count({ workers: 8, rate: 20, work: () => 0.5, takesNewestFirst: true }, seed)), undefined)
})

t.test('WC6 workers that do not grow with the instances belong to a dependency', async t => {
  for (const seed of SEEDS)
    t.equal(count({ workers: 4, instances: 3, isShared: true, rate: 7.5, work: () => 0.5 }, seed).shared, 4)
})

t.test('WC6 the workers of instances add up, and those of a dependency do not', async t => {
  for (const seed of SEEDS) {
    const server = { workers: 4, instances: 6, rate: 45, work: () => 0.5 }
    t.ok(count(server, seed).doAddUp, `instances, seed ${seed}`)
    t.notOk(count({ ...server, isShared: true, rate: 7.5 }, seed).doAddUp, `a dependency, seed ${seed}`)
  }
})

t.test('WC6 shared workers end when routers report no more times', async t => {
  const counted = count({ workers: 4, instances: 3, isShared: true, rate: 7.5, work: () => 0.5 }, 1)
  counted.observe([], 60)
  t.equal(counted.shared, undefined)
})

t.test('WC6 a stream at another instance does not make the workers shared', async t => {
  const counted = new Workers()
  for (let at = 0; at < 100; at++) {
    const ahead = at % 2 === 0 ? [] : [1]
    const passage = { route: '/', at, seconds: 0.5 + ahead.length, isLost: false, overtaken: NONE, ties: 0 }
    counted.observe([{ ...passage, ahead, aheadInAll: [NONE, ...ahead] }], at)
  }
  t.strictSame([sureOf(counted), counted.shared], [1, undefined])
})

t.test('WC5 clients that leave a dependency that hangs show no workers', async t => {
  const counted = new Workers()
  const add = (at: number, seconds: number, isLost: boolean, ahead: number[]) =>
    counted.each.add({ route: '/', at, seconds, isLost, ahead, overtaken: NONE, ties: 0 })
  for (let at = 0; at < 20; at++) add(at, 0.3, false, [])
  for (let at = 22; at < 60; at++) add(at, 1.5, true, [1.2, 0.9, 0.6, 0.3])
  t.equal(sureOf(counted), undefined)
})

function pass(times: RequestTimes, from: number, seconds: number, requests: number): void {
  for (let index = 0; index < requests; index++) times.end(times.begin('a', '/', from), from + seconds)
}

t.test('WC1 a router reports no times while all requests are quick, or if they are too many', async t => {
  const times = new RequestTimes()
  const reported = (now: number) => readTimings(times.take(now) ?? { at: now, names: [], figures: [] }).length
  pass(times, 0, 0.01, 5)
  t.equal(reported(1), 5, 'a new service')
  pass(times, 1, 0.01, 40)
  t.equal(reported(2), 0, 'quick requests')
  const slow = times.begin('a', '/', 2)
  t.strictSame([reported(2.1), reported(2.3)], [0, 1], 'a request has become slow')
  pass(times, 2, 0.5, 10 * TIMED_REQUESTS_MAX)
  t.equal(reported(3), 0, 'too many')
  times.end(slow, 3)
  t.strictSame([reported(4), reported(5)], [1, 0], 'an end is reported once')
  times.begin('a', '/', 5).judged = 5
  pass(times, 5, 0.01, 40)
  t.equal(reported(9), 0, 'an answered stream is not slow')
})

t.test('WC2 an answer waits for the other routers, and counts only if all have reported their times', async t => {
  const play = (other: (timeline: Timeline) => void) => {
    const [timeline, times] = [new Timeline(), new RequestTimes()]
    const timed = times.begin('a', '/', 10.5)
    timed.judged = 12
    times.end(timed, 12)
    timeline.add('other', { at: 100, names: [], figures: [] }, 9)
    timeline.add('own', times.take(12)!, 12)
    t.strictSame(timeline.take(12), [])
    other(timeline)
    return timeline.take(14).map(({ seconds, ahead }) => [seconds, ahead.map(one => Number(one.toFixed(2)))])
  }
  const earlier = new RequestTimes()
  earlier.end(earlier.begin('a', '/', 101), 102)
  t.strictSame(
    play(timeline => timeline.add('other', earlier.take(104)!, 13.5)),
    [[1.5, [0.5]]],
    'a late report',
  )
  t.strictSame(
    play(() => {}),
    [[1.5, []]],
    'an idle router',
  )
  t.strictSame(
    play(timeline => timeline.addGap('other', true, 11)),
    [],
    'a router without times',
  )
})
