import t from 'tap'
import { Clients } from '../support/bottleneck-world.ts'
import { service } from '../support/leader-world.ts'
import { begin } from '../support/scaling-world.ts'

t.test('H15 a calm probe that gets no answer is aborted, and its service goes to sleep', async t => {
  const w = await begin(t)
  const signals: AbortSignal[] = []
  w.callInstance = ({ onConnected }, signal) => {
    signals.push(signal)
    onConnected?.()
    return new Promise(() => undefined)
  }
  const app = service('app', { 'auto-tune': true, 'concurrency-level': 100 })
  const clients = new Clients(w.front, app, 1)
  await w.pass(1_000)
  clients.count = 0
  clients.step(w.clock.nowMs())
  await w.pass(600_000, 5_000)
  t.strictSame([w.count(app), signals.map(signal => signal.aborted)], [0, [true]])
})
