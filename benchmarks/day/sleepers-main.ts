/** `npm run bench -- sleepers`: a Waiter with many sleeping tokens beside one with ten, in the same run. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs, promisify } from 'node:util'
import { type StartedWaiter, startWaiter } from '@waiter/testkit'
import { SmallServices } from '../growth/small-services.ts'
import { restoreEntries } from '../growth/stored-tokens.ts'
import { medianOf } from '../load/percentile.ts'
import { measureFailovers, wake } from './failover.ts'
import { listEntries, nameOf } from './population.ts'
import { readCpuMs, readOwnMib } from './read-process.ts'

const COMMAND = fileURLToPath(new URL('../../packages/cli/bin/waiter.mjs', import.meta.url))
const FEW = 10
const STATUS_ROUNDS = 7

const { values } = parseArgs({
  options: {
    tokens: { type: 'string', default: '100000' },
    updated: { type: 'string', default: '0.5' },
    seconds: { type: 'string', default: '70' },
    programs: { type: 'string' },
  },
})
const programs = values.programs === undefined ? {} : { programs: values.programs }

await using stack = new AsyncDisposableStack()
const services = stack.adopt(new SmallServices(), made => made.remove())
const sides = [await prepare(FEW), await prepare(Number(values.tokens))] as const
const restMs = Number(values.seconds) * 1_000
await sleep(restMs)
const resting = await Promise.all(sides.map(({ waiter }) => watchRest(waiter)))
const statusMs: number[][] = [[], []]
for (let round = 0; round < STATUS_ROUNDS; round++)
  for (const [side, { waiter }] of sides.entries())
    statusMs[side]!.push(await time(() => runStatus(waiter, nameOf(round))))
const rows = []
for (const [side, { waiter, ...figures }] of sides.entries())
  rows.push({
    ...figures,
    ...resting[side]!,
    statusOfOneMs: medianOf(statusMs[side]!),
    overviewMs: await time(() => waiter.api('/overview?limit=1000')),
    overviewAgainMs: await time(() => waiter.api('/overview?limit=1000')),
    metricsMs: await time(() => waiter.request({ path: '/metrics?format=prometheus' })),
    listingMs: await time(() => waiter.request({ path: '/tokens' })),
    routerAfterMib: Math.round(readOwnMib(waiter.processes('router')[0]!.pid)),
  })
for (const { waiter } of sides) await waiter.stop()
const few = { ...rows[0]!, ...(await failOver(FEW)) }
const many = { ...rows[1]!, ...(await failOver(Number(values.tokens))) }
console.table(Object.fromEntries(Object.entries(few).map(([key, it]) => [key, [it, many[key as keyof typeof many]]])))
const goals = {
  router: many.routerMib - few.routerMib <= 100,
  control: many.controlMib - few.controlMib <= 250,
  idleCpu: many.idleCpuPercent <= few.idleCpuPercent * 1.2,
  restart: many.restartMs <= 10_000,
  restartRatio: many.restartMs <= few.restartMs * 2,
  failoverRatio: many.failoverCpuMs <= few.failoverCpuMs * 2,
  status: many.statusOfOneMs <= Math.max(...statusMs[0]!),
}
console.log(JSON.stringify({ few, many, goals }))
process.exitCode = Object.values(goals).every(Boolean) ? 0 : 1

/** Stores the tokens, restarts Waiter, and waits for the answer of a service. */
async function prepare(count: number, args: readonly string[] = []) {
  const dataDirectory = stack.adopt(mkdtempSync(join(tmpdir(), 'waiter-sleepers-')), path =>
    rmSync(path, { recursive: true, force: true }),
  )
  const cmd = String(services.describe('any')['cmd'])
  const entries = listEntries({ count, updatedShare: Number(values.updated), cmd, user: userInfo().username })
  const storedMb = Math.round(entries.reduce((sum, { value }) => sum + value.length, 0) / 1e6)
  const first = stack.use(await startWaiter({ dataDirectory, args, ...programs }))
  const restoreMs = await restoreEntries(first, entries)
  await first.stop()
  const beganMs = performance.now()
  const waiter = stack.use(await startWaiter({ dataDirectory, args, ...programs }))
  await wake(waiter, nameOf(count - 1))
  return { waiter, tokens: count, storedMb, restoreMs, restartMs: Math.round(performance.now() - beganMs) }
}

async function failOver(count: number) {
  await using waiter = (await prepare(count, ['--nodes', '3'])).waiter
  return await measureFailovers(waiter)
}

async function watchRest(waiter: StartedWaiter) {
  const [router, control] = [waiter.processes('router')[0]!.pid, waiter.processes('control')[0]!.pid]
  const readAll = (): number => readCpuMs(router) + readCpuMs(control)
  const beforeMs = readAll()
  await sleep(restMs / 2)
  return {
    idleCpuPercent: Number((((readAll() - beforeMs) * 100) / (restMs / 2)).toFixed(2)),
    routerMib: Math.round(readOwnMib(router)),
    controlMib: Math.round(readOwnMib(control)),
  }
}

function runStatus({ url }: StartedWaiter, token: string): Promise<unknown> {
  return promisify(execFile)(process.execPath, [COMMAND, '--url', url, 'status', token])
}

async function time(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work()
  return Math.round(performance.now() - beganMs)
}
