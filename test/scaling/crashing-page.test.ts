import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { describeService, postToken, serviceIdOf } from '../support/services.ts'
import { shareWaiter } from '../support/shared-waiter.ts'

const waiter = await shareWaiter()

/** `/broken` ends the process. An order takes a moment, so it would end with the process. */
const SERVER = `
require("http").createServer((q, r) => {
  if (q.url === "/broken") process.exit(1)
  setTimeout(() => r.end("ok"), q.method === "POST" ? 20 : 0)
}).listen(process.env.PORT0)`

t.test('a page that ends the process causes no pause, and costs no other request', async t => {
  const gate = join(t.testdir(), 'may-start')
  writeFileSync(gate, '')
  const cmd = `until test -e ${gate}; do sleep 0.01; done; exec ${process.execPath} -e '${SERVER}'`
  // The third failed start would pause for a minute.
  const keys = { 'restart-backoff-factor': 100, 'concurrency-level': 10, 'min-instances': 1, 'max-instances': 1 }
  await postToken(waiter, 'fragile', describeService(cmd, { name: 'fragile', ...keys }))
  const headers = { 'x-waiter-token': 'fragile', 'x-waiter-queue-timeout': '30000' }
  const ask = async (path: string, method = 'GET') => (await waiter.request({ path, method, headers })).status
  const id = await serviceIdOf(waiter, headers)
  const untilWaiting = (count: number) =>
    eventually(async () => {
      const { text } = await waiter.request({ path: '/metrics?format=prometheus' })
      const has = (name: string, value: number) => new RegExp(`^${name}\\{.*${id}.*\\} ${value}$`, 'm').test(text)
      return (has('waiter_instances_assigned', 0) && has('waiter_requests_waiting', count)) || undefined
    }, `${count} requests that wait for the restart`)

  t.equal(await ask('/'), 200)
  for (let round = 0; round < 2; round++) {
    rmSync(gate)
    const broken = ask('/broken')
    await untilWaiting(1)
    const orders = [ask('/order', 'POST'), ask('/order', 'POST')]
    await untilWaiting(3)
    writeFileSync(gate, '')
    t.strictSame(await Promise.all([broken, ...orders]), [502, 200, 200])
    t.equal(await ask('/'), 200)
  }
})
