import { randomInt } from 'node:crypto'
import {
  type ApiOptions,
  type ApiParts,
  createAnswers,
  createApi,
  measureForPrometheus,
  OverrideService,
  SuspensionService,
  TokenService,
} from '@waiter/api'
import type { Overview } from '@waiter/api/overview'
import { createPrng } from '@waiter/base'
import { repeatOnBeat, systemClock } from '@waiter/base/node'
import type { AnswerQuestion, LeaderLink } from '@waiter/protocol'
import type { Certificates, ListenOptions, ProxyServer } from '@waiter/proxy'
import {
  createAsyncRequests,
  Drain,
  KnownDescriptions,
  logNameCollisions,
  type Measures,
  OldAssets,
  ReferenceRecorder,
  RouterGossip,
  RouterMetrics,
  type RouterOptions,
  ServiceTable,
  type SlotExchange,
  stopServing,
  TokenReplica,
  UseRecorder,
  VersionChooser,
} from '@waiter/router'
import { ScheduledCalls } from '@waiter/router/schedules'
import {
  type OverridesRecord,
  RolloutReader,
  type RolloutRecord,
  STORE_PREFIXES,
  type SuspensionRecord,
  type WithdrawalRecord,
} from '@waiter/services'
import { type KeyValueStore, type LazyRecord, RecordPool, readLazy, StoreMirror } from '@waiter/store/port'
import { createPipeline, createRequestParts } from './create-request-path.ts'
import { proxyOptionsOf } from './proxy-options.ts'
import { readReleases } from './read-release.ts'

/** A router serves clients' requests, with or without a leader. */
export interface Router {
  readonly table: ServiceTable
  /** Undefined if gossip is off. */
  readonly gossip: RouterGossip | undefined
  /** Answers questions from other routers. */
  readonly answer: AnswerQuestion
  /** Lends slots to other routers and borrows theirs. */
  readonly exchange: SlotExchange | undefined
  /** Returns the router's metrics for Prometheus. */
  measure(): AsyncIterable<Measures>
  /** Starts listening, and returns the port. */
  listen(options: ListenOptions): Promise<number>
  /** Replaces the certificates of the TLS listeners. */
  setCertificates(certificates: Certificates): void
  /** Connects the router to the leader. */
  connect(link: LeaderLink): void
  /** Starts draining before the node stops, or cancels the drain. */
  setDraining(isDraining: boolean): void
  /** Stops accepting connections, so that other routers on the same ports get them. See `ProxyServer`. */
  stopAccepting(lingerMs: number): Promise<void>
  /** Gives running requests `graceMs` to finish, then closes all parts. */
  stop(graceMs: number): Promise<void>
}

const { nowMs } = systemClock
const PARSED_ROLLOUT_CHARS_MAX = 1_000_000

/** Builds a router and connects its parts. It takes requests after `listen`. */
export async function startRouter(options: RouterOptions & ApiOptions): Promise<Router> {
  const { routerId, store, services, entitlements, endProcess, onDrain, acme, log } = options
  const tokens = createTokenReplica(options)
  const mirror = <Stored>(name: keyof typeof STORE_PREFIXES, onChange: (id: string) => void): StoreMirror<Stored> =>
    new StoreMirror({ store, log, prefix: STORE_PREFIXES[name], parse: text => JSON.parse(text) as Stored, onChange })
  const overrides = mirror<OverridesRecord>('overrides', () => requestParts.descriptors.forget())
  const suspensions = mirror<SuspensionRecord>('suspensions', serviceId => {
    table.onSuspension(serviceId)
    overview?.suspensionChanged(serviceId)
  })
  const onRolloutChange = (token: string): void => {
    requestParts.descriptors.forget(token)
    pipeline.waiting.tokenChanged(token)
    overview?.tokenChanged(token)
  }
  const storedRollouts = mirrorRollouts(options, onRolloutChange)
  const withdrawals = mirror<WithdrawalRecord>('withdrawals', onRolloutChange)
  const rollouts = new RolloutReader({
    findToken: name => tokens.find(name)?.record,
    findStored: name => readLazy(storedRollouts.find(name)),
    findWithdrawals: name => withdrawals.find(name),
    config: services,
    wallMs: systemClock.wallMs,
  })
  const references = new ReferenceRecorder()
  const mirrors = [tokens, overrides, suspensions, storedRollouts, withdrawals, ...(acme ? [acme] : [])]
  let proxy: ProxyServer | undefined
  let link: LeaderLink | undefined
  let overview: Overview | undefined
  const drain = new Drain({ endProcess, onDrain, log }, isDraining => {
    link?.setDraining(isDraining)
    // Disable keep-alive while draining, because a TCP load balancer sends only new connections to other routers.
    proxy?.setKeepAlive(!isDraining)
  })
  const table: ServiceTable = new ServiceTable({
    findSuspension: serviceId => suspensions.find(serviceId),
    ejection: options.ejection,
    random: createPrng(randomInt(2 ** 32)),
    onInstanceRetired: (host, port) => proxy?.closeUpstream(host, port),
    onInstanceUnreachable: (host, port) => proxy?.breakUpstream(host, port),
    references,
  })
  const exchange = options.createSlotExchange?.(serviceId => table.getActive(serviceId))
  const gossip =
    options.gossip && new RouterGossip({ log, settings: options.gossip, table, nowMs, repeat: repeatOnBeat })
  const versions: VersionChooser = new VersionChooser({
    table,
    findRollout: token => rollouts.find(token),
    entitlements,
    references,
    leader: () => link,
    clocks: systemClock,
  })
  const versionUse = new UseRecorder({ store, log, findToken: name => tokens.find(name)?.record, clock: systemClock })
  const asyncRequests = createAsyncRequests({ routerId, authentication: options.authentication, log })
  const descriptions = new KnownDescriptions({ store, log, table, history: references.history, leader: () => link })
  const requestParts = createRequestParts(options, { table, tokens, overrides, descriptions, versions })
  const { authentication, ownAnswers } = requestParts
  const measures = {
    options,
    table,
    tokens,
    gossip,
    metrics: new RouterMetrics(performance.now()),
    errorCounts: () => ownAnswers.errorCounts,
    stats: () => proxy?.stats(),
    leader: () => link,
  }
  const parts: ApiParts = {
    ...measures,
    ...requestParts,
    asyncRequests,
    descriptions,
    drain,
    rollouts,
    withdrawals,
    versionUse,
    tokenService: new TokenService({ store, services, entitlements, replica: tokens }),
    overrides: new OverrideService({ store, services, mirror: overrides }),
    suspensions: new SuspensionService({ store, mirror: suspensions }),
    overview: async () => {
      const { Overview } = await import('@waiter/api/overview')
      overview ??= new Overview(parts)
      return overview
    },
  }
  const api = createApi(parts)
  const oldAssets = new OldAssets({
    table,
    findToken: name => tokens.find(name)?.record,
    findRollout: token => rollouts.find(token),
    readRelease: readReleases(options.releases),
    backendFields: requestParts.backendFields,
    config: services,
    entitlements,
    clocks: systemClock,
    log,
  })
  const pipeline = createPipeline(options, requestParts, { table, versions, asyncRequests, api, versionUse, oldAssets })

  const { descriptors, backendFields } = requestParts
  const scheduledCalls = new ScheduledCalls({ store, table, tokens, descriptors, backendFields, services, log })

  // Connect these callbacks last, because their targets are created after the components that call them.
  table.share(exchange)
  table.gossipThrough(gossip)
  table.onServiceChange = serviceId => {
    versions.serviceChanged(serviceId)
    pipeline.noWake.serviceChanged(table.get(serviceId))
    pipeline.waiting.serviceChanged(serviceId)
  }
  table.onNewLeader = () => versions.leaderChanged()
  versions.onOutdated = () => requestParts.descriptors.forget()
  tokens.onChange(token => {
    pipeline.waiting.tokenChanged(token)
    pipeline.addressedStreams.tokenChanged(token)
    acme?.setToken(token, tokens.find(token)?.record)
  })
  references.onNews = () => link?.noteLoadChange()

  const server = options.createProxyServer(proxyOptionsOf(options, { pipeline, authentication, ownAnswers }))
  proxy = server
  authentication.identityProvider?.start()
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
      acme,
      scheduledCalls,
      findDescription: id => descriptions.find(id),
      findReferences: id => references.history.find(id),
      refresh: id => refresh(store, { overrides, suspensions }, id),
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
      for (const part of [drain, gossip, overview, asyncRequests, authentication.identityProvider]) part?.stop()
      api.close()
      // The leader then moves each slot to another router as soon as its request has ended.
      link?.setDraining(true)
      await Promise.all([stopServing({ server, table, leader: link?.leader }, graceMs), scheduledCalls.stop(graceMs)])
      exchange?.close()
      await link?.leave?.()
      link?.close()
      await versionUse.stop()
      for (const mirror of mirrors) mirror.stop()
      await Promise.all(following)
      requestParts.descriptors.forget()
      table.dispose()
      await store.close()
      await options.accessLog?.close()
      await options.tracer?.close()
    },
  }
}

function createTokenReplica({ store, log, services, acme }: RouterOptions & ApiOptions): TokenReplica {
  const tokens = new TokenReplica(store, log, services)
  tokens.reportsDomains = acme !== undefined
  void tokens.ready.then(() => logNameCollisions(tokens, log))
  return tokens
}

/** A token keeps its rollout record after an update, so there may be as many records as tokens. */
function mirrorRollouts(
  { store, log }: RouterOptions,
  onChange: (token: string) => void,
): StoreMirror<LazyRecord<RolloutRecord>> {
  const pool = new RecordPool<RolloutRecord>({ parsedCharsMax: PARSED_ROLLOUT_CHARS_MAX })
  return new StoreMirror({
    store,
    log,
    prefix: STORE_PREFIXES.rollouts,
    parse: text => pool.add(text),
    lazy: { skim: () => true, read: entry => pool.share(entry) },
    onChange: (token, before) => {
      pool.release(before)
      onChange(token)
    },
  })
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
