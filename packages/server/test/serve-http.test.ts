import { createTestLogger, freePort, request } from '@waiter/testkit'
import t from 'tap'
import type { ControlHttpParts } from '../src/control/http-parts.ts'
import { serveHttp } from '../src/control/serve-http.ts'

t.test('a node without routers passes its probe once it has met a leader, and also in later elections', async t => {
  let leaderId = ''
  let tell = (): void => undefined
  const member = {
    leaderNews: () => ({ leaderId }),
    onLeaderNews: (listener: () => void) => {
      tell = listener
    },
  }
  const port = await freePort()
  const parts = { member, log: createTestLogger() } as unknown as ControlHttpParts
  const server = await serveHttp({ host: '127.0.0.1', port }, parts)
  t.teardown(() => server.close())
  const probe = async (): Promise<number> => (await request({ port, path: '/status' })).status
  t.equal(await probe(), 503)
  for (leaderId of ['a-1', '']) tell()
  t.equal(await probe(), 200)
})
