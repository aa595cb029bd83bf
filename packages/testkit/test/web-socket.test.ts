import { on, once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import t, { type Test } from 'tap'
import { WebSocket } from 'ws'
import { createKitchen, type KitchenOptions } from '../src/index.ts'

async function connect(test: Test, options: Partial<KitchenOptions> = {}) {
  const kitchen = createKitchen({ port: 0, hostname: '127.0.0.1', ...options })
  await kitchen.listen()
  test.teardown(() => kitchen.close())
  const url = `ws://127.0.0.1:${kitchen.port()}/any?x`
  return { kitchen, socket: new WebSocket(url, ['first', 'second'], { headers: { 'x-cid': 'c1' } }) }
}

async function open(test: Test, options: Partial<KitchenOptions> = {}) {
  const { kitchen, socket } = await connect(test, options)
  test.teardown(() => socket.terminate())
  const messages = on(socket, 'message')
  const next = async (): Promise<Buffer | string> => {
    const [data, isBinary] = (await messages.next()).value
    return isBinary ? data : String(data)
  }
  const [response] = (await once(socket, 'upgrade')) as [IncomingMessage]
  test.equal(await next(), 'Connected to kitchen')
  return { kitchen, socket, response, next }
}

t.test('the handshake echoes the first subprotocol and the correlation id', async t => {
  const { socket, response } = await open(t)
  t.strictSame([socket.protocol, response.headers['x-cid']], ['first', 'c1'])
})

t.test('echoes text and binary, answers pings, joins fragments', async t => {
  const { socket, next } = await open(t)
  for (const message of ['grüße', Buffer.alloc(70_000, 7)]) {
    socket.send(message)
    t.strictSame(await next(), message)
  }
  socket.send('ab', { fin: false })
  socket.ping('p')
  socket.send('cd')
  t.strictSame(await once(socket, 'pong'), [Buffer.from('p')])
  t.equal(await next(), 'abcd')
})

t.test('knows request-info, kitchen-state, bytes-N and chars-N', async t => {
  const { socket, kitchen, next } = await open(t)
  socket.send('request-info')
  t.match(JSON.parse(String(await next())), { uri: '/any', 'query-string': 'x' })
  socket.send('kitchen-state')
  t.match(JSON.parse(String(await next())), { 'pending-ws-requests': 0, 'total-ws-requests': 0 })
  t.match(kitchen.state(), { 'pending-ws-requests': 1, 'total-ws-requests': 1 })
  socket.send('bytes-300')
  const bytes = await next()
  t.equal(Buffer.isBuffer(bytes) && bytes.length, 300)
  socket.send('chars-200')
  t.match(await next(), /^[A-Z]{200}$/)
})

t.test('says why it closes', async t => {
  // Malformed frames are raw bytes: the opcode, an empty masked payload, and a mask of zeros.
  const emptyFrame = (opcode: number) => Buffer.of(0x80 | opcode, 0x80, 0, 0, 0, 0)
  const rows: [string, number, (peer: Awaited<ReturnType<typeof open>>) => void][] = [
    ['more bytes than allowed', 1011, ({ socket }) => socket.send('bytes-1001')],
    ['more chars than allowed', 1011, ({ socket }) => socket.send('chars-101')],
    ['a text beyond the limit', 1009, ({ socket }) => socket.send('A'.repeat(101))],
    ['a frame beyond the limit', 1009, ({ socket }) => socket.send(Buffer.alloc(1001))],
    ['text that is not UTF-8', 1007, ({ socket }) => socket.send(Buffer.of(0xff), { binary: false })],
    ['an unknown frame', 1002, ({ response }) => response.socket.write(emptyFrame(5))],
    ['a continuation of nothing', 1002, ({ response }) => response.socket.write(emptyFrame(0))],
    ['the client closes', 4001, ({ socket }) => socket.close(4001, 'done')],
  ]
  for (const [row, code, act] of rows) {
    await t.test(row, async t => {
      const peer = await open(t, { wsMaxBinaryMessageSize: 1000, wsMaxTextMessageSize: 100 })
      act(peer)
      t.equal((await once(peer.socket, 'close'))[0], code)
    })
  }
})

t.test('refuses a client without credentials', async t => {
  process.env.WAITER_USERNAME = 'u'
  process.env.WAITER_PASSWORD = 'p'
  t.teardown(() => {
    delete process.env.WAITER_USERNAME
    delete process.env.WAITER_PASSWORD
  })
  const { socket } = await connect(t)
  await t.rejects(once(socket, 'open'), /Unexpected server response: 403/)
})
