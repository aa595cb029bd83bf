import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { createServer as createH2Server } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { mock } from 'node:test'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { callInstance } from '../src/health/call-instance.ts'

interface Received {
  readonly method?: string | undefined
  readonly url?: string | undefined
  readonly headers: IncomingHttpHeaders
}

for (const proto of ['http', 'h2c'] as const)
  t.test(`a call over ${proto} names its purpose, has no login, and follows no redirect`, async t => {
    const seen: unknown[] = []
    const server = proto === 'http' ? createServer() : createH2Server()
    server.on('request', ({ method, url, headers }: Received, response) => {
      seen.push([
        method,
        url,
        headers['x-waiter-request-type'],
        headers.authorization,
        headers['x-waiter-auth-principal'],
      ])
      response.writeHead(302, { location: '/elsewhere' }).end()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => server.close())
    const changes = { 'backend-proto': proto, 'health-check-authentication': 'standard' } as const
    const { effective } = createExampleDefinition('waiter-service-a', 'serve', changes)
    const { address: host, port } = server.address() as AddressInfo
    const call = { effective, host, port, method: 'POST', path: '/a?b', purpose: 'test', timeoutMs: 60_000 } as const
    t.strictSame(await callInstance(call, new AbortController().signal), { kind: 'response', host, status: 302 })
    t.strictSame(seen, [['POST', '/a?b', 'test', undefined, undefined]])
  })

for (const proto of ['http', 'h2c'] as const)
  t.test(`a body over ${proto} that never ends is cut off 1 s after the status`, async t => {
    const server = proto === 'http' ? createServer() : createH2Server()
    server.on('request', (_request, response) => response.write('.'))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const sockets: Socket[] = []
    const onSocket = (message: unknown): void => void sockets.push((message as { socket: Socket }).socket)
    subscribe('net.client.socket', onSocket)
    // The idle time-out of a socket does not follow these timers, so only a deadline closes it.
    mock.timers.enable({ apis: ['setTimeout'] })
    t.teardown(() => {
      unsubscribe('net.client.socket', onSocket)
      for (const socket of sockets) socket.destroy()
      server.close()
    })
    const { effective } = createExampleDefinition('waiter-service-a', 'serve', { 'backend-proto': proto })
    const { address: host, port } = server.address() as AddressInfo
    const call = { effective, host, port, method: 'GET', path: '/', purpose: 'test', timeoutMs: 60_000 } as const
    const { kind } = await callInstance(call, new AbortController().signal)
    mock.timers.tick(1_000)
    mock.timers.reset()
    t.strictSame([kind, sockets.map(socket => socket.destroyed)], ['response', [true]])
  })
