/**
 * Sends requests through a temporary router, so that V8 compiles their path before the real router listens. Both
 * consist of the same classes, so they share the compiled code. They share no store, leader, log, metric or secret.
 */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { createStoreSealer } from '@waiter/auth'
import { silentLogger } from '@waiter/base'
import { fromServiceLeases, type ServiceSummary, toAssignmentChange } from '@waiter/protocol'
import { Assignment } from '@waiter/protocol/messages'
import { createProxyServer, renderHeader } from '@waiter/proxy'
import type { RouterOptions, ServiceTable } from '@waiter/router'
import {
  createServicesConfig,
  createSimpleEntitlements,
  type ServiceDefinition,
  STORE_PREFIXES,
} from '@waiter/services'
import { createMemoryStore } from '@waiter/store/memory'
import { VERSION } from '../version.ts'
import { startRouter } from './start-router.ts'

/** 2,000 requests halve the cost of the first 1,000 real ones. More gain little. */
const ROUNDS = 10
/** No round begins after this time. */
const DURATION_MS_MAX = 2_000
const CONNECTION_MS_MAX = 5_000
/** Each client has a service of its own. */
const CLIENTS = 8
const REQUESTS_PER_CONNECTION = 25
const LOOPBACK = '127.0.0.1'
const USER = 'warm-up'
const TOKEN = { cmd: 'true', cpus: 0.1, mem: 64, owner: USER, 'run-as-user': USER, 'permitted-user': '*' }
const SUMMARY: ServiceSummary = {
  status: 'Running',
  scalingState: 'stable',
  healthy: 1,
  unhealthy: 0,
  requested: 1,
  problem: null,
  startTrouble: null,
  sourceTokens: [],
  successions: [],
  isOnTheFly: false,
  isStale: false,
  outstanding: 0,
  total: 0,
  lastRequestMs: 0,
}
const RESPONSE_END = '\r\n\r\nok'
const RESPONSE = `HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ncontent-length: 2${RESPONSE_END}`

/** The settings that the temporary router takes from the real one. */
export type WarmUpSettings = Pick<RouterOptions, 'cors' | 'ejection' | 'trustedProxies' | 'accessLog'>

/**
 * @param settings their access log must discard its lines, and is closed at the end
 * @param signal ends the warm-up early
 * @returns the number of answered requests
 */
export async function warmUp(
  settings: WarmUpSettings,
  signal: AbortSignal = AbortSignal.timeout(DURATION_MS_MAX),
): Promise<number> {
  const hosts = Array.from({ length: CLIENTS }, () => `${randomUUID()}.invalid`)
  const options = optionsOf(settings, hosts)
  for (const host of hosts)
    await options.store.compareAndSet(STORE_PREFIXES.tokens + host, 0, JSON.stringify({ ...TOKEN, version: host }))
  const router = await startRouter(options)
  const backend = createServer(socket => socket.on('data', () => socket.write(RESPONSE)).on('error', () => undefined))
  try {
    await once(backend.listen(0, LOOPBACK), 'listening')
    const failed = assignOnDemand(router.table, (backend.address() as AddressInfo).port)
    const port = await router.listen({ host: LOOPBACK, port: 0 })
    let answered = 0
    for (let round = 0; round < ROUNDS && !signal.aborted; round++) {
      await Promise.race([failed, Promise.all(hosts.map(host => sendRequests(port, host)))])
      answered += CLIENTS * REQUESTS_PER_CONNECTION
      router.table.collectLoads(false)
    }
    return answered
  } finally {
    backend.close()
    await router.stop(0)
  }
}

/** Sends requests on a new connection, each after the response to the last one. */
function sendRequests(port: number, host: string): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const request = `GET / HTTP/1.1\r\nhost: ${host}\r\n\r\n`
  const socket = connect({ host: LOOPBACK, port, signal: AbortSignal.timeout(CONNECTION_MS_MAX) })
  let left = REQUESTS_PER_CONNECTION
  let received = ''
  socket.on('data', (bytes: Buffer) => {
    received += bytes.toString('latin1')
    if (!received.endsWith(RESPONSE_END)) return
    received = ''
    if (--left > 0) socket.write(request)
    else resolve()
  })
  const fail = (cause: unknown): void => reject(new Error(`A request of the warm-up failed. ${received}`, { cause }))
  socket.on('error', fail).on('end', fail).write(request)
  return promise.finally(() => socket.destroy())
}

function optionsOf(settings: WarmUpSettings, hosts: readonly string[]): RouterOptions {
  const secrets = [randomUUID()] as const
  return {
    ...settings,
    routerId: USER,
    nodeId: USER,
    services: createServicesConfig(),
    entitlements: createSimpleEntitlements(),
    authentication: {
      authenticator: { kind: 'one-user', principal: USER },
      secrets,
      clusterName: USER,
      cookie: { maxAgeSecs: 60, sameSite: 'lax' },
    },
    secretSealer: createStoreSealer(secrets, 'token secrets'),
    passwordFor: () => USER,
    store: createMemoryStore(),
    // Other users of this machine can reach the port, but do not know the random host names.
    createProxyServer: options =>
      createProxyServer({
        ...options,
        onExchange: exchange =>
          hosts.includes(exchange.head.host)
            ? options.onExchange(exchange)
            : exchange.respond({ status: 404, headers: [], body: '' }),
      }),
    renderHeader,
    log: silentLogger,
    settings: {},
    messages: {},
    supportInfo: [],
    warnings: () => [],
    consentMaxAgeSecs: 0,
    connectTimeoutMs: CONNECTION_MS_MAX,
    clientIdleTimeoutMs: CONNECTION_MS_MAX,
    handshakeTimeoutMs: CONNECTION_MS_MAX,
    handshakesMax: 1,
    webSocketAgeMsMax: CONNECTION_MS_MAX,
    version: VERSION,
  }
}

/**
 * Plays the leader. The assignments are decoded like real ones, so that V8 sees objects of the same shapes.
 *
 * @returns a promise that rejects if an assignment fails
 */
function assignOnDemand(table: ServiceTable, port: number): Promise<never> {
  const failed = Promise.withResolvers<never>()
  const assign = (definition: ServiceDefinition): void => {
    const place = { host: LOOPBACK, port, extraPorts: [], logDirectory: null }
    const leases = [{ ...place, instanceId: `${definition.id}.1`, slots: 2, startedAtMs: Date.now(), expired: false }]
    const upserts = [fromServiceLeases({ definition, leases, summary: SUMMARY }, false)]
    const bytes = Assignment.encode({ ...Assignment.decode(Buffer.alloc(0)), upserts }).finish()
    table.applyAssignment(toAssignmentChange(Assignment.decode(bytes), new Map()))
  }
  const ignore = (): void => undefined
  table.connect({
    needService: definition => void Promise.resolve(definition).then(assign).catch(failed.reject),
    followService: ignore,
    noteLoadChange: ignore,
    noteReducedUse: ignore,
  })
  return failed.promise
}
