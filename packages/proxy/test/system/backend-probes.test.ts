import { readFileSync } from 'node:fs'
import t from 'tap'
import { createHarness, get, ok } from '../support/harness.ts'
import { RawBackend } from '../support/raw-peer.ts'

const HOST = '127.0.0.2'

/** Returns in how many seconds the kernel next probes the connection to this port of `HOST`. */
function readSecsToProbe(port: number): number {
  const remote = `0200007F:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const rows = readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map(line => line.trim().split(/ +/))
  const [kind, ticks = ''] = rows.find(row => row[2] === remote && row[3] === '01')?.[5]?.split(':') ?? []
  return kind === '02' ? Number.parseInt(ticks, 16) / 100 : Number.NaN
}

async function forward(t: Parameters<typeof createHarness>[0], protocol: 'http' | 'h2c') {
  const harness = await createHarness(t)
  const backend = new RawBackend()
  await backend.listen(HOST)
  t.teardown(() => backend.close())
  const client = await harness.client()
  client.write(get('/'))
  void harness.forward(await harness.nextExchange(), { host: HOST, port: backend.port, protocol })
  const upstream = await backend.next()
  await upstream.until('\r\n\r\n')
  /** The kernel shows another timer until the backend has acknowledged all data. */
  const findPace = async (): Promise<string> => {
    for (let tries = 0; tries < 5_000; tries++) {
      const secs = readSecsToProbe(backend.port)
      if (!Number.isNaN(secs)) return secs <= 1 ? 'each second' : 'rarely'
      await new Promise(resolve => setImmediate(resolve))
    }
    return 'never'
  }
  return { clock: harness.clock, client, upstream, findPace }
}

t.test('a connection to a backend is probed each second only while a response is overdue', async t => {
  const { clock, client, upstream, findPace } = await forward(t, 'http')
  t.equal(await findPace(), 'rarely', 'at first')
  clock.advanceSync(1_200)
  t.equal(await findPace(), 'each second', 'after a second without a response')
  clock.advanceSync(1_200)
  t.equal(await findPace(), 'each second', 'after another')
  upstream.write(ok('late'))
  await client.until('late')
  clock.advanceSync(1_200)
  t.equal(await findPace(), 'rarely', 'when idle')
})

t.test('a silent HTTP/2 connection to a backend is probed each second', async t => {
  const { findPace } = await forward(t, 'h2c')
  t.equal(await findPace(), 'each second')
})
