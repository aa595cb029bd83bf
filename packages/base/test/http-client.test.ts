import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { readBody, sendRequest } from '@waiter/base/http'
import t from 'tap'

const chunks = (): Readable => Readable.from(['ab', 'cd', 'ef'].map(text => Buffer.from(text)))
const tooLarge = (): Error => new Error('too large')

t.test('readBody keeps a body up to the limit, and truncates or refuses a longer one', async t => {
  t.equal(String(await readBody(chunks(), 6, tooLarge)), 'abcdef')
  t.equal(String(await readBody(chunks(), 3, 'truncate')), 'abc')
  const refused = chunks()
  await t.rejects(readBody(refused, 3, tooLarge), { message: 'too large' })
  t.ok(refused.destroyed)
})

t.test('sendRequest sends a body, and ends at a timeout or an abort', async t => {
  const server = createServer((request, response) => {
    if (request.url === '/echo') request.pipe(response)
    if (request.url === '/stream') response.flushHeaders()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const target = { isSecure: false, host: '127.0.0.1', port: (server.address() as AddressInfo).port, agent: false }
  const echo = await sendRequest({ ...target, method: 'POST', path: '/echo', body: 'é' })
  t.equal(String(await readBody(echo, 2, tooLarge)), 'é')
  const responseTimeout = { ms: 1, createError: () => new Error('too slow') }
  await t.rejects(sendRequest({ ...target, path: '/silent', responseTimeout }), { message: 'too slow' })
  const end = new AbortController()
  const reading = readBody(await sendRequest({ ...target, path: '/stream', signal: end.signal }), 1, tooLarge)
  end.abort()
  await t.rejects(reading)
})
