import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { ClientRoom } from '../src/engine/client-room.ts'
import { createHarness, get, ok } from './support/harness.ts'

const FILES_MAX = 120

class Client {
  readonly bufferedBytes = 0
  readonly #home: Set<Client>
  readonly isIdle: boolean

  constructor(home: Set<Client>, isIdle: boolean) {
    this.#home = home
    this.isIdle = isIdle
    home.add(this)
  }

  drain(): void {}

  destroy(): void {
    this.#home.delete(this)
  }
}

function makeRoom(resting: number, busy: number, options: { clientsMax?: number; openFilesMax?: number } = {}) {
  const clients = new Set<Client>()
  for (let i = 0; i < resting; i++) new Client(clients, true)
  for (let i = 0; i < busy; i++) new Client(clients, false)
  const clock = new VirtualClock(1_000)
  const lines: string[] = []
  const log = { ...silentLogger, warn: (_: unknown, message: string) => lines.push(message) }
  const room = new ClientRoom({ clients, clientsMax: 200, clock, log, openFilesMax: 1_000, ...options })
  return { clients, clock, lines, room }
}

t.test('idle clients are closed to admit new ones, and busy ones stay', async t => {
  const { clients, room, lines } = makeRoom(100, 100)
  t.ok(room.admits())
  t.equal(clients.size, 136, 'some at a time')
  t.ok(room.admits())
  t.equal(clients.size, 136, 'and only when they must')
  t.equal(lines.length, 1)
  const full = makeRoom(0, 200)
  t.notOk(full.room.admits())
  t.equal(full.clients.size, 200)
})

t.test('a share of the open file limit is reserved for backends', async t => {
  t.notOk(makeRoom(0, 75, { openFilesMax: 100 }).room.admits())
  t.ok(makeRoom(0, 74, { openFilesMax: 100 }).room.admits())
  t.notOk(makeRoom(0, 70, { openFilesMax: 100 }).room.admits(5), 'handshakes count')
})

t.test('without free file descriptors, idle clients are closed and a warning is logged once a minute', async t => {
  const { clients, clock, room, lines } = makeRoom(100, 0)
  room.noteError('ECONNREFUSED')
  t.equal(clients.size, 100, 'another error')
  room.noteError('EMFILE')
  room.noteError('EMFILE')
  t.equal(clients.size, 0)
  t.equal(lines.length, 1)
  clock.advanceSync(60_000)
  room.noteError('ENFILE')
  t.equal(lines.length, 2)
})

t.test('a proxy with a low open file limit serves new clients despite many idle ones', async t => {
  const harness = await createHarness(t)
  const program = join(import.meta.dirname, 'support', 'few-files.ts')
  const child = spawn(
    'bash',
    ['-c', `ulimit -n ${FILES_MAX}; exec "$0" "$@"`, process.execPath, program, String(harness.backend.port)],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  )
  t.teardown(() => child.kill())
  const port = Number((await once(child.stdout, 'data'))[0])
  const sockets: Socket[] = []
  t.teardown(() => sockets.map(socket => socket.destroy()))
  const open = async (): Promise<Socket> => {
    const socket = connect({ host: '127.0.0.1', port })
    socket.on('error', () => undefined)
    sockets.push(socket)
    await once(socket, 'connect')
    return socket
  }
  for (let i = 0; i < 2 * FILES_MAX; i++) await open()
  const client = await open()
  client.write(get('/'))
  const backend = await harness.backend.next()
  await backend.until('\r\n\r\n')
  backend.write(ok('served'))
  t.match(String((await once(client, 'data'))[0]), /^HTTP\/1\.1 200 .*served$/s)
})
