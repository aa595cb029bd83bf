import { execFile, spawnSync } from 'node:child_process'
import { Server } from 'node:net'
import { promisify } from 'node:util'
import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { DEFAULT_LIMITS } from '../../src/contract/limits.ts'
import { VanishedClients, type WatchedClient } from '../../src/engine/vanished-clients.ts'
import type { Http1Exchange } from '../../src/exchanges/http1-exchange.ts'
import { enableKeepAlive } from '../../src/sockets/keep-alive.ts'
import { parseTcpTable, type UnacknowledgedSockets } from '../../src/sockets/tcp-table.ts'
import { TimerWheel } from '../../src/time/timer-wheel.ts'
import { createHarness, get } from '../support/harness.ts'

const INODE = 7
type Sample = readonly [attempts: number, queuedBytes: number]

/** Runs one check for each sample, after the check that first sees the request. */
async function watch(samples: readonly Sample[], requestOf: (first: object) => object | null = first => first) {
  const clock = new VirtualClock(1_000)
  const first = {}
  let [check, reads, cutAt] = [0, 0, 0]
  const clients = new Set<WatchedClient>()
  clients.add({
    get oldestRequest() {
      return requestOf(first)
    },
    socket: {
      remoteAddress: '192.0.2.1',
      isIpv6Socket: false,
      readInode: () => INODE,
      cutVanished: () => {
        cutAt = check
        clients.clear()
      },
    },
  })
  const readTable = async (): Promise<UnacknowledgedSockets> => {
    reads += 1
    const [attempts, queuedBytes] = samples[check - 1]!
    return new Map([[attempts === 0 ? INODE + 1 : INODE, { attempts: attempts || 9, queuedBytes }]])
  }
  const context = { wheel: new TimerWheel(clock), log: silentLogger, limits: DEFAULT_LIMITS }
  new VanishedClients(context, clients, readTable).start()
  for (; check <= samples.length; check++) {
    clock.advanceSync(DEFAULT_LIMITS.clientAckCheckMs + 200)
    await new Promise(resolve => setImmediate(resolve))
  }
  return { cutAt, reads }
}

t.test('a client is disconnected after three checks without an acknowledgement', async t => {
  // biome-ignore format: one case per line
  const rows: readonly (readonly [name: string, samples: readonly Sample[], cutAt: number])[] = [
    ['vanished', [[5, 10], [7, 20], [7, 30]], 3],
    ['vanished with a long round trip', [[1, 10], [2, 10], [2, 10], [3, 10]], 4],
    ['another socket is stuck', [[0, 0], [0, 0], [0, 0], [0, 0]], 0],
    ['back after an outage', [[5, 10], [7, 20], [0, 0], [5, 10], [7, 20]], 0],
    ['the counter was reset in between', [[5, 10], [6, 10], [3, 10], [4, 10]], 0],
    ['lossy, but the queue shrinks', [[3, 900], [3, 800], [4, 700], [4, 600]], 0],
    ['single lost packets', [[1, 10], [1, 10], [2, 10], [2, 10]], 0],
  ]
  for (const [name, samples, cutAt] of rows) t.equal((await watch(samples)).cutAt, cutAt, name)
})

t.test('the table is not read for idle connections or short requests', async t => {
  const stuck = Array.from({ length: 5 }, (): Sample => [9, 10])
  t.strictSame(await watch(stuck, () => null), { cutAt: 0, reads: 0 })
  t.strictSame(await watch(stuck, () => ({})), { cutAt: 0, reads: 0 })
})

t.test('a waiting request is watched only once its client has been sent something', async t => {
  const harness = await createHarness(t)
  for (const head of ['HTTP/1.1 102 Processing\r\n\r\n', 'HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n']) {
    const { client, exchange, upstream } = await harness.forwarded(get('/'))
    const connection = (exchange as Http1Exchange).client
    t.equal(connection.oldestRequest, null)
    upstream.write(head)
    await client.until('\r\n\r\n')
    t.equal(connection.oldestRequest, exchange)
  }
})

t.test('the parser finds connections with unanswered retransmissions or window probes', async t => {
  const v6 = '0000000000000000FFFF00000100007F'
  const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:2383 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 10 1 0 100 0 0 10 0
   1: 0100007F:2383 0200007F:A000 01 00000020:00000000 01:000004D2 0000000B  1000        0 11 2 0 1280 4 30 1 7
   2: 0100007F:2383 0200007F:A001 01 00000020:00000000 01:00000014 00000000  1000        0 12 2 0 20 4 30 10 -1
   3: 0100007F:2383 0200007F:A002 01 00100000:00000000 04:00000BB8 00000000  1000        0 13 2 0 20 4 30 10 -1
   4: ${v6}:2383 ${v6}:A003 01 00100000:00000000 04:00000BB8 00000000 100000        4 14 2 0 20 4 30 10 -1
   5: 0100007F:2383 0200007F:A004 01 00000000:00000000 02:00000064 00000000  1000        5 15 2 0 20 4 30 10 -1
`
  t.strictSame(
    [...parseTcpTable(table)],
    [
      [11, { queuedBytes: 32, attempts: 11 }],
      [14, { queuedBytes: 1_048_576, attempts: 4 }],
    ],
  )
})

t.test('keep-alive outlasts a network gap of 30 s, and disconnects an unreachable client within 100 s', async t => {
  for (const status of [0, -1]) {
    let [idleMs, intervalMs, count] = [0, 0, 0]
    const recorder = (unitMs: number) => ({
      setKeepAlive: (_isEnabled: boolean, idle: number, interval = 1_000 / unitMs, probes = 10) => {
        ;[idleMs, intervalMs, count] = [idle * unitMs, interval * unitMs, probes]
        return status
      },
    })
    const server = Object.assign(new Server(), { _handle: recorder(1_000) })
    enableKeepAlive(server, DEFAULT_LIMITS.clientKeepAliveMs)
    if (status !== 0) count = 0
    server.emit('connection', recorder(1))
    const way = status === 0 ? 'on the listening socket' : 'on each connection'
    t.ok((count - 1) * intervalMs > 30_000, `the last probe comes after the gap, ${way}`)
    t.ok(
      idleMs + count * intervalMs + 3 * DEFAULT_LIMITS.clientAckCheckMs <= 100_000,
      `also with a late heartbeat, ${way}`,
    )
  }
})

const NAMESPACE = ['--map-root-user', '--net']
const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }
const canDrop = spawnSync('unshare', [...NAMESPACE, 'ip', 'rule', 'add', 'blackhole'], { env }).status === 0

t.test(
  'with dropped packets, unreachable clients are disconnected and live ones stay',
  { skip: !canDrop && 'needs unshare and iproute2' },
  async t => {
    const program = new URL('../support/drop-packets.ts', import.meta.url).pathname
    const { stdout } = await promisify(execFile)('unshare', [...NAMESPACE, process.execPath, program], { env })
    t.strictSame(JSON.parse(stdout), {
      probed: ['live heartbeat', 'live silent', 'live unread', 'lost h2', 'lost http', 'lost tls', 'lost tunnel'],
      freed: ['lost h2', 'lost http', 'lost tls', 'lost tunnel'],
    })
  },
)
