// `seed-main.ts PROGRAM DIRECTORY SEED` runs one seed, and writes DIRECTORY/result.json. main.ts gives it namespaces.
import { execFileSync } from 'node:child_process'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { eventually } from '@waiter/testkit'
import { quote } from '../../packages/testkit/src/backend-command.ts'
import { assertIsolated } from '../../test/support/namespaces/keeper.ts'
import { runCommands } from '../no-tuning/deploy.ts'
import { Balancer } from './balancer.ts'
import { Clients } from './clients.ts'
import { Fleet } from './fleet.ts'
import type { History } from './history.ts'
import { Machines, ROUTER_PORT } from './machines.ts'
import { Operator } from './operator.ts'
import { drawPlan, HOSTS } from './plan.ts'
import type { SeedResult } from './report.ts'
import { SERVICES, type Service, SINGLE_SLOT } from './services.ts'

interface Metrics {
  readonly services: Record<string, { counters: { 'instance-counts': { 'slots-assigned': number } } }>
}

assertIsolated()
const [program, directory, seed] = process.argv.slice(2) as [string, string, string]
const journal = join(directory, 'instances.log')
writeFileSync(journal, '')
chmodSync(journal, 0o666)
execFileSync('ip', ['link', 'set', 'lo', 'up'])

const machines = new Machines()
const fleet = new Fleet(machines, directory, program)
const [founder, ...others] = HOSTS as [string, ...string[]]
await fleet.startHost(founder)
await Promise.all(others.map(host => fleet.startHost(host)))
await eventually(() => fleet.findLeaderIfWhole(), 'three hosts to vote')
const balancer = new Balancer(machines, directory)
const levels = Object.fromEntries(await Promise.all(SERVICES.map(deploy)))
const [singleSlot] = await fleet.ask<{ 'service-id': string }[]>(founder, `/apps?token=${SINGLE_SLOT}`)
const singleSlotId = singleSlot?.['service-id']
if (singleSlotId === undefined) throw new Error(`${SINGLE_SLOT} is not running`)
await eventually(async () => String(await balancer.listReady()) === String(fleet.routers) || undefined, 'HAProxy')

const pauses = monitorEventLoopDelay({ resolution: 20 })
pauses.enable()
const clients = new Clients(Number(seed))
const operator = new Operator({ machines, fleet, balancer, clients, hasSingleSlot })
let problem: string | undefined
try {
  for (const step of drawPlan(Number(seed))) await operator.perform(step)
} catch (error) {
  problem = error instanceof Error ? [error.message, error.cause ?? []].flat().join(': ') : String(error)
}
const result: SeedResult = { history: await collectHistory(), problem, pauseMsMax: Math.round(pauses.max / 1e6) }
writeFileSync(join(directory, 'result.json'), JSON.stringify(result))
// The end of the namespaces ends all processes.
process.exit()

/** Runs `waiter deploy`, and returns the service's name with the level that its token has got. */
async function deploy({ keys, ...service }: Service): Promise<[string, number]> {
  const url = `http://${machines.address(founder)}:${ROUTER_PORT}`
  await runCommands({ url, cliPath: program }, [['deploy', 'application', '--name', service.name]], {
    'app.mjs': readFileSync(join(import.meta.dirname, 'app.mjs')),
    'service.json': { ...service, journal },
    'package.json': { private: true },
    'waiter-app.yaml': { cmd: `exec ${quote(process.execPath)} app.mjs`, build: '', ...keys },
  })
  const token = await fleet.ask<{ 'concurrency-level': number }>(founder, `/token?token=${service.name}`)
  writeFileSync(join(directory, `${service.name}.json`), JSON.stringify(token))
  return [service.name, token['concurrency-level']]
}

async function hasSingleSlot(router: string): Promise<boolean> {
  const { services } = await fleet.ask<Metrics>(router, `/metrics?service-id=${singleSlotId}`)
  return Object.values(services).some(service => service.counters['instance-counts']['slots-assigned'] !== 0)
}

async function collectHistory(): Promise<History> {
  const calls = await clients.stop()
  // HAProxy logs a request just after its client has got the response.
  const readAll = () => (balancer.readRouters().size >= calls.length ? true : undefined)
  await eventually(readAll, "HAProxy's log", { timeoutMs: 2_000 }).catch(() => undefined)
  const routers = balancer.readRouters()
  const lines = readFileSync(journal, 'utf8').match(/.+/g) ?? []
  return {
    episodes: operator.episodes,
    calls: calls.map(call => ({ ...call, router: routers.get(call.id) })),
    notes: lines.map(line => JSON.parse(line)),
    levels,
  }
}
