import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { type HoldingRequest, SAMPLE, Shares } from '../src/engine/shares.ts'
import type { Claim, Exchange, Party, SharedResource } from '../src/index.ts'
import { createPairing } from './relay/support.ts'
import { createHarness, get } from './support/harness.ts'
import { until } from './support/until.ts'

const [FLOOD, SECOND, OTHER] = [{ id: 'flood' }, { id: 'second' }, { id: 'other' }] as const
const LIMITS = { connections: 640, files: 1_000, memory: 64_000 }

interface Wish {
  readonly isForwarded?: boolean
  readonly bytes?: number
  readonly isBodyless?: boolean
}

class Request implements HoldingRequest {
  readonly head: { readonly bodyKind: string }
  readonly arrivedAtMs: number
  readonly heldBytes: number
  claimant: Claim | null = null
  isForwarded = false
  shortage: SharedResource | undefined

  constructor(arrivedAtMs: number, { bytes = 0, isBodyless = bytes === 0 }: Wish) {
    this.head = { bodyKind: isBodyless ? 'none' : 'length' }
    this.arrivedAtMs = arrivedAtMs
    this.heldBytes = bytes
  }

  get isFinished(): boolean {
    return this.shortage !== undefined
  }

  get isWaiting(): boolean {
    return !this.isForwarded && !this.isFinished
  }

  closeAfterResponse(): void {}
}

/** A server whose requests have a connection each, and never end unless they are refused. */
class Server {
  readonly clock = new VirtualClock(0)
  readonly open = new Set<{ readonly requests: readonly [Request] }>()
  readonly backends: Party[] = []
  readonly shares: Shares
  counts = 0
  #arrivals = 0

  constructor(limits: Partial<typeof LIMITS> = {}) {
    this.shares = new Shares({
      limits: { ...LIMITS, ...limits },
      clients: this.open,
      countRequests: () => this.open.size,
      listBackendParties: () => {
        this.counts += 1
        return this.backends
      },
      clock: this.clock,
      log: silentLogger,
    })
  }

  async send(party: Party, count: number, wish: Wish = {}): Promise<Request[]> {
    const { isForwarded = false, bytes = 0 } = wish
    const sent: Request[] = []
    while (sent.length < count) {
      const request = new Request(this.#arrivals++, wish)
      const client = { requests: [request] } as const
      const giveWay = (shortage: SharedResource): void => {
        request.shortage = shortage
        this.open.delete(client)
      }
      this.open.add(client)
      const shortage = this.shares.judge(request, party, 1)
      request.claimant = { party, giveWay }
      request.isForwarded = isForwarded
      if (shortage !== undefined) giveWay(shortage)
      else if (!isForwarded) this.shares.noteGrowth('memory', bytes)
      else {
        this.backends.push(party)
        this.shares.noteGrowth('files', 1)
      }
      sent.push(request)
      await Promise.resolve()
    }
    return sent
  }
}

const countOpen = (requests: readonly Request[]): number => requests.filter(({ isFinished }) => !isFinished).length
const shortagesOf = (requests: readonly Request[]) => [...new Set(requests.flatMap(({ shortage }) => shortage ?? []))]

for (const [streams, isAtShare] of [
  [200, false],
  [225, true],
] as const)
  t.test(`a count of 100 connections with ${streams} streams each looks at few, and has the right result`, async t => {
    const request = Object.assign(new Request(0, { bytes: 1 }), { claimant: { party: FLOOD, giveWay() {} } })
    let looks = 0
    const pickRequests = (first: number, step: number): Request[] => {
      const picked = Array(Math.ceil((streams - first) / step)).fill(request)
      looks += picked.length
      return picked
    }
    const shares = new Shares({
      limits: { ...LIMITS, memory: 25_500 },
      clients: Array(100).fill({ requests: [], streamCount: streams, pickRequests }),
      countRequests: () => 100 * streams,
      listBackendParties: () => [],
      clock: new VirtualClock(0),
      log: silentLogger,
    })
    shares.count()
    t.ok(looks <= SAMPLE.requests, `${looks} looks`)
    t.equal(shares.judge(request, FLOOD, 0), isAtShare ? 'memory' : undefined)
  })

t.test('an estimate that is far too high ends no request, and refuses none', async t => {
  let ended = 0
  const waiting = (bytes: number) =>
    Object.assign(new Request(0, { bytes }), { claimant: { party: FLOOD, giveWay: () => void ended++ } })
  const [small, large] = [waiting(1), waiting(100)]
  const client = { requests: [large, ...Array(199).fill(small)], streamCount: 200, pickRequests: () => [large] }
  const shares = new Shares({
    limits: LIMITS,
    clients: Array(100).fill(client),
    countRequests: () => 20_000,
    listBackendParties: () => [],
    clock: new VirtualClock(0),
    log: silentLogger,
  })
  shares.count()
  t.strictSame([ended, shares.judge(large, FLOOD, 0)], [0, undefined])
})

for (const [resource, wish, most] of [
  ['connections', {}, 640],
  ['files', { isForwarded: true }, 500],
  ['memory', { bytes: 200 }, 320],
] as const) {
  t.test(`${resource}: one party may use about seven eighths, and another is still admitted`, async t => {
    const server = new Server()
    const flood = await server.send(FLOOD, 2_000, wish)
    const held = countOpen(flood)
    t.ok(held >= most * (7 / 8) - 1 && held <= most * (8 / 9) + most / 64, `${held} of ${most}`)
    t.strictSame(shortagesOf(flood), [resource])
    t.equal(countOpen(flood.slice(0, held)), held, 'the oldest stay')
    t.equal(countOpen(await server.send(OTHER, 20, wish)), 20)
  })
}

t.test('a flood that is alone gets refusals before any of its waiting requests must give way', async t => {
  const gaveWay = []
  for (let bytes = 4; bytes <= 40; bytes++) {
    const server = new Server({ connections: 100_000, files: 100_000 })
    const [wish, admitted] = [{ bytes }, []]
    for (
      let [request] = await server.send(FLOOD, 1, wish);
      request.isWaiting;
      [request] = await server.send(FLOOD, 1, wish)
    )
      admitted.push(request)
    if (countOpen(admitted) < admitted.length) gaveWay.push(bytes)
  }
  t.strictSame(gaveWay, [])
})

t.test('the waiting requests of the largest party give way, until the parties are about equal', async t => {
  const server = new Server()
  const flood = await server.send(FLOOD, 1_000)
  const second = await server.send(SECOND, 250)
  t.strictSame([countOpen(second), countOpen(flood.slice(0, 300))], [250, 300])
  second.push(...(await server.send(SECOND, 1_000)))
  t.ok(Math.abs(countOpen(flood) - countOpen(second)) <= 640 / 8)
  t.equal(countOpen(await server.send(OTHER, 100)), 100)
})

t.test('forwarded requests are never ended, and two such floods leave room for a third party', async t => {
  const server = new Server({ files: 10_000 })
  const flood = await server.send(FLOOD, 1_000, { isForwarded: true })
  const held = countOpen(flood)
  await server.send(SECOND, 1_000, { isForwarded: true })
  t.strictSame([countOpen(flood), countOpen(await server.send(OTHER, 3))], [held, 3])
  t.ok(server.open.size < LIMITS.connections)
})

t.test('uploads that fill the memory do not lock out the other requests of their party', async t => {
  const server = new Server()
  await server.send(FLOOD, 100, { bytes: 1_000 })
  const pages = await server.send(FLOOD, 50)
  await server.send(OTHER, 20, { bytes: 1_000 })
  t.equal(countOpen(pages), 50)
})

t.test('once heads fill the memory, further ones are refused without a count', async t => {
  const server = new Server()
  await server.send(FLOOD, 400, { bytes: 200, isBodyless: true })
  const { counts } = server
  const late = await server.send(FLOOD, 400, { bytes: 200, isBodyless: true })
  t.strictSame([countOpen(late), server.counts], [0, counts])
})

t.test('refusals end when there is room again', async t => {
  const server = new Server()
  await server.send(FLOOD, 1_000)
  server.open.clear()
  server.clock.advanceSync(100)
  t.equal(countOpen(await server.send(FLOOD, 500)), 500)
})

t.test('a count of thousands lasts while they stay, and no longer', async t => {
  const server = new Server({ connections: 8_000, files: 10_000 })
  await server.send(FLOOD, 8_000)
  const { counts } = server
  server.clock.advanceSync(500)
  t.strictSame([countOpen(await server.send(FLOOD, 10)), server.counts], [0, counts])
  server.open.clear()
  t.equal(countOpen(await server.send(FLOOD, 10)), 10)
})

t.test('while there is room, nothing is counted for hundreds of requests', async t => {
  const server = new Server()
  for (let batch = 0; batch < 500; batch++) {
    await server.send(OTHER, 10)
    server.open.clear()
  }
  t.ok(server.counts <= 10, `${server.counts} counts`)
})

/** Claims each request for the party that its path names, and lets it wait unless it is refused. */
function claimByPath(exchange: Exchange): void {
  const giveWay = (body: SharedResource): void => exchange.respond({ status: 503, headers: [], body })
  const shortage = exchange.claim?.({ party: exchange.head.path === '/flood' ? FLOOD : OTHER, giveWay })
  if (shortage !== undefined) giveWay(shortage)
}

t.test('HTTP/1.1: a refusal closes its connection, and another party gets the room', async t => {
  const harness = await createHarness(t, { clientConnectionsMax: 64 })
  const exchanges: Exchange[] = []
  harness.onExchange = exchange => {
    exchanges.push(exchange)
    claimByPath(exchange)
  }
  const send = async (path: string) => {
    const [client, before] = [await harness.client(), exchanges.length]
    client.write(get(path))
    await until(() => exchanges.length > before)
    return client
  }
  for (let i = 0; i < 70; i++) await send('/flood')
  const refused = await send('/flood')
  await refused.ended()
  t.match(refused.text, /^HTTP\/1\.1 503 .*connection: close\r\n.*connections$/s)
  for (let i = 0; i < 20; i++) await send('/other')
  t.strictSame(
    exchanges.slice(-20).filter(({ isFinished }) => isFinished),
    [],
  )
  t.equal(harness.proxy.stats().droppedConnectionsTotal, 0)
})

t.test('HTTP/1.1: the first reads of waiting uploads count towards the memory', async t => {
  const bytesMax = 32 * 1024 * 1024
  const harness = await createHarness(t, { waitingBodiesBytesMax: bytesMax })
  harness.onExchange = claimByPath
  const upload = Buffer.from(`POST /flood HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000\r\n\r\n${'x'.repeat(70_000)}`)
  const clients = []
  while (clients.length < 700) {
    clients.push(await harness.client())
    clients.at(-1)!.write(upload)
  }
  await until(() => harness.proxy.stats().requestsTotal === 700)
  t.ok(harness.proxy.stats().bufferedBytes <= bytesMax)
  t.match(await clients.at(-1)!.until('memory'), /^HTTP\/1\.1 503 /)
})

t.test('HTTP/2: waiting streams count towards the memory, and a refusal leaves their connection open', async t => {
  const pairing = await createPairing(t, 'h2', 'http', { waitingBodiesBytesMax: 0, clientStreamsMax: 1_000 })
  await pairing.ask()
  pairing.onExchange = claimByPath
  const headers = { 'x-large': 'x'.repeat(50_000) }
  for (let sent = 1; sent <= 700; sent++) {
    pairing.open({ path: '/flood', headers, isWhole: true })
    await pairing.when(() => pairing.exchanges.length > sent)
  }
  const { activeExchanges } = pairing.proxy.stats()
  t.ok(activeExchanges > 500 && activeExchanges < 600, `${activeExchanges} requests wait`)
  pairing.onExchange = exchange => pairing.forward(exchange)
  t.equal((await pairing.ask()).status, 200)
})

for (const [what, earlierPath, isPaused] of [
  ['of one party reads a further request each time that it may go on', '/flood', true],
  ['that two parties share is not paused', '/other', false],
] as const) {
  t.test(`HTTP/2: a connection ${what}`, async t => {
    const pairing = await createPairing(t, 'h2', 'http')
    const pauses: (() => void)[] = []
    pairing.onExchange = exchange => {
      claimByPath(exchange)
      pairing.forward(exchange)
    }
    await pairing.ask({ path: earlierPath })
    pairing.onExchange = exchange => {
      claimByPath(exchange)
      const readOn = exchange.pauseConnection?.()
      if (readOn !== undefined) pauses.push(readOn)
      pairing.forward(exchange)
    }
    // Node's client sends these requests in one write.
    const answers = Array.from({ length: 5 }, () => pairing.ask({ path: '/flood' }))
    await pairing.when(() => pairing.exchanges.length > 1)
    const counts = [pairing.exchanges.length - 1]
    for (const readOn of pauses) {
      readOn()
      counts.push(pairing.exchanges.length - 1)
    }
    t.strictSame(counts, isPaused ? [1, 2, 3, 4, 5, 5] : [5])
    answers.push(pairing.ask({ path: '/flood' }))
    t.strictSame(
      (await Promise.all(answers)).map(({ status }) => status),
      Array(6).fill(200),
    )
  })
}
