import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t, { type Test } from 'tap'
import { createProxyServer } from '../../src/index.ts'
import { TEST_POLICY } from '../support/harness.ts'
import { until } from '../support/until.ts'

const HOST = '127.0.0.1'
const HOUR_MS = 3_600_000

/** Opens a download through a proxy. The test decides what the backend does with each later connection. */
async function startDownload(t: Test, protocol: 'http' | 'h2c') {
  const sockets: Socket[] = []
  const http2 = createHttp2Server((_request, response) => void response.write('part'))
  const serve = (socket: Socket): void => {
    if (protocol === 'h2c') http2.emit('connection', socket)
    else socket.once('data', () => socket.write('HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\npart'))
  }
  const state = { isServing: true }
  const backend = createServer({ allowHalfOpen: true }, socket => {
    sockets.push(socket.on('error', () => undefined))
    if (state.isServing) serve(socket)
  })
  await once(backend.listen(0, HOST), 'listening')
  const { port } = backend.address() as AddressInfo
  const clock = new VirtualClock(1_000)
  const outcomes: string[] = []
  const proxy = createProxyServer({
    clock,
    headerPolicy: TEST_POLICY,
    log: silentLogger,
    onExchange: exchange =>
      exchange.forward({
        protocol,
        host: HOST,
        port,
        extraRequestHead: '',
        extraResponseHead: '',
        connectTimeoutMs: HOUR_MS,
        responseTimeoutMs: HOUR_MS,
        streamIdleTimeoutMs: HOUR_MS,
        onResponseHead: () => undefined,
        onOutcome: ({ kind }) => void outcomes.push(kind),
      }),
  })
  t.teardown(async () => {
    for (const socket of sockets) socket.destroy()
    backend.close()
    await proxy.close(0)
  })
  const listening = await proxy.listen({ host: HOST, port: 0 })
  const download = async (): Promise<void> => {
    state.isServing = true
    const [response] = (await once(get({ host: HOST, port: listening.port, agent: false }), 'response')) as [
      IncomingMessage,
    ]
    response.on('error', () => undefined).resume()
    state.isServing = false
  }
  /** Runs `cause`, and returns the probe that follows when the proxy has closed its side of it. */
  const probeAfter = async (cause: () => void): Promise<Socket> => {
    const accepted = once(backend, 'connection')
    cause()
    const [probe] = (await accepted) as [Socket]
    await once(probe.resume(), 'end')
    return probe
  }
  const answer = async (probe: Socket): Promise<void> => {
    await once(probe.end(), 'close')
    // The proxy shares this event loop. It reads the answer in one turn, and closes the probe in the next.
    for (let turn = 0; turn < 5; turn++) await new Promise(resolve => setImmediate(resolve))
  }
  await download()
  const suspect = (): void => proxy.breakUpstream(HOST, port)
  return { backend, clock, outcomes, download, probeAfter, answer, suspect }
}

for (const protocol of ['http', 'h2c'] as const) {
  t.test(`a download from a ${protocol} backend continues while the backend answers probes`, async t => {
    const { clock, outcomes, download, probeAfter, answer, suspect } = await startDownload(t, protocol)
    await answer(await probeAfter(suspect))
    await answer(await probeAfter(() => clock.advanceSync(5_200)))
    await download()
    await probeAfter(() => clock.advanceSync(5_200))
    clock.advanceSync(9_000)
    t.strictSame(outcomes, [])
    clock.advanceSync(1_200)
    await until(() => outcomes.length > 0)
    t.strictSame(outcomes, ['failed-mid-response'], 'later silence ends only the download that was suspect')
  })

  t.test(`a download from a frozen ${protocol} backend ends, although its kernel accepts connections`, async t => {
    const { clock, outcomes, probeAfter, suspect } = await startDownload(t, protocol)
    await probeAfter(suspect)
    clock.advanceSync(1_500)
    suspect()
    clock.advanceSync(700)
    await until(() => outcomes.length > 0)
    t.strictSame(outcomes, ['failed-mid-response'])
  })

  t.test(`a download from a ${protocol} backend that refuses the probe ends at once`, async t => {
    const { backend, outcomes, suspect } = await startDownload(t, protocol)
    backend.close()
    suspect()
    await until(() => outcomes.length > 0)
    t.strictSame(outcomes, ['failed-mid-response'])
  })
}
