/**
 * Opens streams through a proxy, drops all packets of some clients, and prints which streams had a keep-alive timer and
 * which ended. It changes routing rules, so run it only in a new network namespace.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { connect as connectTls } from 'node:tls'
import { silentLogger } from '@waiter/base'
import { makeCertificate } from '@waiter/testkit'
import { createProxyServer, loadCertificate } from '../../src/index.ts'
import { TEST_POLICY } from './harness.ts'
import { until } from './until.ts'

const HEARTBEAT_MS = 100
const STREAM = 'HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n'
const UPGRADE = 'connection: upgrade\r\nupgrade: ticks\r\n\r\n'
const NAMES = ['live heartbeat', 'live silent', 'live unread', 'lost h2', 'lost http', 'lost tls', 'lost tunnel']
const ignore = (): void => undefined
const run = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' })

if (Object.keys(networkInterfaces()).length > 0) throw new Error('Run this program in a new network namespace.')
run('ip', 'link', 'set', 'lo', 'up')
// The rule for local addresses comes first by default, and would hide the rule that drops packets.
run('ip', 'rule', 'add', 'pref', '100', 'lookup', 'local')
run('ip', 'rule', 'del', 'pref', '0')

const streams = new Map<string, Socket>()
const backend = createServer(socket => {
  socket.on('error', ignore)
  socket.once('data', request => {
    const name = decodeURIComponent(String(request).split(' ')[1]!.slice(1))
    socket.write(name === 'lost tunnel' ? `HTTP/1.1 101 Switching Protocols\r\n${UPGRADE}` : STREAM)
    streams.set(name, socket)
  })
})
await once(backend.listen(0, '127.0.0.1'), 'listening')

const freed: string[] = []
let started = 0
const proxy = createProxyServer({
  limits: { clientAckCheckMs: 200 },
  headerPolicy: TEST_POLICY,
  log: silentLogger,
  onExchange: exchange => {
    const free = (): void => void freed.push(decodeURIComponent(exchange.head.path.slice(1)))
    exchange.forward({
      host: '127.0.0.1',
      port: (backend.address() as AddressInfo).port,
      extraRequestHead: '',
      extraResponseHead: '',
      connectTimeoutMs: 60_000,
      responseTimeoutMs: 60_000,
      streamIdleTimeoutMs: 60_000,
      onResponseHead: () => void started++,
      onOutcome: free,
    })
  },
})
const { port } = await proxy.listen({ host: '127.0.0.1', port: 0 })
const certificate = loadCertificate(await makeCertificate({ names: ['a.example'] }))
const tls = { certificates: [certificate] as const, ticketSecret: Buffer.alloc(32) }
const { port: tlsPort } = await proxy.listen({ host: '127.0.0.1', port: 0, tls })

const clients = new Map<string, Socket>()
for (const name of NAMES) {
  const localAddress = name.startsWith('lost') ? '127.0.0.2' : '127.0.0.1'
  const isTls = name === 'lost tls'
  const plain = connect({ host: '127.0.0.1', port: isTls ? tlsPort : port, localAddress }).on('error', ignore)
  const socket = isTls ? connectTls({ socket: plain, rejectUnauthorized: false }).on('error', ignore) : plain
  const path = `/${encodeURIComponent(name)}`
  clients.set(name, socket)
  if (name === 'lost h2')
    connectHttp2('http://a', { createConnection: () => socket })
      .on('error', ignore)
      .request({ ':path': path })
      .on('error', ignore)
  else socket.write(`GET ${path} HTTP/1.1\r\nhost: a\r\n${name === 'lost tunnel' ? UPGRADE : '\r\n'}`)
  if (name !== 'lost h2' && name !== 'live unread') socket.resume()
}
await until(() => started === NAMES.length)

// The keep-alive timer shows only while no data is unacknowledged.
const probed = new Set<string>()
await until(() => {
  const lines = run('ss', '-Htno', `sport = :${port} or sport = :${tlsPort}`).split('\n')
  for (const [name, { localPort }] of clients)
    if (lines.some(line => line.includes(`:${localPort} `) && line.includes('keepalive'))) probed.add(name)
  return probed.size === NAMES.length
})

run('ip', 'rule', 'add', 'pref', '10', 'from', '127.0.0.2', 'blackhole')
streams.get('live unread')!.write(Buffer.alloc(16 * 1024 * 1024))
setInterval(() => {
  for (const [name, socket] of streams) if (name !== 'live silent') socket.write(':\n\n')
}, HEARTBEAT_MS)
await until(() => freed.filter(name => name.startsWith('lost')).length === 4)
console.log(JSON.stringify({ probed: [...probed].sort(), freed: freed.sort() }))
process.exit(0)
