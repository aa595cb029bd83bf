import type { RouterId } from '@waiter/base'
import { ControlDirectory } from '@waiter/protocol'
import type { Exchange, ProxyServer } from '@waiter/proxy'
import { RouterAgent, type RouterOptions, SlotExchange } from '@waiter/router'
import { createSimpleEntitlements } from '@waiter/services'
import { DEFAULT_EJECTION } from '@waiter/slots'
import { startRouter } from '../../../src/router/start-router.ts'
import { createSimClients } from '../sim-clients.ts'
import type { RouterProcess } from '../sim-cluster.ts'
import { connectStore } from '../sim-store.ts'
import { SimProcess } from '../sim-time.ts'
import { USER } from './mix.ts'
import { type Answer, type ClientRequest, SimExchange } from './sim-exchange.ts'
import { connectReleases } from './sim-releases.ts'
import type { TokenWorld } from './token-world.ts'

const FIXED_OPTIONS = {
  entitlements: createSimpleEntitlements([USER]),
  authentication: {
    authenticator: { kind: 'one-user', principal: USER },
    secrets: ['the secret of the simulation'],
    clusterName: 'waiter',
    cookie: { maxAgeSecs: 60, sameSite: 'lax' },
  },
  cors: { policy: { kind: 'patterns', allowedOrigins: [] }, exposedHeaders: [], maxAgeSecs: 60 },
  consentMaxAgeSecs: 60,
  messages: {},
  trustedProxies: [],
  renderHeader: (name, value) => `${name}: ${value}\r\n`,
  ejection: DEFAULT_EJECTION,
  connectTimeoutMs: 5_000,
  clientIdleTimeoutMs: 60_000,
  passwordFor: () => 'password',
  secretSealer: { seal: text => text, open: text => text, renew: text => text },
  handshakeTimeoutMs: 10_000,
  handshakesMax: 100,
  webSocketAgeMsMax: 86_400_000,
  warnings: () => [],
  supportInfo: [],
  settings: {},
  version: '0.0.0',
} satisfies Partial<RouterOptions>

/** A router as `startRouter` builds it, with its request pipeline and its API. Only the sockets are simulated. */
export class WholeRouter implements RouterProcess {
  readonly id: RouterId
  readonly nodeId: string
  readonly process: SimProcess
  /** Undefined until the router has loaded the tokens. It takes no requests before that. */
  agent: RouterAgent | undefined
  readonly #world: TokenWorld
  readonly #exchanges = new Set<SimExchange>()
  #handle: (exchange: Exchange) => void = () => undefined

  constructor(world: TokenWorld, nodeId: string, id: RouterId) {
    this.#world = world
    this.nodeId = nodeId
    this.id = id
    this.process = new SimProcess(world.time, id, world.host(nodeId))
    this.process.clock.soon(() => void this.#start())
  }

  /** Whether the router reaches a control node that can commit. */
  get reachesStore(): boolean {
    const { controls, network } = this.#world
    return controls.some(
      ({ name, process, raft }) =>
        raft.canCommit && !process.isPaused && !network.isCut(this.nodeId, name) && !network.isCut(name, this.nodeId),
    )
  }

  /** Whether nothing has stood between this router and the newest leader for so long. */
  hasReachedLeaderFor(ms: number): boolean {
    const { newest, network, time } = this.#world
    if (newest === undefined || !this.process.isAlive || this.agent?.leader.isConnected !== true) return false
    const sinceMs = Math.max(this.process.calmSinceMs, newest.control.process.calmSinceMs, newest.startedAtMs)
    return Math.min(time.nowMs - sinceMs, network.undisturbedMs(this.nodeId, newest.control.name)) >= ms
  }

  send(request: ClientRequest, onAnswer: (answer: Answer) => void): void {
    const exchange = new SimExchange(this.#world, this.process, request, answer => {
      this.#exchanges.delete(exchange)
      onAnswer(answer)
    })
    this.#exchanges.add(exchange)
    this.process.clock.soon(() => {
      exchange.arrivedAtMs = this.process.clock.nowMs()
      this.#handle(exchange as unknown as Exchange)
    })
  }

  reportEnded(routerId: RouterId): void {
    this.agent?.reportEnded(routerId)
  }

  crash(): void {
    this.process.end()
    for (const exchange of [...this.#exchanges]) exchange.finish({ status: 0 })
    this.#world.network.ended(this.process)
  }

  async #start(): Promise<void> {
    const { id: routerId, nodeId, process } = this
    const world = this.#world
    const { network, services } = world
    const { clock } = process
    const log = world.logOf(routerId)
    const clients = createSimClients(network, process)
    const ignore = (): void => undefined
    const store = connectStore(world, world.mutant?.routerStore?.(world.store) ?? world.store, {
      process,
      canCommit: () => this.reachesStore,
    })
    const router = await startRouter({
      ...FIXED_OPTIONS,
      routerId,
      nodeId,
      services,
      log,
      store,
      releases: connectReleases(store, clock),
      createSlotExchange: find => new SlotExchange({ routerId, clients, find, clock, log }),
      createProxyServer: ({ onExchange }) => {
        this.#handle = onExchange
        return { closeUpstream: ignore, breakUpstream: ignore } as unknown as ProxyServer
      },
    })
    network.listen(routerId, { process, serve: (_kind, call) => router.exchange?.handlers.borrow(call as never) })
    const change = world.mutant?.outcomes
    if (change !== undefined) {
      const collect = router.table.collectLoads.bind(router.table)
      router.table.collectLoads = all =>
        collect(all).map(row => ({ ...row, outcomes: (row.outcomes ?? []).map(change) }))
    }
    if (world.mutant?.hidesCalls) {
      const collect = router.table.collectLoads.bind(router.table)
      router.table.collectLoads = all => collect(all).map(row => ({ ...row, runningCall: '' }))
    }
    const controls = world.controls.map(({ name }) => name)
    this.agent = new RouterAgent({
      locator: new ControlDirectory({ controls, clients, clock, log }),
      clients,
      routerId,
      nodeId,
      worker: 1,
      httpUrl: `http://${routerId}`,
      peerAddress: routerId,
      host: router.table,
      answer: router.answer,
      clock,
      log,
    })
    router.connect(this.agent)
  }
}
