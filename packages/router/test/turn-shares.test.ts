import t from 'tap'
import { OVERLOAD } from '../src/pipeline/loop-rests.ts'
import { BURST_STEP, REQUESTS_PER_TURN, SLOW_TURN, TurnShares } from '../src/pipeline/turn-shares.ts'

const createService = (demanding = 0) => ({ demanding, counts: { outstanding: 0 } })
const [FLOOD, OTHER] = [createService(), createService()]

/** @param costMs how long it takes to begin a postponed request */
function createLoop(costMs = 0, hurryYoungCollections = (): void => undefined) {
  const tasks: (() => void)[] = []
  let clockMs = 0
  const soon = (task: () => void): void => void tasks.push(task)
  const schedule = (_: number, task: () => void) => {
    soon(task)
    return () => undefined
  }
  const turns = new TurnShares(
    { soon, schedule, nowMs: () => clockMs },
    { readTimes: () => ({ nowMs: clockMs, idleMs: 0, coreWaitMs: 0 }), hurryYoungCollections },
  )
  const begun: number[] = []
  const beginLater = (number: number) => () => {
    begun.push(number)
    clockMs += costMs
  }
  let sent = 0
  /** Returns how many of the requests begin at once. */
  const send = (service: object, count: number, nowMs = 0): number => {
    const before = begun.length
    for (let i = 0; i < count; i++) {
      const number = sent++
      if (turns.admits(service, { arrivedAtMs: nowMs })) begun.push(number)
      else turns.postpone(service, beginLater(number))
    }
    return begun.length - before
  }
  const endTurn = (otherWorkMs = 0): number => {
    const before = begun.length
    clockMs += otherWorkMs
    for (const task of tasks.splice(0)) task()
    return begun.length - before
  }
  return { turns, tasks, begun, send, endTurn }
}

t.test('a service without neighbours is never postponed, and costs no callback', async t => {
  const { tasks, send } = createLoop()
  t.equal(send(FLOOD, 1_000), 1_000)
  send(OTHER, 1)
  send(FLOOD, 1)
  t.strictSame([send(FLOOD, 1_000, 60_000), tasks.length], [1_000, 0])
})

t.test('beside a neighbour, a flood is spread over turns in its order, and the neighbour does not wait', async t => {
  const { tasks, begun, send, endTurn } = createLoop()
  send(OTHER, 1)
  t.equal(send(FLOOD, 200), SLOW_TURN.requests + REQUESTS_PER_TURN)
  t.equal(endTurn(), REQUESTS_PER_TURN)
  t.equal(send(FLOOD, 1), 0, 'a new request does not overtake')
  t.equal(send(OTHER, 5), 5)
  t.strictSame(
    Array.from({ length: 6 }, () => endTurn()),
    [32, 32, 32, 32, 5, 0],
  )
  t.strictSame(
    begun.filter(number => number <= 201),
    Array.from({ length: 202 }, (_, number) => number),
  )
  t.equal(tasks.length, 0)
})

t.test('many services with few requests each are not postponed', async t => {
  const { send } = createLoop()
  t.strictSame(
    Array.from({ length: 100 }, () => send(createService(), 10)),
    Array(100).fill(10),
  )
})

for (const { name, costMs, otherWorkMs = 0, floods = 1, expected } of [
  { name: 'cheap requests begin 32 at a time', costMs: 1 / 512, expected: 32 },
  { name: 'requests on cold code begin a few at a time', costMs: 1 / 16, expected: 2 },
  { name: 'a request that takes longer than its time still begins', costMs: 5, expected: 1 },
  { name: 'two floods divide the time', costMs: 1 / 32, floods: 2, expected: 4 },
  {
    name: 'other work that makes the turn long does not starve a flood',
    costMs: 1 / 32,
    otherWorkMs: 16,
    expected: 16,
  },
])
  t.test(name, async t => {
    const { send, endTurn } = createLoop(costMs)
    send(OTHER, 1)
    for (let count = 0; count < floods; count++) send(createService(), 200)
    t.equal(endTurn(otherWorkMs), expected)
  })

t.test('in a slow turn, the service with most of its requests has had its share after a few', async t => {
  const { send } = createLoop()
  send(OTHER, 1)
  t.equal(send(FLOOD, 20, SLOW_TURN.ms), 2 * SLOW_TURN.requests)
  for (let count = 0; count < 30; count++) send(createService(), 1, SLOW_TURN.ms)
  t.equal(send(OTHER, 20, SLOW_TURN.ms), 20, 'one of many services has not')
})

t.test('an HTTP/2 connection that is read on in a slow turn is paused again after a few requests', async t => {
  const { turns, send, endTurn } = createLoop()
  send(OTHER, 1)
  while (turns.admits(FLOOD, { arrivedAtMs: 0 }));
  let readOn = 0
  turns.postpone(FLOOD, () => {
    readOn = send(FLOOD, 20, SLOW_TURN.ms)
  })
  endTurn()
  t.equal(readOn, SLOW_TURN.requests - 1)
})

t.test('a flood rests at once for a neighbour whose last request came just before it', async t => {
  const findDelays = (floodAtMs: number, calmRequests = 0): number[] => {
    const [delays, tasks]: [number[], (() => void)[]] = [[], []]
    let nowMs = floodAtMs
    const schedule = (delayMs: number, task: () => void) => {
      delays.push(delayMs)
      tasks.push(task)
      return () => undefined
    }
    const turns = new TurnShares(
      { schedule, soon: task => void schedule(0, task), nowMs: () => nowMs },
      { readTimes: () => ({ nowMs, idleMs: 0, coreWaitMs: nowMs / 2 }), collectYoung: () => undefined },
    )
    const beginSlowly = (): void => {
      nowMs += 4
    }
    turns.admits(OTHER, { arrivedAtMs: 0 })
    for (let count = 0; count < calmRequests; count++) turns.admits(FLOOD, { arrivedAtMs: nowMs })
    tasks.shift()?.()
    delays.length = 0
    for (let count = 0; count < 100; count++)
      if (!turns.admits(FLOOD, { arrivedAtMs: nowMs })) turns.postpone(FLOOD, beginSlowly)
    for (let count = 0; count < 2; count++) tasks.shift()!()
    return delays
  }
  t.strictSame(findDelays(10), [0, 0, 1])
  t.strictSame(findDelays(10, 8), [0, 0, 1], 'also if its first turn had no backlog')
  t.strictSame(findDelays(2_000), [0, 0, 0])
})

const COST_MS = 0.25

interface Story {
  /** The router waits for a core once in this time, for `waitMs`. */
  readonly waitEveryMs?: number
  readonly waitMs?: number
  /** Each of these clients asks again as soon as its request has begun. */
  readonly clients?: number
  /** Other services have so many requests in each 10 ms. */
  readonly others?: number
  /** Work without a request takes this long in each turn. */
  readonly otherWorkMs?: number
  /** The requests of a flood that has a queue join that queue. */
  readonly floods?: readonly { demanding: number }[]
}

/** Runs a loop for 3 s, in which a request costs `COST_MS`. Returns the parts of the last second for the flood, and idle. */
function runFlood(story: Story) {
  const { waitEveryMs = 50, waitMs = 4, clients = 200, others = 1, otherWorkMs = 0, floods = [FLOOD] } = story
  const times = { nowMs: 0, idleMs: 0, coreWaitMs: 0 }
  let next: { atMs: number; task(): void } | undefined
  const schedule = (delayMs: number, task: () => void) => {
    next = { atMs: times.nowMs + delayMs, task }
    return () => undefined
  }
  const clock = { schedule, soon: (task: () => void) => void schedule(0, task), nowMs: () => times.nowMs }
  const turns = new TurnShares(clock, { readTimes: () => ({ ...times }), hurryYoungCollections: () => undefined })
  const work = (ms: number): void => {
    times.nowMs += ms
    times.coreWaitMs = Math.floor(times.nowMs / waitEveryMs) * waitMs
  }
  const asking = floods.flatMap(flood => Array.from({ length: clients }, () => flood))
  let [floodMs, othersAtMs] = [0, 0]
  const send = (service: { demanding: number }, isFlood: boolean): void => {
    const begin = (): void => {
      work(COST_MS)
      if (!isFlood) return
      floodMs += COST_MS
      if (service.demanding > 0) service.demanding += 1
      asking.push(service)
    }
    if (turns.admits(service, { arrivedAtMs: times.nowMs })) begin()
    else turns.postpone(service, begin)
  }
  const runUntil = (endMs: number): void => {
    while (times.nowMs < endMs) {
      for (; othersAtMs <= times.nowMs; othersAtMs += 10 / others) send(createService(), false)
      for (const flood of asking.splice(0)) send(flood, true)
      work(otherWorkMs)
      const { atMs, task } = next ?? { atMs: 0, task: () => undefined }
      const idleMs = Math.max(0, Math.min(atMs, othersAtMs) - times.nowMs)
      times.nowMs += idleMs
      times.idleMs += idleMs
      if (atMs > times.nowMs + 1e-9) continue
      next = undefined
      task()
    }
  }
  runUntil(2_000)
  const before = { floodMs, idleMs: times.idleMs }
  runUntil(3_000)
  const tenths = (ms: number): number => Math.round(ms / 100) / 10
  return {
    flood: tenths(floodMs - before.floodMs),
    idle: tenths(times.idleMs - before.idleMs),
    floodMs: floodMs - before.floodMs,
  }
}

const FULL = { flood: 1, idle: 0 }
for (const [name, story, expected] of [
  ['on a crowded machine, a flood leaves the loop idle for half of the time', {}, { flood: 0.5, idle: 0.5 }],
  ['a router that never waits for a core does not rest', { waitMs: 0 }, FULL],
  ['the short waits of a core that wakes cause no rest', { waitEveryMs: 1, waitMs: 0.2 }, FULL],
  ['rare waits for a core cost little', { waitEveryMs: 1_000 }, { flood: 0.9, idle: 0.1 }],
  ['the loop does not rest for a neighbour whose last request is long ago', { others: 0.001 }, FULL],
  ['two floods do not rest for each other', { others: 0, floods: [FLOOD, OTHER] }, FULL],
  [
    'requests that only join a queue get a third of the time, however long they wait',
    { clients: (2 * OVERLOAD.waitMs) / COST_MS, floods: [createService(1)] },
    { flood: 0.3, idle: 0.7 },
  ],
  ['the loop does not rest while requests wait long', { clients: (2 * OVERLOAD.waitMs) / COST_MS }, FULL],
] as const)
  t.test(name, async t => t.hasStrict(runFlood(story), expected))

for (const [name, steps, expected] of [
  ['each step by which the requests pile up is a burst', [0.5, 1, 1.5, 2], [false, true, false, true]],
  ['the ups and downs of steady load are no burst', [9, 9, 4, 9], [true, false, false, false]],
  ['requests that pile up again after they had gone are a burst', [9, 0, 2, 3], [true, false, false, true]],
  ['a backlog of quick requests is no burst', [0, 0], [false, false]],
] as const)
  t.test(name, async t => {
    let isBurst = false
    const { send, endTurn } = createLoop(0, () => {
      isBurst = true
    })
    const service = createService()
    send(OTHER, 1)
    send(service, 10 * REQUESTS_PER_TURN)
    const bursts = steps.map(step => {
      service.counts.outstanding = step * BURST_STEP
      isBurst = false
      endTurn()
      return isBurst
    })
    t.strictSame(bursts, expected)
  })

t.test('a flood does not rest for the requests of other services', async t => {
  const { floodMs } = runFlood({ others: 16 })
  t.ok(floodMs >= 400, `the flood got ${floodMs} ms of a simulated second, and the others 400 ms`)
})

t.test('other work that never lets the loop rest does not starve a flood', async t => {
  const { floodMs } = runFlood({ otherWorkMs: 1, clients: 100 })
  t.ok(floodMs >= 1_000 / 32 - 1, `the flood got ${floodMs} ms of a simulated second`)
})
