import { setTimeout as pause } from 'node:timers/promises'
import { eventually, fastKitchenCommand } from '../../packages/testkit/src/index.ts'
import type { Cluster } from './cluster.ts'

const BEFORE_MS = 2_000
const AFTER_MS = 30_000
/** No request that is sent later than this after the fault may fail. */
const RECOVERY_MS = 15_000
/** Each service gets one request in this time. */
const GAP_MS = 100
const CLIENT_TIMEOUT_MS = 30_000
const SERVICES_MAX = 20
const SERVICES: readonly Readonly<Record<string, unknown>>[] = [
  { 'min-instances': 1 },
  { 'min-instances': 1, 'load-balancing': 'youngest' },
  { 'min-instances': 1, 'load-balancing': 'least-loaded' },
  { 'min-instances': 3, 'load-balancing': 'round-robin' },
  { 'min-instances': 3, 'load-balancing': 'random', 'concurrency-level': 1 },
]

/** A fault of one host, and the hosts through which the clients send. */
export interface Fault {
  readonly name: string
  readonly address: string
  readonly others: readonly number[]
  begin(): void
  end(): void
}

interface Result {
  readonly method: string
  /** Since the fault began. */
  readonly sentMs: number
  readonly tookMs: number
  /** 0 if the client gave up. */
  readonly status: number
}

/** Sends GET and POST requests to new services through the other hosts while one host fails. */
export async function measureTraffic(cluster: Cluster, fault: Fault): Promise<ReturnType<typeof summarize>> {
  const [host = 0] = fault.others
  const tokens = await deployAll(cluster, host, fault)
  const faultAtMs = performance.now() + BEFORE_MS
  const timer = setTimeout(() => fault.begin(), BEFORE_MS)
  const results: Promise<Result>[] = []
  for (let turn = 0; performance.now() < faultAtMs + AFTER_MS; turn++) {
    const through = fault.others[turn % fault.others.length] ?? host
    for (const token of tokens) results.push(send(cluster, through, token, turn % 3 === 0 ? 'POST' : 'GET', faultAtMs))
    await pause(GAP_MS)
  }
  const summary = summarize(await Promise.all(results))
  clearTimeout(timer)
  fault.end()
  for (const token of tokens) await cluster.read(host, `/token?token=${token}`, 'DELETE')
  return summary
}

/** Adds services until one has its only instance on the host that will fail. @returns their tokens */
async function deployAll(cluster: Cluster, host: number, fault: Fault): Promise<readonly string[]> {
  const tokens: string[] = []
  let isExposed = false
  while (tokens.length < SERVICES.length || !isExposed) {
    if (tokens.length === SERVICES_MAX) throw new Error(`no service has its only instance on ${fault.address}`)
    const token = `${fault.name}-${tokens.length}`
    const addresses = await deploy(cluster, host, token, SERVICES[tokens.length])
    isExposed ||= addresses.join() === fault.address
    tokens.push(token)
  }
  return tokens
}

/** @returns the addresses of the service's instances */
async function deploy(cluster: Cluster, host: number, token: string, changes = SERVICES[0]): Promise<string[]> {
  const own = { cmd: fastKitchenCommand(), cpus: 0.1, mem: 128, version: token, 'concurrency-level': 50 }
  await cluster.write(host, token, { ...own, ...changes })
  const { status, text } = await cluster.call(host, token, 'GET', CLIENT_TIMEOUT_MS)
  if (status !== 200) throw new Error(`${token} does not start: ${status} ${text}`)
  const id = (await cluster.call(host, token, 'GET', CLIENT_TIMEOUT_MS, '/service-id')).text
  return await eventually(async () => {
    const { instances } = JSON.parse((await cluster.read(host, `/apps/${id}`)).text)
    const healthy: { host: string }[] = instances['active-instances'].filter(
      (it: Record<string, unknown>) => it['healthy?'],
    )
    return healthy.length === changes?.['min-instances'] ? healthy.map(it => it.host) : undefined
  }, `the instances of ${token}`)
}

async function send(cluster: Cluster, host: number, token: string, method: string, faultAtMs: number): Promise<Result> {
  const sentAtMs = performance.now()
  const { status } = await cluster.call(host, token, method, CLIENT_TIMEOUT_MS).catch(() => ({ status: 0 }))
  return { method, sentMs: sentAtMs - faultAtMs, tookMs: performance.now() - sentAtMs, status }
}

function summarize(results: readonly Result[]) {
  const failed = results.filter(({ status }) => status !== 200)
  const late = results.filter(({ sentMs }) => sentMs > RECOVERY_MS)
  const failures: Record<string, number> = {}
  for (const { method, status } of failed) failures[`${method} ${status}`] = (failures[`${method} ${status}`] ?? 0) + 1
  const largest = (values: readonly number[]): number => Math.round(Math.max(0, ...values))
  return {
    requests: results.length,
    failures,
    lastFailedSentMs: largest(failed.map(({ sentMs }) => sentMs)),
    slowestMs: largest(results.map(({ tookMs }) => tookMs)),
    late: {
      requests: late.length,
      failed: late.filter(({ status }) => status !== 200).length,
      slowestMs: largest(late.map(({ tookMs }) => tookMs)),
    },
  }
}
