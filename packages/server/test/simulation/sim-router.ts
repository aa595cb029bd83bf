import type { RouterId, ServiceId, Term } from '@waiter/base'
import { ControlDirectory, type LeaderQuestions } from '@waiter/protocol'
import type { AttachRequest, BorrowRequest, BorrowResponse, WatchLeaderResponse } from '@waiter/protocol/messages'
import { RouterAgent, SlotExchange } from '@waiter/router'
import { ReferenceRecorder, type ServiceRuntime, ServiceTable } from '@waiter/router/services'
import type { ServiceDefinition } from '@waiter/services'
import { DEFAULT_EJECTION, QueuedRequest, type QueueFailure, type Slot } from '@waiter/slots'
import { createSimClients, type StreamKind } from './sim-clients.ts'
import type { SimStream } from './sim-network.ts'
import type { RunningRequest, SimInstance } from './sim-scheduler.ts'
import { SimProcess } from './sim-time.ts'
import type { World } from './world.ts'

type Inquiry = LeaderQuestions['lost-routers']

/** Routers on nodes with odd numbers can see each other's processes. */
function isOnSharedMachine(nodeId: string): boolean {
  return /[13579]$/.test(nodeId)
}

/** Requests never time out in the queue, so every accepted request must be served. */
const QUEUE_TIMEOUT_MS = 3_600_000
const CONNECT_TIMEOUT_MS = 5_000

/** A router without HTTP: everything between its clients' requests and the rest of the cluster is the real thing. */
export class SimRouter {
  readonly id: RouterId
  readonly nodeId: string
  readonly process: SimProcess
  readonly table: ServiceTable
  readonly exchange: SlotExchange
  readonly agent: RouterAgent
  readonly directory: ControlDirectory
  readonly #world: World
  readonly requests = new Set<SimRequest>()
  /** Requests that have arrived while the process is paused. */
  unread = 0
  /**
   * Falsely declared dead. It may use the slots of other routers until that leader or a later one sends it an
   * assignment.
   */
  isGivenUp = false
  givenUpIn: Term = 0
  givenUpAtMs = 0
  /** When one of its load reports was last lost. */
  lostReportAtMs: number = Number.NEGATIVE_INFINITY
  /** The present line to a leader. */
  stream: SimStream | undefined

  constructor(world: World, nodeId: string, id: RouterId) {
    this.#world = world
    this.nodeId = nodeId
    this.id = id
    this.process = new SimProcess(world.time, id, world.host(nodeId))
    const { process } = this
    const { clock } = process
    const { log } = world
    // No jitter: the seeds that expose the mutants depend on exact delays.
    const random = (): number => 1
    this.table = new ServiceTable({
      ejection: DEFAULT_EJECTION,
      random: world.random,
      clock,
      onInstanceRetired: () => undefined,
      onInstanceUnreachable: (_host, port) => {
        for (const request of [...this.requests]) request.breakConnectionTo(port)
      },
      references: new ReferenceRecorder(),
      successions: () => [],
    })
    const clients = createSimClients(world.network, process, (kind, stream) => watchStream(world, this, kind, stream))
    this.exchange = new SlotExchange({
      routerId: id,
      clients,
      find: serviceId => this.table.getActive(serviceId),
      clock,
      random,
      log,
    })
    this.table.share(this.exchange)
    const { exchange } = this
    world.network.listen(id, {
      process,
      serve: (_kind, call, stream) => {
        const { lenderSays } = world.mutant ?? {}
        if (lenderSays !== undefined)
          stream.tamperDown = message => lenderSays(message as BorrowResponse, forged => stream.forgeUp(forged))
        exchange.handlers.borrow(call as never)
      },
    })
    const controls = ['c1', 'c2', 'c3']
    this.directory = new ControlDirectory({ controls, clients, clock, random, log })
    this.agent = new RouterAgent({
      locator: this.directory,
      clients,
      routerId: id,
      nodeId,
      worker: 1,
      httpUrl: `http://${id}`,
      peerAddress: id,
      processMark: isOnSharedMachine(nodeId) ? id : '',
      answer: async (topic, argument) =>
        topic === 'lost-routers' ? this.#tellOfLost(argument as Inquiry['argument']) : null,
      host: world.checks.watchHost(this),
      clock,
      random,
      log,
    })
    this.table.connect(this.agent)
  }

  get isAlive(): boolean {
    return this.process.isAlive
  }

  #tellOfLost({ processMarks }: Inquiry['argument']): Inquiry['answer'] {
    const hasEnded = (mark: string): boolean =>
      mark !== '' && !this.#world.livingRouters().some(({ id }) => id === mark)
    return {
      endedMarks: isOnSharedMachine(this.nodeId) ? processMarks.filter(hasEnded) : [],
      lenderIds: this.exchange.counts().borrowedNow.map(({ routerId }) => routerId),
    }
  }

  /** @param patienceMs the client leaves after this time */
  request(definition: ServiceDefinition, tookMs: number, patienceMs?: number): void {
    this.unread += 1
    this.process.run(() => {
      this.unread -= 1
      const request = new SimRequest(this.#world, this, this.table.open(definition), tookMs)
      this.requests.add(request)
      request.start()
      if (patienceMs !== undefined) this.process.clock.schedule(patienceMs, () => request.leave())
    })
  }

  /** The first request for an updated token. The router follows the service before the leader knows it. */
  visit(definition: ServiceDefinition, patienceMs: number): void {
    this.process.run(() => this.table.follow(definition.id))
    this.request(definition, 1, patienceMs)
  }

  reportEnded(routerId: RouterId): void {
    this.agent.reportEnded(routerId)
  }

  crash(): void {
    this.process.end()
    for (const request of this.requests) request.vanish()
    this.requests.clear()
    this.#world.network.ended(this.process)
  }

  outstanding(id: ServiceId): number {
    return this.table.getActive(id)?.counts.outstanding ?? 0
  }
}

/** The way of a request through its router, as `ProxiedRequest` goes it. */
export class SimRequest extends QueuedRequest implements RunningRequest {
  readonly router: SimRouter
  readonly runtime: ServiceRuntime
  readonly #world: World
  readonly #tookMs: number
  readonly arrivedAtMs: number
  instance: SimInstance | undefined
  /** Its router was declared dead while it ran, so it is not counted. */
  isExempt = false
  #slot: Slot | undefined
  #isAnswered = false
  #hasLeft = false
  /** Its attempt on a silent host. The object is replaced with each attempt. */
  #silence: { readonly isConnecting: boolean } | undefined

  constructor(world: World, router: SimRouter, runtime: ServiceRuntime, tookMs: number) {
    super()
    this.#world = world
    this.router = router
    this.runtime = runtime
    this.#tookMs = tookMs
    this.arrivedAtMs = router.process.clock.nowMs()
  }

  start(): void {
    const { runtime } = this
    this.#world.checks.accepted(this)
    runtime.accept()
    const slot = runtime.machine.reserve(this.arrivedAtMs)
    if (slot === undefined) this.#wait(0)
    else this.granted(slot)
  }

  #wait(priority: number): void {
    const { runtime } = this
    const refusal = runtime.machine.enqueue(this, this.arrivedAtMs + QUEUE_TIMEOUT_MS, priority, this.arrivedAtMs)
    if (refusal !== undefined) {
      this.failed(refusal)
      return
    }
    if (!this.isWaiting) return
    runtime.armTimer()
    if (runtime.leases.size === 0) this.router.table.need(runtime, [])
  }

  granted(slot: Slot): void {
    const { checks, scheduler, time } = this.#world
    if (this.#slot !== undefined || this.#isAnswered) checks.fail('answered once', 'a request got a second slot')
    this.#slot = slot
    this.isExempt = this.router.isGivenUp
    time.note(() => [this.router.id, slot.instanceId, this.arrivedAtMs])
    if (scheduler.silentHosts.has(slot.instanceId)) {
      checks.silentPeers.sentToSilentHost(this, slot)
      // A pooled connection takes the request, and so does a host that only hangs.
      this.#meetSilence(slot, this.#world.random.below(2) === 0)
      return
    }
    const instance = scheduler.find(this.runtime.id, slot.instanceId)
    if (instance === undefined || instance.record.endedAtMs !== null) {
      // Nobody listens there any more.
      time.after(this.#world.network.latencyMs(), () => this.router.process.run(() => this.#end('connect-failed')))
      return
    }
    this.instance = instance
    instance.runs.add(this)
    checks.began(this, instance)
    time.after(this.#tookMs, () => this.#workIsDone(instance))
  }

  failed(_failure: QueueFailure): void {
    this.#answer()
    this.runtime.finish()
  }

  broke(): void {
    if (this.instance === undefined) return
    this.#leaveInstance()
    this.#world.time.after(1, () => this.router.process.run(() => this.#end('instance-error')))
  }

  hang(): void {
    this.#leaveInstance()
    if (this.#slot !== undefined) this.#meetSilence(this.#slot, false)
  }

  /** The client leaves. A request that was sent keeps its slot until the instance is done. */
  leave(): void {
    if (this.#isAnswered) return
    this.#hasLeft = true
    if (this.runtime.machine.cancel(this)) {
      this.runtime.armTimer()
      this.#answer()
      this.runtime.finish()
    } else if (this.#silence?.isConnecting) this.#end('client-error')
  }

  /** The router was told that the instance at this port is unreachable. The engine's probe spares one that answers. */
  breakConnectionTo(port: number): void {
    if (this.#slot?.port !== port) return
    if (this.instance !== undefined) this.#world.checks.silentPeers.toldToAbortInVain(this, this.#slot)
    if (this.#silence !== undefined) this.#retry(this.#slot)
  }

  #meetSilence(slot: Slot, isConnecting: boolean): void {
    const silence = { isConnecting }
    this.#silence = silence
    const fail = (): void => {
      if (this.#silence === silence) this.#retry(slot)
    }
    const { process } = this.router
    if (isConnecting) process.clock.schedule(CONNECT_TIMEOUT_MS, fail)
    this.#world.scheduler.silentHosts.onRepair(slot.instanceId, () => process.run(fail))
  }

  #retry(slot: Slot): void {
    if (this.#hasLeft) {
      this.#end('instance-error')
      return
    }
    this.#silence = undefined
    this.#slot = undefined
    this.runtime.release(slot, 'instance-error')
    this.#wait(1)
  }

  /** Its router has ended. */
  vanish(): void {
    this.#leaveInstance()
    this.#world.checks.vanished(this)
  }

  #workIsDone(instance: SimInstance): void {
    if (this.instance !== instance) return
    this.#leaveInstance()
    this.router.process.run(() => this.#end('success'))
  }

  #leaveInstance(): void {
    this.instance?.runs.delete(this)
    this.instance = undefined
  }

  #end(status: 'success' | 'instance-error' | 'connect-failed' | 'client-error'): void {
    const slot = this.#slot
    if (slot === undefined) return
    this.#silence = undefined
    this.#answer()
    this.runtime.finish()
    if (!this.#world.losesRelease()) this.runtime.release(slot, status)
  }

  #answer(): void {
    if (this.#isAnswered) this.#world.checks.fail('answered once', 'a request was answered twice')
    this.#isAnswered = true
    this.router.requests.delete(this)
    this.#world.checks.answered(this)
  }
}

/** Applies lost reports and planted bugs to a stream that a router has opened. */
function watchStream(world: World, router: SimRouter, kind: StreamKind, stream: SimStream): void {
  const { routerSays, borrowerSays, believesAnyTerm } = world.mutant ?? {}
  const ONE_TERM = 1_000_000
  if (kind === 'borrow' && borrowerSays !== undefined)
    stream.tamperUp = message => borrowerSays(message as BorrowRequest)
  if (kind === 'watchLeader' && believesAnyTerm === true)
    stream.tamperDown = news => [{ ...(news as WatchLeaderResponse), term: ONE_TERM }]
  if (kind !== 'attach') return
  router.stream = stream
  let said = 0
  stream.tamperUp = message => {
    const request = message as AttachRequest
    if (request.message?.$case !== 'report' || !world.happens(world.reportLossPerMille))
      return routerSays?.(request, said++) ?? [request]
    router.lostReportAtMs = world.time.nowMs
    return []
  }
}
