/** `npm run bench -- links`: the CPU time of a call through a link, and what 1,000 idle links cost. */
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { backendCommand, listProcesses, type StartedWaiter, startWaiter } from '@waiter/testkit'
import { describeService, postToken } from '../../test/support/services.ts'
import { readCpuMs, readOwnMib } from '../day/read-process.ts'
import { medianOf } from '../load/percentile.ts'
import { shippedSettings } from '../load/shipped-settings.ts'

const RATIO_MAX = 1.15
const ROUNDS = 7
const CALLS = { fetch: 2_000, kept: 2_000, new: 300 }
const WARM_UP_ROUNDS = 2
const IDLE = { tokens: 250, linksEach: 4, settleMs: 20_000, watchMs: 30_000 }
const CALLER = backendCommand(fileURLToPath(new URL('caller.ts', import.meta.url)))

const start = () => startWaiter({ args: ['--nodes', '1', '--workers', '1'] })
const describe = (changes: object) => describeService(CALLER, shippedSettings(changes))
const sum = (pids: readonly number[], read: (pid: number) => number) => pids.reduce((all, pid) => all + read(pid), 0)
const round = (value: number): number => Number(value.toPrecision(3))
const listOwn = (waiter: StartedWaiter) =>
  [...waiter.processes('control'), ...waiter.processes('router')].map(({ pid }) => pid)

async function watchIdle(pids: readonly number[]) {
  await sleep(IDLE.settleMs)
  const beforeMs = sum(pids, readCpuMs)
  await sleep(IDLE.watchMs)
  const cpuMsPerSecond = (sum(pids, readCpuMs) - beforeMs) / (IDLE.watchMs / 1000)
  return { cpuMsPerSecond: round(cpuMsPerSecond), mib: round(sum(pids, readOwnMib)) }
}

/** Both ways use the same caller, callee and router, and take turns. */
async function measureCalls() {
  await using waiter = await start()
  const fixed = { 'min-instances': 1, 'max-instances': 1 }
  await postToken(waiter, 'callee', describe(fixed))
  await postToken(waiter, 'caller', describe({ ...fixed, env: { DIRECT: waiter.url }, links: { LINK: 'callee' } }))
  const call = async (path: string): Promise<void> => {
    const { text } = await waiter.request({ path, headers: { 'x-waiter-token': 'caller' } })
    if (text !== 'ok') throw new Error(`${path} answered: ${text}`)
  }
  await call('/LINK/kept/1')
  const own = listOwn(waiter)
  const relays = listProcesses()
    .filter(({ parentPid, words }) => own.includes(parentPid) && words.join().includes('host-relay'))
    .map(({ pid }) => pid)
  const groups = [relays, own, waiter.instanceProcesses().map(({ pid }) => pid)]
  const measure = async (variable: string, client: string, count: number) => {
    const beforeMs = groups.map(pids => sum(pids, readCpuMs))
    await call(`/${variable}/${client}/${count}`)
    const [relay = 0, rest = 0, services = 0] = groups.map(
      (pids, at) => ((sum(pids, readCpuMs) - beforeMs[at]!) * 1000) / count,
    )
    return { relay, waiter: relay + rest, all: relay + rest + services }
  }
  const calls = []
  for (const [client, count] of Object.entries(CALLS)) {
    const rounds: (readonly Awaited<ReturnType<typeof measure>>[])[] = []
    for (let at = 0; at < WARM_UP_ROUNDS + ROUNDS; at++)
      rounds.push([await measure('DIRECT', client, count), await measure('LINK', client, count)])
    const median = (way: 0 | 1, part: 'all' | 'relay' | 'waiter') =>
      medianOf(rounds.slice(WARM_UP_ROUNDS).map(pair => pair[way]![part]))
    calls.push({
      client,
      directUs: round(median(0, 'all')),
      linkUs: round(median(1, 'all')),
      relayUs: round(median(1, 'relay')),
      ratio: round(median(1, 'all') / median(0, 'all')),
      ratioOfWaiter: round(median(1, 'waiter') / median(0, 'waiter')),
    })
  }
  return { calls, idleRelay: await watchIdle(relays) }
}

async function measureIdle(linksEach: number) {
  await using waiter = await start()
  for (let at = 0; at < IDLE.tokens; at++) {
    const links = Array.from({ length: linksEach }, (_, step) => [`L${step}`, `t${(at + step + 1) % IDLE.tokens}`])
    await postToken(waiter, `t${at}`, describe(linksEach > 0 ? { links: Object.fromEntries(links) } : {}))
  }
  return await watchIdle(listOwn(waiter))
}

const { calls, idleRelay } = await measureCalls()
const [idleWithout, idleWithLinks] = await Promise.all([measureIdle(0), measureIdle(IDLE.linksEach)])
const isMet = calls.every(({ ratio }) => ratio <= RATIO_MAX)
console.log(JSON.stringify({ calls, idleRelay, idleWithout, idleWithLinks, isMet }))
process.exitCode = isMet ? 0 : 1
