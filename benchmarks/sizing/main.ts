/** `npm run bench -- sizing`: what a request costs a router in CPU time, and a connection in memory. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectSecurely } from 'node:tls'
import { promisify } from 'node:util'
import { backendCommand, eventually, makeCertificate, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { readCpuMs, readOwnMib } from '../day/read-process.ts'
import { generateHandshakes } from '../proxy/handshakes.ts'
import { BACKEND, HOST, register } from '../proxy/waiter-contestant.ts'

const RATES = [1_000, 4_000]
const SECONDS = 5
/** The first connections fill memory that the process already has, so only the further ones count. */
const FIRST_CONNECTIONS = 2_000
const MORE_CONNECTIONS = 4_000
const AT_ONCE = 100
const SILENT_HOST = 'silent.example'
const OPEN_LOOP = join(import.meta.dirname, '../proxy/open-loop.ts')

await using stack = new AsyncDisposableStack()
const work = stack.adopt(mkdtempSync(join(tmpdir(), 'waiter-sizing-')), path => rmSync(path, { recursive: true }))
const { cert, key } = await makeCertificate({ names: [HOST] })
const pemFile = join(work, 'tls.pem')
writeFileSync(pemFile, cert + key)

const routerOf = (waiter: StartedWaiter): number => waiter.processes('router')[0]!.pid
const securePortOf = (waiter: StartedWaiter): number => Number(new URL(waiter.nodes[0]!.https!).port)
const requestTo = (host: string): string => `GET / HTTP/1.1\r\nHost: ${host}\r\n\r\n`

console.log(
  JSON.stringify({
    cpuUs: await withWaiter(measureCpu),
    memoryKib: {
      idleConnection: await withWaiter(waiter => measureKibEach(waiter, () => ask(connect(waiter.port, '127.0.0.1')))),
      idleTlsConnection: await withWaiter(waiter => {
        const target = { host: '127.0.0.1', port: securePortOf(waiter), servername: HOST }
        return measureKibEach(waiter, () => ask(connectSecurely({ ...target, rejectUnauthorized: false })))
      }),
      requestInFlight: await withWaiter(measureInFlight),
    },
  }),
)

/** Each figure gets a new Waiter, which has no free memory from the one before. */
async function withWaiter<Result>(measure: (waiter: StartedWaiter) => Promise<Result>): Promise<Result> {
  const config = { 'server-options': { 'ssl-port': 0, certificates: [{ cert: pemFile, key: pemFile }] } }
  await using waiter = await startWaiter({ config })
  await register(waiter, HOST, { cmd: `exec '${process.execPath}' '${BACKEND}' $PORT0` })
  await waiter.request({ headers: { host: HOST } })
  return await measure(waiter)
}

async function measureCpu(waiter: StartedWaiter): Promise<Record<string, number>> {
  const pid = routerOf(waiter)
  const countRequests = async (): Promise<number> => {
    const { text } = await waiter.request({ path: '/metrics?format=prometheus' })
    return Number(/^waiter_http_requests_total\S* (\d+)/m.exec(text)?.[1])
  }
  const measureUs = async (load: () => Promise<unknown>): Promise<number> => {
    // The first round lets V8 compile the code.
    await load()
    const [requestsBefore, beforeMs] = [await countRequests(), readCpuMs(pid)]
    await load()
    return Math.round(((readCpuMs(pid) - beforeMs) * 1_000) / ((await countRequests()) - requestsBefore))
  }
  const figures: Record<string, number> = {}
  for (const rate of RATES.toReversed()) {
    const args = [OPEN_LOOP, waiter.port, HOST, rate, SECONDS].map(String)
    figures[`at${rate}PerSecond`] = await measureUs(() => promisify(execFile)(process.execPath, args))
  }
  const handshakes = { name: 'handshakes', path: '/', connections: 4 }
  figures['newTlsConnection'] = await measureUs(() => generateHandshakes(securePortOf(waiter), handshakes, SECONDS))
  return figures
}

async function measureInFlight(waiter: StartedWaiter): Promise<number> {
  const cmd = backendCommand(join(import.meta.dirname, 'silent-backend.ts'))
  await register(waiter, SILENT_HOST, { cmd, mem: 1_024, 'auto-tune': false, 'concurrency-level': 10_000 })
  const countHeld = async () => Number((await waiter.request({ path: '/status', headers: { host: SILENT_HOST } })).text)
  let sent = 0
  const send = async (): Promise<Socket> => {
    const socket = connect(waiter.port, '127.0.0.1')
    await once(socket, 'connect')
    socket.write(requestTo(SILENT_HOST))
    sent++
    return socket
  }
  await countHeld()
  return await measureKibEach(waiter, send, () =>
    eventually(async () => (await countHeld()) === sent || undefined, 'all requests to reach the instance'),
  )
}

async function ask(socket: Socket): Promise<Socket> {
  socket.write(requestTo(HOST))
  await once(socket, 'data')
  return socket.resume()
}

async function measureKibEach(
  waiter: StartedWaiter,
  open: () => Promise<Socket>,
  settle?: () => Promise<unknown>,
): Promise<number> {
  const sockets: Socket[] = []
  const openAndReadMib = async (count: number): Promise<number> => {
    for (let opened = 0; opened < count; opened += AT_ONCE)
      sockets.push(...(await Promise.all(Array.from({ length: AT_ONCE }, open))))
    await settle?.()
    return readOwnMib(routerOf(waiter))
  }
  try {
    const beforeMib = await openAndReadMib(FIRST_CONNECTIONS)
    const afterMib = await openAndReadMib(MORE_CONNECTIONS)
    if (sockets.some(({ closed }) => closed)) throw new Error('The router has closed connections. Raise ulimit -n.')
    return Number((((afterMib - beforeMib) * 1_024) / MORE_CONNECTIONS).toFixed(1))
  } finally {
    for (const socket of sockets) socket.destroy()
  }
}
