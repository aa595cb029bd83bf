import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { createOthersTest } from '../src/router/ask-other-routers.ts'

t.test('one ready router among those behind the Service is enough', async t => {
  let statuses: number[] = []
  const asked: unknown[] = []
  const server = createServer(({ url }, response) => {
    asked.push(url)
    const status = statuses.shift()
    if (status === undefined) response.destroy()
    else response.writeHead(status).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  const isAnotherReady = createOthersTest('127.0.0.1', (server.address() as AddressInfo).port)
  statuses = [503, 503, 200]
  t.strictSame(await Promise.all([isAnotherReady(), isAnotherReady()]), [true, true])
  t.strictSame(asked, Array(8).fill('/ready'), 'callers share the connections, and the others do not ask in turn')
  statuses = [503, 401]
  t.equal(await isAnotherReady(), false)
})
