import t from 'tap'
import { REQUESTS_PER_TURN, TurnShares } from '../src/pipeline/turn-shares.ts'

const [FLOOD, OTHER] = [{}, {}]

/** @param costMs how long it takes to begin a postponed request */
function createLoop(costMs = 0) {
  const tasks: (() => void)[] = []
  let clockMs = 0
  const turns = new TurnShares({ soon: task => void tasks.push(task), nowMs: () => clockMs })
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
  return { tasks, begun, send, endTurn }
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
  t.equal(send(FLOOD, 200), 2 * REQUESTS_PER_TURN)
  t.equal(endTurn(), REQUESTS_PER_TURN)
  t.equal(send(FLOOD, 1), 0, 'a new request does not overtake')
  t.equal(send(OTHER, 5), 5)
  t.strictSame(
    Array.from({ length: 5 }, () => endTurn()),
    [32, 32, 32, 9, 0],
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
    Array.from({ length: 100 }, () => send({}, 10)),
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
    for (let count = 0; count < floods; count++) send({}, 200)
    t.equal(endTurn(otherWorkMs), expected)
  })
