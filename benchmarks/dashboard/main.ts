/** `npm run bench -- dashboard`: what viewers cost, and how soon the page is usable. The method is in README.md. */
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { type StartedWaiter, startWaiter } from '@waiter/testkit'
import { SmallServices } from '../growth/small-services.ts'
import { restoreTokens } from '../growth/stored-tokens.ts'
import { percentileOf } from '../load/percentile.ts'
import { cpuUsOf } from '../proxy/cpu.ts'
import { openViewers, sendTraffic } from './clients.ts'
import { timePageLoads } from './page-loads.ts'

const RISE_PERCENT_MAX = { control: 5, router: 10 }
const USABLE_MS_MAX = 1_000
/** The compiler has finished with new code by then. */
const SETTLING_MS = 15_000
/** A router follows the leader's rows for 30 s after its last viewer. Settling takes the other half. */
const LINGER_MS = 17_000
const PAGE_LOADS = 5
const SAMPLE_MS = 10_000
/** Above the ports of tests, and below those that Linux hands out. */
const PORTS = [31_000, 32_700]

const { values } = parseArgs({
  options: {
    services: { type: 'string', default: '10000' },
    active: { type: 'string', default: '500' },
    rate: { type: 'string', default: '1000' },
    viewers: { type: 'string', default: '100' },
    samples: { type: 'string', default: '4' },
  },
})
const names = Array.from({ length: count('services', 100_000) }, (_, at) => `service-${at}`)
const active = names.slice(0, count('active', 1_500))
const [rate, viewerCount, samples] = [count('rate', 10_000), count('viewers', 400), count('samples', 60)]

const services = new SmallServices()
try {
  await using waiter = await startWaiter({ config: { 'scheduler-config': { process: { 'port-range': PORTS } } } })
  await fill(waiter)
  const result = await measure(waiter)
  console.log(JSON.stringify(result))
  process.exitCode = result.passed ? 0 : 1
} finally {
  services.remove()
}

function count(name: keyof typeof values, max: number): number {
  const value = Number(values[name])
  if (!Number.isInteger(value) || value < 1 || value > max) throw new Error(`--${name} must be from 1 to ${max}`)
  return value
}

async function fill(waiter: StartedWaiter): Promise<void> {
  console.error(`storing ${names.length} tokens, and starting ${active.length} of them …`)
  const owner = (await waiter.request({ path: '/waiter-auth' })).text
  const record = {
    cluster: 'waiter',
    root: 'waiter',
    owner,
    deleted: false,
    'last-update-time': Date.now(),
    'last-update-user': owner,
    'max-instances': 1,
  }
  await restoreTokens(waiter, names, name => JSON.stringify({ ...services.describe(name), ...record }))
  for (const name of active) {
    const { status, text } = await waiter.request({ headers: { 'x-waiter-token': name } })
    if (status !== 200) throw new Error(`cannot start ${name}: ${status} ${text}`)
  }
}

async function measure(waiter: StartedWaiter) {
  const before = await measureCpu(waiter, 'without viewers')
  const [firstUsableMs = Number.NaN] = await timePageLoads(waiter.url, 1)
  using viewers = await openViewers(waiter.url, active, viewerCount)
  const during = await measureCpu(waiter, `with ${viewerCount} viewers`)
  const usableMs = await timePageLoads(waiter.url, PAGE_LOADS)
  viewers[Symbol.dispose]()
  await pause(LINGER_MS)
  const after = await measureCpu(waiter, 'without viewers again')
  const requests = [before.requests, during.requests, after.requests]
  const compare = (role: 'control' | 'router') => {
    const without = (before[role] + after[role]) / 2
    const rise = during[role] - without
    return {
      without: round(without),
      with: round(during[role]),
      rise: round(rise),
      relativeRise: round((100 * rise) / without),
    }
  }
  const percent = { control: compare('control'), router: compare('router') }
  const goals = {
    control: percent.control.relativeRise < RISE_PERCENT_MAX.control,
    router: percent.router.relativeRise < RISE_PERCENT_MAX.router,
    page: percentileOf(usableMs, 50) < USABLE_MS_MAX,
    firstPage: firstUsableMs < USABLE_MS_MAX,
    noFailures: [...requests, viewers.counts].every(({ failed }) => failed === 0),
    sameLoad: requests.every(({ answered, skipped }) => skipped < answered / 50),
  }
  const passed = Object.values(goals).every(Boolean)
  return { ...values, percent, firstUsableMs, usableMs, requests, streams: viewers.counts, goals, passed }
}

/** In percent of one core. */
async function measureCpu(waiter: StartedWaiter, what: string) {
  console.error(`measuring ${what} …`)
  using traffic = sendTraffic(waiter.port, active, rate)
  await pause(SETTLING_MS)
  const measureRole = async (role: 'control' | 'router'): Promise<number> => {
    const pids = waiter.processes(role).map(({ pid }) => pid)
    const shares: number[] = []
    while (shares.length < samples) {
      const [startUs, startMs] = [cpuUsOf(pids), performance.now()]
      await pause(SAMPLE_MS)
      shares.push((cpuUsOf(pids) - startUs) / 10 / (performance.now() - startMs))
    }
    console.error(`  ${role}: ${shares.map(round).join(', ')} % of a core`)
    return shares.reduce((sum, share) => sum + share) / samples
  }
  const [control, router] = await Promise.all([measureRole('control'), measureRole('router')])
  return { control, router, requests: traffic.counts }
}

function round(value: number): number {
  return Number(value.toFixed(1))
}
