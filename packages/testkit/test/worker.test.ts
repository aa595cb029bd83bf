import { openInWorker } from '@waiter/testkit/worker'
import t from 'tap'

const SOURCE = `export const double = async value => 2 * value
export const fail = async () => { throw new Error('from a call') }
export const failLater = () => new Promise(() => setImmediate(() => { throw new Error('from a timer') }))`

t.test('a worker returns each result to its caller, and loses no failure', async t => {
  const call = openInWorker(new URL(`data:text/javascript,${encodeURIComponent(SOURCE)}`))
  t.strictSame(await Promise.all([call('double', 1), call('double', 2)]), [2, 4])
  await t.rejects(call('fail'), { message: 'from a call' })
  await t.rejects(call('failLater'), { message: 'from a timer' })
})
