import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { Chores, WEIGHT_PER_TURN, WEIGHTS } from '../src/engine/chores.ts'
import { TurnScheduler } from '../src/h2/index.ts'
import { createHarness, get } from './support/harness.ts'
import { until } from './support/until.ts'

t.test('connections with many streams end in turns, and the others at once', async t => {
  const tasks: (() => void)[] = []
  const chores = new Chores(new TurnScheduler(task => void tasks.push(task)))
  const ended: string[] = []
  const endTurn = (): string => {
    for (const task of tasks.splice(0)) task()
    return ended.splice(0).join('')
  }
  for (const name of 'abcde') chores.add(WEIGHT_PER_TURN / 2, () => ended.push(name))
  chores.add(0, () => ended.push('-'))
  t.equal(ended.splice(0).join(''), 'ab-')
  t.strictSame([endTurn(), endTurn(), endTurn(), tasks.length], ['cd', 'e', '', 0])
  chores.add(10 * WEIGHT_PER_TURN, () => ended.push('f'))
  t.strictSame(ended, ['f'])
})

t.test('idle HTTP/1 clients that go at once are closed over several turns', async t => {
  const harness = await createHarness(t)
  const perTurn = WEIGHT_PER_TURN / WEIGHTS.connection
  const clients = await Promise.all(Array.from({ length: 5 * perTurn }, () => harness.client()))
  const countOpen = (): number => harness.proxy.stats().clientConnections
  await until(() => countOpen() === clients.length)
  for (const { socket } of clients) socket.destroy()
  let closedMax = 0
  for (let open = clients.length; open > 0; open = countOpen()) {
    await nextTurn()
    closedMax = Math.max(closedMax, open - countOpen())
  }
  t.ok(closedMax <= 2 * perTurn, `${closedMax} were closed in one turn`)
})

t.test(
  'waiting HTTP/1 clients that end their input at once are probed over several turns, and keep waiting',
  async t => {
    const harness = await createHarness(t)
    const perTurn = WEIGHT_PER_TURN / WEIGHTS.probe
    const clients = await Promise.all(Array.from({ length: 5 * perTurn }, () => harness.client()))
    for (const client of clients) client.write(get('/'))
    await until(() => harness.exchanges.length === clients.length)
    const countProbed = (): number => clients.filter(({ socket }) => socket.bytesRead > 0).length
    for (const { socket } of clients) socket.end()
    let probedMax = 0
    for (let probed = 0; probed < clients.length; probed = countProbed()) {
      await nextTurn()
      probedMax = Math.max(probedMax, countProbed() - probed)
    }
    t.ok(probedMax <= 2 * perTurn, `${probedMax} were probed in one turn`)
    t.ok(harness.exchanges.every(({ isFinished }) => !isFinished))
  },
)
