/** The yardstick: nginx carries the same requests to backends that always run. */
import { spawn } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { startCensus } from '../no-tuning/census.ts'
import { type Contestant, pin } from '../proxy/contestant.ts'
import { startNginx } from '../proxy/peers.ts'
import { Clients } from './clients.ts'
import { nameOf } from './population.ts'
import { readCpuMs } from './read-process.ts'
import { Tally } from './tally.ts'
import { type Arrival, SUDDEN_TOKEN } from './traffic.ts'

const NODES = 3
/** These ports lie above those of Waiter's instances, and below those that the kernel hands out. */
const FIRST_PORT = 31_000

/** Each busy token has a backend of its own, and the sleeping ones share one. @param work has the program `backend` */
export async function measureNginx(work: string, arrivals: Iterator<Arrival, undefined>) {
  await using stack = new AsyncDisposableStack()
  const census = stack.use(await startCensus(() => 0))
  const routes = Array.from({ length: SUDDEN_TOKEN + 1 }, (_, at) => ({ host: nameOf(at), port: FIRST_PORT + 1 + at }))
  for (const port of [FIRST_PORT, ...routes.map(route => route.port)]) {
    const backend = spawn(join(work, 'backend'), [String(census.port)], { env: { PORT0: `${port}` }, stdio: 'ignore' })
    stack.defer(() => void backend.kill())
  }
  await eventually(() => census.countRunning() > routes.length || undefined, 'the backends of nginx to start')

  const nodes: Contestant[] = []
  while (nodes.length < NODES) {
    const directory = mkdtempSync(join(work, 'nginx-'))
    const nginx = await startNginx({ backendPort: FIRST_PORT, directory, hasLog: true, routes })
    if ('reason' in nginx) throw new Error(nginx.reason)
    nodes.push(stack.adopt(nginx, ({ stop }) => stop()))
  }
  const pids = nodes.flatMap(node => node.pids)
  // Like Waiter's processes, those of nginx may use every core.
  pin(pids, `0-${availableParallelism() - 1}`)

  const readAllMs = (): number => pids.reduce((sum, pid) => sum + readCpuMs(pid), 0)
  const [tally, beforeMs, ports] = [new Tally(), readAllMs(), nodes.map(({ port }) => port)]
  const clients = new Clients(ports, outcome => tally.add(outcome))
  await clients.run(arrivals)
  return { ...tally.summarize(), cores: Number(((readAllMs() - beforeMs) / clients.nowMs()).toFixed(3)) }
}
