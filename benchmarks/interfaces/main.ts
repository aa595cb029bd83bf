/** `npm run bench -- interfaces`: times every command, route and page at three sizes. The method is in README.md. */
import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import { parseArgs } from 'node:util'
import { createProcessIo } from '../../packages/cli/src/io.ts'
import { createProgram } from '../../packages/cli/src/program.ts'
import { readCpuMs } from '../day/read-process.ts'
import { type Installation, install } from './installation.ts'
import { PAGES, PATHS, READS, UNTIMED, WRITES } from './probes.ts'

const SCALES = [1, 10, 100] as const
const TOKENS_MAX = 1_000
const SHOWN = 10
/** A read is repeated until it has run this often, or for this long. */
const REPEATS = { timesMax: 3, msMax: 500 }
/** Less CPU time than this is noise, such as that of health checks. */
const CPU_MS_MIN = 10
const CALL = /^(GET|POST|PUT|DELETE) (\S+) ?(.*)$/
/** These come first, because a router keeps the rows that it has computed. */
const FIRST = ['GET /overview?owner=*&limit=1000', 'page list']

interface Sample {
  /** The time of the first run. */
  readonly ms: number
  /** The least CPU time of the client, the router and the control process in one run. */
  readonly cpuMs: number
  readonly chars: number
}

const { values: flags } = parseArgs({
  options: {
    tokens: { type: 'string', default: '100' },
    only: { type: 'string', default: '' },
    all: { type: 'boolean' },
  },
})
const tokens = Number(flags.tokens)
if (!Number.isInteger(tokens) || tokens < 1 || tokens > TOKENS_MAX) throw new Error(`--tokens takes 1 to ${TOKENS_MAX}`)

const commands = listCommands(createProgram(createProcessIo(''), () => undefined))
let routes: readonly string[] = []
const timed = new Set<string>()
const samples = new Map<string, Sample[]>()
const failures: string[] = []
/** The calls that the current probe has made. So a route also counts as timed if a command uses it. */
const calls = new Set<string>()
subscribe('http.client.request.start', message => {
  const { method, path } = (message as { request: ClientRequest }).request
  calls.add(`${method.replace('HEAD', 'GET')} ${path.split('?')[0]}`)
})

for (const scale of SCALES) {
  console.error(`measuring with ${scale * tokens} tokens …`)
  await using installation = await install(scale, scale * tokens)
  await measureAll(installation)
}
report()

function listCommands(command: Pick<ReturnType<typeof createProgram>, 'commands'>, name = 'waiter'): string[] {
  return command.commands.length === 0
    ? [name]
    : command.commands.flatMap(one => listCommands(one, `${name} ${one.name()}`))
}

function findReason(name: string): string | undefined {
  return Object.keys(UNTIMED).find(reason => UNTIMED[reason]!.test(name))
}

/** Finds the route of a call. One without parameters takes precedence. */
function findRoute(call: string): string | undefined {
  const patternOf = (route: string) => `^${route.replace('{path}', '.*').replaceAll(/\{.*?\}/g, '[^/]+')}$`
  return routes.includes(call) ? call : routes.find(route => new RegExp(patternOf(route)).test(call))
}

async function measureAll(installation: Installation): Promise<void> {
  const { waiter } = installation
  const paths: Record<string, object> = (await waiter.api('/openapi.json')).paths
  routes = Object.entries(paths).flatMap(([path, all]) => Object.keys(all).map(one => `${one.toUpperCase()} ${path}`))
  const ordered = WRITES.map(line => findRoute(line.split('?')[0]!))
  const gets = routes
    .filter(route => route.startsWith('GET ') && !ordered.includes(route) && findReason(route) === undefined)
    // Only a command knows the id of a release.
    .filter(route => !route.includes('/releases/'))
    .map(route => `GET ${PATHS[route.slice(4)] ?? `${route.slice(4).replace(/\{.*?\}/, '{service}')}?token=busy`}`)
  const reads = new Set([...FIRST, ...Object.keys(PAGES).map(page => `page ${page}`), ...gets, ...READS])
  const pids = [...waiter.processes('router'), ...waiter.processes('control')].map(({ pid }) => pid)
  const readAllCpuMs = () => pids.reduce((sum, pid) => sum + readCpuMs(pid), 0) + readOwnCpuMs()
  for (const line of [...reads, ...WRITES].filter(one => new RegExp(flags.only).test(one))) {
    const runs: Sample[] = []
    const isDue = () => reads.has(line) && runs.length < REPEATS.timesMax && runs[0]!.ms < REPEATS.msMax
    calls.clear()
    try {
      do {
        const [cpuMs, ms] = [readAllCpuMs(), performance.now()]
        const chars = await run(installation, line)
        runs.push({ ms: performance.now() - ms, cpuMs: readAllCpuMs() - cpuMs, chars })
      } while (isDue())
      const cpuMs = FIRST.includes(line) ? runs[0]!.cpuMs : Math.min(...runs.map(one => one.cpuMs))
      samples.set(line, [...(samples.get(line) ?? []), { ...runs[0]!, cpuMs }])
    } catch (error) {
      failures.push(`${line}: ${(error as Error).message.slice(0, 300)}`)
    }
    for (const call of calls) timed.add(findRoute(call) ?? call)
    timed.add(commands.find(name => `waiter ${line} `.startsWith(`${name} `)) ?? line)
  }
}

function readOwnCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

/** Opens a page, makes a call or runs a command. Returns the length of the output. */
async function run(installation: Installation, line: string): Promise<number> {
  const { waiter, command, description, values } = installation
  const known: Record<string, string> = { ...values, description: JSON.stringify(description) }
  const filled = line.replaceAll(/\{(\w+)\}/g, (_, name) => known[name]!)
  if (line.startsWith('page ')) {
    const lengths = await Promise.all(PAGES[line.slice(5)]!.map(path => run(installation, `GET ${path}`)))
    return lengths.reduce((sum, length) => sum + length)
  }
  const [, method, path = '', body] = CALL.exec(filled) ?? []
  if (method === undefined) {
    const url = line.includes('{url}') ? '' : waiter.url
    const { code, stdout, stderr } = await command.runHere(filled.split(' '), { url, stdin: 'secret' })
    if (code !== 0) throw new Error(stderr + stdout)
    return stdout.length
  }
  const selects = /^\/(service-id|app-name|waiter-ping)/.test(path)
  const headers = { 'content-type': 'application/json', ...(selects && { 'x-waiter-token': 'busy' }) }
  const { status, text } = await waiter.request({ method, path, headers, ...(body && { body }) })
  if (status >= 400) throw new Error(`${status} ${text}`)
  return text.length
}

function report(): void {
  const rows = [...samples].flatMap(([line, [small, medium, large]]) => {
    if (small === undefined || medium === undefined || large === undefined) return []
    const growth = Math.max(large.cpuMs, CPU_MS_MIN) / Math.max(medium.cpuMs, CPU_MS_MIN)
    const output = Math.max(1, large.chars / Math.max(1, medium.chars))
    const [ms, cpuMs] = [
      [small, medium, large].map(one => Math.round(one.ms)),
      [small, medium, large].map(one => Math.round(one.cpuMs)),
    ]
    const shown = { ms: ms.join(' / '), 'CPU ms': cpuMs.join(' / '), growth: round(growth), output: round(output) }
    return { name: line.slice(0, 60), shown, time: large.ms, excess: growth / output }
  })
  for (const by of ['time', 'excess'] as const) {
    console.log(by === 'time' ? 'The slowest:' : 'Those whose CPU time grows most, compared with their output:')
    const worst = rows.toSorted((a, b) => b[by] - a[by]).slice(0, flags.all && by === 'time' ? undefined : SHOWN)
    console.table(Object.fromEntries(worst.map(({ name, shown }) => [name, shown])))
  }
  const untimed = flags.only === '' ? [...commands, ...routes].filter(name => !timed.has(name)) : []
  for (const [reason, names] of Map.groupBy(untimed, findReason))
    if (reason === undefined) failures.push(`These are neither timed nor excused: ${names.join(', ')}`)
    else console.log(`Not timed. ${reason} ${names.join(', ')}`)
  console.log(`${rows.length} measurements. Waiter has ${commands.length} commands and ${routes.length} routes.`)
  for (const failure of new Set(failures)) console.error(`FAILED ${failure}`)
  process.exitCode = failures.length === 0 ? 0 : 1
}

function round(value: number): number {
  return Number(value.toFixed(1))
}
