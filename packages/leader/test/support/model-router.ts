import type { InstanceId, RouterId, ServiceId } from '@waiter/base'
import type { RouteOrders, ServiceLoadRow, ServiceUseRow } from '@waiter/protocol'
import { type ServiceDefinition, type TokenRecord, tokenEtag } from '@waiter/services'
import type { AssignedInstance, AttachResponse } from '../../../protocol/src/generated/waiter/v1/coordinator.ts'
import type { Leader } from '../../src/leader/leader.ts'
import type { RouterSession } from '../../src/state/router-session.ts'
import { ModelRoutes, type Visit } from './model-routes.ts'

const NO_TRAFFIC = { finished: 0, failed: 0, latencyCounts: [] }

/** The token through which model routers reach services, whatever they are. */
export const TOKEN = 'a-token'
export const TOKEN_RECORD: TokenRecord = {
  cluster: 'waiter',
  'last-update-time': 0,
  'last-update-user': 'alice',
  owner: 'alice',
  root: 'waiter',
}
export const TOKEN_VERSION: string = tokenEtag(TOKEN_RECORD)

interface ModelService {
  readonly definition: ServiceDefinition
  readonly leases: Map<InstanceId, number>
  assigned?: readonly AssignedInstance[]
  readonly inUse: Map<InstanceId, number>
  /** The instances that take only requests of their own sessions. */
  readonly sessionsOnly: Set<InstanceId>
  /** When a request of a session last ended on each instance. */
  readonly sessionUsedAtMs: Map<InstanceId, number>
  /** Whom it may ask for slots; model routers do not. */
  lenders: readonly RouterId[]
  sole?: { readonly instanceId: InstanceId } | undefined
  waiting: number
  total: number
  lastRequestMs: number
  /** What came of its requests, as the test wants it. */
  traffic: Pick<ServiceLoadRow, 'finished' | 'failed' | 'latencyCounts' | 'work' | 'routes'>
  /** Set once requests have come with a route. */
  routes?: ModelRoutes
}

/**
 * A router as plain as possible: requests are numbers. Messages lie in two queues, one in each direction, until the test
 * delivers them, so that they can be late, or lost with the connection.
 */
export class ModelRouter {
  readonly id: string
  #leader: Leader
  readonly #wallMs: () => number
  readonly services = new Map<ServiceId, ModelService>()
  /** Leader to router, router to leader. */
  readonly inbox: AttachResponse[] = []
  readonly outbox: (() => void)[] = []
  served = 0
  /** What the leader said last of requests that wait at other routers. */
  readonly waitingElsewhere = new Map<ServiceId, number>()
  readonly isNewestFirst = new Map<ServiceId, boolean>()
  readonly isSpread = new Map<ServiceId, boolean>()
  readonly routeOrders = new Map<ServiceId, RouteOrders | undefined>()
  /** Instances that the leader said are stopped in a moment. */
  readonly closing = new Map<ServiceId, readonly InstanceId[]>()
  /** Why the leader said that no further instance can be started; empty: nothing of that. */
  readonly startTroubles = new Map<ServiceId, string>()
  /** The scheduled call that it reports for each service. */
  readonly calls = new Map<ServiceId, string>()
  /** Through which all its requests come. */
  sourceTokens = [{ token: TOKEN, version: TOKEN_VERSION }]
  /** Instances whose requests it was told to end. */
  readonly unreachable: InstanceId[] = []
  /** What it reports as `unansweredMs` of these instances. */
  readonly unansweredMs = new Map<InstanceId, number>()
  /** How many of its requests at these instances are upgraded connections. */
  readonly sockets = new Map<InstanceId, number>()
  /** How many are answered event streams. */
  readonly streams = new Map<InstanceId, number>()
  /** Instances that it finds failing. */
  readonly failing = new Set<InstanceId>()
  /** Routers that it hears by gossip. */
  readonly hears = new Set<string>()
  relatedRouterIds: readonly string[] = []
  /** The routers whose ended processes it can see. A router's id is also the mark of its process. */
  readonly seesEnded = new Set<string>()
  /** The routers whose slots it says it uses. */
  lenderIds: readonly string[] = []
  isAlive = true
  session: RouterSession | undefined
  /** Tells the leader that it must wait before it writes again. */
  isSlow = false
  #drain: (() => void) | undefined
  #version = 0

  constructor(id: string, leader: Leader, wallMs: () => number) {
    this.id = id
    this.#leader = leader
    this.#wallMs = wallMs
  }

  /** Another one leads. */
  attachTo(leader: Leader): void {
    this.#leader = leader
    this.attach()
  }

  /** @returns false: not yet, not everybody has heard that it was given up */
  tryAttach(): boolean {
    try {
      this.attach()
      return true
    } catch (error) {
      if ((error as { code?: unknown }).code === 'WTR_ROUTER_GIVEN_UP') return false
      throw error
    }
  }

  attach(nodeId: string = this.id, worker = 1): void {
    this.inbox.length = 0
    this.outbox.length = 0
    this.#version = 0
    this.#drain = undefined
    const awake = [...this.services].filter(
      ([, one]) => one.leases.size + one.inUse.size + one.total + one.lenders.length > 0,
    )
    const beliefs = awake.map(([serviceId, { leases, inUse, sole }]) => ({
      serviceId,
      soleInstanceId: sole?.instanceId,
      instances: [...new Set([...leases.keys(), ...inUse.keys()])].map(instanceId => ({
        instanceId,
        slots: leases.get(instanceId) ?? 0,
        inUse: inUse.get(instanceId) ?? 0,
      })),
    }))
    const stream = {
      write: (response: AttachResponse) => {
        if (this.session === session || session === undefined) this.inbox.push(response)
        return !this.isSlow
      },
      onDrain: (callback: () => void) => {
        this.#drain = callback
      },
      end: () => undefined,
    }
    let session: RouterSession | undefined
    const introduction = { routerId: this.id, nodeId, worker, httpUrl: `http://${this.id}`, peerAddress: this.id }
    session = this.#leader.attach(
      {
        ...introduction,
        processMark: this.id,
        relatedRouterIds: this.relatedRouterIds,
        beliefs,
      },
      stream,
    )
    this.session = session
  }

  /** The connection breaks: what was under way is lost. */
  disconnect(): void {
    if (this.session === undefined) return
    const { session } = this
    this.session = undefined
    this.inbox.length = 0
    this.outbox.length = 0
    this.#leader.detach(session)
  }

  /** The process ends, and all its requests with it. */
  crash(): void {
    this.isAlive = false
    this.disconnect()
    this.services.clear()
  }

  request(definition: ServiceDefinition): void {
    const service = this.#open(definition)
    service.waiting += 1
    service.total += 1
    service.lastRequestMs = this.#wallMs()
    this.#serve(service)
    if (service.waiting > 0 && service.leases.size === 0) this.#need(service)
    this.#report(service)
  }

  /** Reports what the instances have achieved with its requests. */
  reportWork(definition: ServiceDefinition, work: ServiceLoadRow['work']): void {
    const service = this.#open(definition)
    service.traffic = { ...service.traffic, work }
    this.#report(service)
  }

  routesOf(definition: ServiceDefinition): ModelRoutes {
    const service = this.#open(definition)
    service.routes ??= new ModelRoutes(this.#wallMs)
    return service.routes
  }

  /** A request of a route arrives. The leader hears of it with the next report. */
  visit(definition: ServiceDefinition, route: string): void {
    const service = this.#open(definition)
    this.routesOf(definition).arrive(route)
    service.waiting += 1
    service.total += 1
    service.lastRequestMs = this.#wallMs()
    this.#serve(service)
    if (service.waiting === 1 && service.leases.size === 0) this.#need(service)
  }

  /** A request of a route gets its answer, or loses its client. */
  endVisit(definition: ServiceDefinition, visit: Visit, isAnswered: boolean): void {
    const service = this.#open(definition)
    this.routesOf(definition).end(visit, isAnswered)
    if (visit.slot === undefined) service.waiting -= 1
    else this.#release(service, visit.slot.instanceId)
  }

  reportVisits(definition: ServiceDefinition): void {
    this.#report(this.#open(definition))
  }

  /** A session sends a quick request to its instance. @returns false if the router cannot reach the instance */
  useSession(serviceId: ServiceId, instanceId: InstanceId): boolean {
    const service = this.services.get(serviceId)
    if (!service?.leases.has(instanceId)) return false
    service.total += 1
    service.sessionUsedAtMs.set(instanceId, this.#wallMs())
    this.#report(service)
    return true
  }

  /** One request on this instance ends. */
  finish(serviceId: ServiceId, instanceId: InstanceId): void {
    const service = this.services.get(serviceId)
    const count = service?.inUse.get(instanceId) ?? 0
    if (service === undefined || count === 0) return
    this.#release(service, instanceId)
    this.#report(service)
  }

  #release(service: ModelService, instanceId: InstanceId): void {
    const count = service.inUse.get(instanceId) ?? 0
    if (count === 1) service.inUse.delete(instanceId)
    else service.inUse.set(instanceId, count - 1)
    this.served += 1
    this.#serve(service)
    if (count > (service.leases.get(instanceId) ?? 0)) this.#acknowledge([service.definition.id])
  }

  /** The oldest message from the leader arrives. */
  receive(): void {
    const message = this.inbox.shift()?.message
    if (message?.$case === 'welcome') {
      for (const service of this.services.values()) if (service.waiting > 0) this.#need(service)
      for (const service of this.services.values()) this.#report(service)
    }
    if (message?.$case === 'question' && message.value.topic === 'hears-router') {
      const { questionId, argumentJson } = message.value
      const { session } = this
      const answer = this.hears.has(JSON.parse(argumentJson).routerId)
      this.outbox.push(() => session && this.#leader.answered(session, questionId, String(answer)))
    }
    if (message?.$case === 'question' && message.value.topic === 'lost-routers') {
      const { questionId, argumentJson } = message.value
      const { session, lenderIds } = this
      const endedMarks = JSON.parse(argumentJson).processMarks.filter((mark: string) => this.seesEnded.has(mark))
      const answer = JSON.stringify({ endedMarks, lenderIds })
      this.outbox.push(() => session && this.#leader.answered(session, questionId, answer))
    }
    if (message?.$case === 'question' && message.value.topic === 'instances-in-use') {
      const { questionId, argumentJson } = message.value
      const described = JSON.parse(argumentJson).serviceIds.map((id: ServiceId) => {
        const { definition, assigned, sole } = this.services.get(id)!
        return { definitionJson: JSON.stringify(definition), instances: sole ? [sole] : assigned }
      })
      const answer = JSON.stringify(described)
      this.#post(session => this.#leader.answered(session, questionId, answer))
    }
    if (message?.$case === 'assignment') {
      const { upserts, removals, full, version } = message.value
      this.#version = version
      this.unreachable.push(...message.value.unreachable.map(({ instanceId }) => instanceId))
      const listed = new Set(upserts.map(service => service.serviceId))
      for (const upsert of upserts) this.closing.set(upsert.serviceId, upsert.closingInstanceIds)
      for (const upsert of upserts) this.startTroubles.set(upsert.serviceId, upsert.summary?.startTrouble ?? '')
      for (const upsert of upserts) this.waitingElsewhere.set(upsert.serviceId, upsert.waitingElsewhere)
      for (const upsert of upserts) this.isNewestFirst.set(upsert.serviceId, upsert.isNewestFirst)
      for (const upsert of upserts) this.isSpread.set(upsert.serviceId, upsert.isSpread)
      for (const upsert of upserts) this.routeOrders.set(upsert.serviceId, upsert.routeOrders)
      for (const upsert of upserts) this.#told(upsert).sole = upsert.soleInstance
      for (const upsert of upserts) this.#told(upsert).lenders = upsert.lenderIds
      for (const upsert of upserts) this.#apply(this.#told(upsert), upsert.instances)
      const gone = full
        ? [...this.services.keys()].filter(id => !listed.has(id) && !message.value.deferredServiceIds.includes(id))
        : removals
      for (const id of gone) this.#remove(id)
      this.#acknowledge([...listed])
    }
    if (this.inbox.length === 0 && this.#drain !== undefined) {
      const drain = this.#drain
      this.#drain = undefined
      drain()
    }
  }

  /** The oldest message to the leader arrives. */
  send(): void {
    this.outbox.shift()?.()
  }

  /** Everything under way arrives. */
  exchangeAll(): boolean {
    const isBusy = this.inbox.length + this.outbox.length > 0
    while (this.inbox.length + this.outbox.length > 0) {
      while (this.outbox.length > 0) this.send()
      if (this.inbox.length > 0) this.receive()
    }
    return isBusy
  }

  slots(serviceId: ServiceId, instanceId: InstanceId): number {
    return this.services.get(serviceId)?.leases.get(instanceId) ?? 0
  }

  inUse(serviceId: ServiceId, instanceId: InstanceId): number {
    return this.services.get(serviceId)?.inUse.get(instanceId) ?? 0
  }

  get waiting(): number {
    let count = 0
    for (const service of this.services.values()) count += service.waiting
    return count
  }

  /** A definition travels once. */
  #told({ serviceId, definitionJson }: { serviceId: ServiceId; definitionJson: string }): ModelService {
    if (definitionJson !== '') return this.#open(JSON.parse(definitionJson))
    const known = this.services.get(serviceId)
    if (known === undefined) throw new Error(`${serviceId} was never defined`)
    return known
  }

  #open(definition: ServiceDefinition): ModelService {
    const known = this.services.get(definition.id)
    if (known !== undefined) return known
    const service = {
      definition,
      leases: new Map(),
      inUse: new Map(),
      sessionsOnly: new Set<InstanceId>(),
      sessionUsedAtMs: new Map(),
      lenders: [],
      waiting: 0,
      total: 0,
      lastRequestMs: 0,
      traffic: NO_TRAFFIC,
    }
    this.services.set(definition.id, service)
    return service
  }

  #apply(service: ModelService, instances: readonly AssignedInstance[]): void {
    service.assigned = instances
    service.sessionsOnly.clear()
    for (const { instanceId, isSessionsOnly } of instances) if (isSessionsOnly) service.sessionsOnly.add(instanceId)
    const hadLeases = service.leases.size > 0
    service.leases.clear()
    for (const { instanceId, slots } of instances) service.leases.set(instanceId, slots)
    this.#serve(service)
    if (hadLeases && service.waiting > 0 && service.leases.size === 0) this.#need(service)
  }

  #remove(id: ServiceId): void {
    const service = this.services.get(id)
    if (service === undefined) return
    service.leases.clear()
    if (service.waiting > 0) this.#need(service)
    else if (service.inUse.size === 0) this.services.delete(id)
  }

  #serve(service: ModelService): void {
    const { routes, definition } = service
    const orders = this.routeOrders.get(definition.id)
    const isNewestFirst = this.isNewestFirst.get(definition.id) === true
    while (service.waiting > 0) {
      const instanceId = this.#choose(service)
      if (instanceId === undefined || routes?.grant(instanceId, orders, isNewestFirst) === false) return
      service.waiting -= 1
      service.inUse.set(instanceId, (service.inUse.get(instanceId) ?? 0) + 1)
    }
  }

  /** Returns the first instance with a free slot, or the emptiest one if sorted requests are to be spread. */
  #choose({ leases, inUse, sessionsOnly, routes, definition }: ModelService): InstanceId | undefined {
    const isSpread = routes !== undefined && this.isSpread.get(definition.id) === true
    let best: { readonly instanceId: InstanceId; readonly used: number } | undefined
    for (const [instanceId, slots] of leases) {
      const used = inUse.get(instanceId) ?? 0
      if (used >= slots || sessionsOnly.has(instanceId)) continue
      if (!isSpread) return instanceId
      if (best === undefined || used < best.used) best = { instanceId, used }
    }
    return best?.instanceId
  }

  #need({ definition }: ModelService): void {
    this.#post(() => this.#leader.need(definition, this.sourceTokens))
  }

  #report(service: ModelService): void {
    let running = 0
    for (const count of service.inUse.values()) running += count
    const row: ServiceLoadRow = {
      serviceId: service.definition.id,
      outstanding: service.waiting + running,
      waiting: service.waiting,
      total: service.total,
      lastRequestMs: service.lastRequestMs,
      runningCall: this.calls.get(service.definition.id) ?? '',
      ...service.traffic,
      ...(service.routes && { work: service.routes.work, routes: service.routes.take() }),
      instances: [...new Set([...service.inUse.keys(), ...service.sessionUsedAtMs.keys()])].map(instanceId => ({
        instanceId,
        inUse: service.inUse.get(instanceId) ?? 0,
        sessionIdleMs: this.#sessionIdleMs(service, instanceId),
        sockets: this.sockets.get(instanceId),
        streams: this.streams.get(instanceId),
        unansweredMs: this.unansweredMs.get(instanceId),
        consecutiveFailures: this.failing.has(instanceId) ? 1 : 0,
      })),
    }
    this.#post(session => this.#leader.report(session, [row]))
  }

  #sessionIdleMs({ sessionUsedAtMs }: ModelService, instanceId: InstanceId): number | undefined {
    const usedAtMs = sessionUsedAtMs.get(instanceId)
    return usedAtMs === undefined ? undefined : Math.max(1, this.#wallMs() - usedAtMs)
  }

  #acknowledge(serviceIds: readonly ServiceId[]): void {
    const version = this.#version
    if (version === 0) return
    const rows: ServiceUseRow[] = serviceIds.map(serviceId => ({
      serviceId,
      instances: [...(this.services.get(serviceId)?.inUse ?? [])].map(([instanceId, inUse]) => ({ instanceId, inUse })),
    }))
    this.#post(session => this.#leader.acknowledge(session, version, rows))
  }

  #post(send: (session: RouterSession) => void): void {
    const { session } = this
    if (session !== undefined) this.outbox.push(() => send(session))
  }
}
