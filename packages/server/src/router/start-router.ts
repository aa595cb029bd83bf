import { randomInt } from 'node:crypto'
import {
  type ApiParts,
  createAnswers,
  createApi,
  measureForPrometheus,
  OverrideService,
  SuspensionService,
  TokenService,
} from '@waiter/api'
import type { Overview } from '@waiter/api/overview'
import { OWN_COOKIES, withoutOwnCookies } from '@waiter/auth'
import { createPrng } from '@waiter/base'
import type { AnswerQuestion, LeaderLink } from '@waiter/protocol'
import type { Certificates, ListenOptions, ProxyServer, ProxyServerOptions } from '@waiter/proxy'
import {
  createAsyncRequests,
  Drain,
  FORWARDED_FIELDS,
  KnownDescriptions,
  logNameCollisions,
  type Measures,
  Pipeline,
  ReferenceRecorder,
  RouterGossip,
  RouterMetrics,
  type RouterOptions,
  ServiceTable,
  type SlotExchange,
  stopServing,
  systemClocks,
  TokenReplica,
  VersionChooser,
} from '@waiter/router'
import { type OverridesRecord, STORE_PREFIXES, type SuspensionRecord, type WithdrawalRecord } from '@waiter/services'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'

/** A router: takes clients' requests and serves them, with or without a leader. */
export interface Router {
  readonly table: ServiceTable
  /** Its gossip with other routers. Undefined if gossip is off. */
  readonly gossip: RouterGossip | undefined
  /** Answers what other routers ask of this one. */
  readonly answer: AnswerQuestion
  /** Through which it lends and borrows slots. */
  readonly exchange: SlotExchange | undefined
  /** What it measured, for Prometheus. */
  measure(): AsyncIterable<Measures>
  /** @returns the port */
  listen(options: ListenOptions): Promise<number>
  /** New certificates for the listeners with TLS. */
  setCertificates(certificates: Certificates): void
  /** Connects it with the leader. */
  connect(link: LeaderLink): void
  /** Its node is about to stop, or goes on after all. */
  setDraining(isDraining: boolean): void
  /** Leaves its ports to other routers; see `ProxyServer`. */
  stopAccepting(lingerMs: number): Promise<void>
  /** Finishes what runs within `graceMs`. */
  stop(graceMs: number): Promise<void>
}

/** Waiter sets these CORS headers itself. Browsers refuse a response that has them twice. */
const CORS_ANSWERS = ['access-control-allow-origin', 'access-control-allow-credentials']

const { nowMs } = systemClocks

/** Builds a router and connects its parts. It takes requests after `listen`. */
export async function startRouter(options: RouterOptions): Promise<Router> {
  const tokens = createTokenReplica(options)
  const mirror = <Stored>(name: keyof typeof STORE_PREFIXES, onChange: (id: string) => void): StoreMirror<Stored> =>
    new StoreMirror({ ...options, prefix: STORE_PREFIXES[name], parse: text => JSON.parse(text) as Stored, onChange })
  const overrides = mirror<OverridesRecord>('overrides', () => pipeline.forgetDescriptors())
  const suspensions = mirror<SuspensionRecord>('suspensions', serviceId => {
    table.onSuspension(serviceId)
    overview?.suspensionChanged(serviceId)
  })
  const withdrawals = mirror<WithdrawalRecord>('withdrawals', token => {
    pipeline.forgetDescriptors()
    overview?.tokenChanged(token)
  })
  const references = new ReferenceRecorder()
  const mirrors = [tokens, overrides, suspensions, withdrawals]
  let proxy: ProxyServer | undefined
  let link: LeaderLink | undefined
  let overview: Overview | undefined
  const drain = new Drain(options, isDraining => {
    link?.setDraining(isDraining)
    // A TCP load balancer moves only new connections to other routers.
    proxy?.setKeepAlive(!isDraining)
  })
  const table: ServiceTable = new ServiceTable({
    findSuspension: serviceId => suspensions.find(serviceId),
    ejection: options.ejection,
    random: createPrng(randomInt(2 ** 32)),
    onInstanceRetired: (host, port) => proxy?.closeUpstream(host, port),
    onInstanceUnreachable: (host, port) => proxy?.breakUpstream(host, port),
    references,
    successions: () => versions.successions.all(),
  })
  const exchange = options.createSlotExchange?.(serviceId => table.get(serviceId))
  const gossip = options.gossip && new RouterGossip({ ...options, settings: options.gossip, table, nowMs })
  const versions: VersionChooser = new VersionChooser({
    table,
    findWithdrawals: token => withdrawals.find(token),
    entitlements: options.entitlements,
    references,
    leader: () => link,
    clocks: systemClocks,
  })
  const asyncRequests = createAsyncRequests(options)
  const descriptions = new KnownDescriptions({ ...options, table, history: references.history, leader: () => link })
  const measures = {
    options,
    table,
    tokens,
    gossip,
    metrics: new RouterMetrics(performance.now()),
    errorCounts: (): ReadonlyMap<string, number> => pipeline.answers.errorCounts,
    stats: () => proxy?.stats(),
    leader: () => link,
  }
  const parts: ApiParts = {
    ...measures,
    descriptions,
    drain,
    withdrawals,
    tokenService: new TokenService({ ...options, replica: tokens }),
    overrides: new OverrideService({ ...options, mirror: overrides }),
    suspensions: new SuspensionService({ ...options, mirror: suspensions }),
    pipeline: () => pipeline,
    overview: async () => {
      const { Overview } = await import('@waiter/api/overview')
      overview ??= new Overview(parts)
      return overview
    },
  }
  const api = createApi(parts)
  const pipeline = new Pipeline(options, { table, tokens, overrides, descriptions, versions, asyncRequests, api })

  // These parts were built before the parts that they notify.
  table.share(exchange)
  table.gossipThrough(gossip)
  table.onServiceChange = serviceId => versions.serviceChanged(serviceId)
  versions.onChange = (from, to, user) => pipeline.moveWaiting(from, to, user)
  references.onNews = () => link?.noteLoadChange()

  const server = options.createProxyServer(proxyOptionsOf(options, pipeline))
  proxy = server
  pipeline.authentication.identityProvider?.start()
  const following = mirrors.map(mirror => mirror.run())
  await Promise.all(mirrors.map(mirror => mirror.ready))
  return {
    table,
    exchange,
    gossip,
    measure: () => measureForPrometheus(measures, performance.now()),
    answer: createAnswers({
      nodeId: options.nodeId,
      table,
      drain,
      gossip,
      asyncRequests,
      findDescription: id => descriptions.find(id),
      findReferences: id => references.history.find(id),
      refresh: id => refresh(options.store, { overrides, suspensions }, id),
    }),
    listen: async listenOptions => (await server.listen(listenOptions)).port,
    setCertificates: certificates => server.setCertificates(certificates),
    connect: leaderLink => {
      link = leaderLink
      table.connect(leaderLink)
    },
    setDraining: isDraining => drain.set(isDraining),
    stopAccepting: lingerMs => server.stopAccepting(lingerMs),
    stop: async graceMs => {
      for (const part of [drain, gossip, overview, asyncRequests, pipeline.authentication.identityProvider])
        part?.stop()
      api.close()
      await stopServing({ server, table, leader: link?.leader }, graceMs)
      for (const part of [exchange, link]) part?.close()
      for (const mirror of mirrors) mirror.stop()
      await Promise.all(following)
      versions.forgetAll()
      table.dispose()
      await options.store.close()
      await options.accessLog?.close()
      await options.tracer?.close()
    },
  }
}

function createTokenReplica({ store, log }: RouterOptions): TokenReplica {
  const tokens = new TokenReplica(store, log)
  void tokens.ready.then(() => logNameCollisions(tokens, log))
  return tokens
}

function proxyOptionsOf(options: RouterOptions, pipeline: Pipeline): ProxyServerOptions {
  return {
    limits: {
      clientIdleTimeoutMs: options.clientIdleTimeoutMs,
      handshakeTimeoutMs: options.handshakeTimeoutMs,
      handshakesMax: options.handshakesMax,
      webSocketAgeMsMax: options.webSocketAgeMsMax,
    },
    headerPolicy: {
      // `x-cid` goes on as `contextOf` understood it: one field, checked. A tracer replaces `traceparent`.
      dropRequest: {
        names: ['x-cid', ...pipeline.authentication.privateHeaders, ...(options.tracer ? ['traceparent'] : [])],
        prefixes: ['x-waiter-'],
      },
      withholdRequest: ['authorization', ...FORWARDED_FIELDS],
      rewriteRequest: { cookie: withoutOwnCookies },
      dropResponse: { names: ['x-cid', ...CORS_ANSWERS], prefixes: [] },
      dropResponseCookiePrefixes: OWN_COOKIES,
    },
    upstreamTls: options.upstreamTls ?? {},
    onExchange: exchange => pipeline.handle(exchange),
    renderError: (status, message, head) => pipeline.answers.renderRefusal(status, message, head),
    onRefusal: refusal => options.accessLog?.refused(refusal),
    log: options.log,
  }
}

/** Reads a service's changed overrides and suspension now, instead of waiting for the watch. */
async function refresh(
  store: KeyValueStore,
  mirrors: { readonly [Name in 'overrides' | 'suspensions']: Pick<StoreMirror<unknown>, 'learn'> },
  serviceId: string,
): Promise<void> {
  for (const name of ['overrides', 'suspensions'] as const) {
    const entry = await store.get(STORE_PREFIXES[name] + serviceId)
    if (entry !== undefined) mirrors[name].learn(serviceId, entry.value, entry.version)
  }
}
