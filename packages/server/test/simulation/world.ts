import { type Logger, type RouterId, silentLogger, type Term } from '@waiter/base'
import type { AttachRequest, AttachResponse } from '@waiter/protocol/messages'
import type { PolicyName } from '@waiter/scaling'
import { createServicesConfig, type ServiceDefinition } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import { Checks } from './checks.ts'
import type { Mutant } from './mutants.ts'
import { type LeaderParts, SimCluster } from './sim-cluster.ts'
import { SETTINGS, type SimControl } from './sim-control.ts'
import type { ServerEnd, SimStream } from './sim-network.ts'
import { SimRouter } from './sim-router.ts'
import { SimScheduler } from './sim-scheduler.ts'
import type { SimProcess } from './sim-time.ts'

export interface WorldOptions {
  readonly seed: number
  readonly routers: number
  readonly sleepers: number
  readonly mutant: Mutant | undefined
  readonly policy?: PolicyName | undefined
  readonly log?: Logger
}

/** The cluster of the scenario `slots`: three fixed services under heavy load, on one scheduler in memory. */
export class World extends SimCluster<SimRouter> {
  readonly mutant: Mutant | undefined
  readonly scheduler: SimScheduler
  readonly checks: Checks
  readonly definitions: readonly ServiceDefinition[]
  /** The services that only one leaving client has asked for. */
  readonly visited: ServiceDefinition[] = []
  /** The services that begin without an instance, and get a request now and then. */
  readonly sleepers: readonly ServiceDefinition[]
  /** How often a full assignment has left a service for later. */
  deferred = 0
  leavePerMille = 0
  reportLossPerMille = 0
  #requestsEnded = 0

  constructor({ seed, routers, sleepers, mutant, policy, log = silentLogger }: WorldOptions) {
    super(seed, log)
    const scaling = policy === undefined ? {} : { 'scaling-policy': policy }
    this.definitions = [
      define('narrow', { ...scaling, 'concurrency-level': 1, 'max-instances': 6 }),
      define('wide', { ...scaling, 'concurrency-level': 4, 'max-instances': 3 }),
      define('kept', { ...scaling, 'concurrency-level': 2, 'max-instances': 4, 'min-instances': 2 }),
    ]
    this.mutant = mutant
    this.scheduler = new SimScheduler(this.time, this.host('s'), this.random)
    this.sleepers = Array.from({ length: sleepers }, (_, index) =>
      define(`sleeper-${index}`, { ...scaling, 'min-instances': 0 }),
    )
    for (const definition of this.sleepers) this.scheduler.addDormant(definition)
    this.checks = new Checks(this)
    this.scheduler.ignoresFences = mutant?.ignoresFences === true
    if (mutant?.schedulerSays !== undefined) this.scheduler.tamper = mutant.schedulerSays
    this.scheduler.onStop = stop => this.checks.stopping(stop.service, stop.instances, stop.term, stop.isDelete)
    this.scheduler.onCall = term => this.checks.ordered(term)
    this.time.onMoment = () => {
      this.checks.atMoment()
      this.checks.require()
    }
    this.startNodes(routers, mutant?.believesAnyTerm === true ? { checkQuorum: false, preVote: false } : {})
  }

  protected createRouter(nodeId: string, id: RouterId): SimRouter {
    return new SimRouter(this, nodeId, id)
  }

  /** Claims the scheduler before the leader runs, as the control process does. */
  async openLeader(control: SimControl, term: Term): Promise<LeaderParts> {
    const { scheduler, mutant } = this
    const { process } = control
    if (mutant?.isUnclaimed !== true) await scheduler.claim(process, { term })
    this.checks.leaderSessionBegan(term)
    return {
      scheduler: scheduler.portFor(process),
      store: plantInStore(this.store, mutant),
      services: createServicesConfig(),
      settings: { ...SETTINGS, ...mutant?.settings },
      clock: mutant?.measuresByWall === true ? { ...process.clock, nowMs: process.clock.wallMs } : process.clock,
      log: this.leaderLog(control),
    }
  }

  override controlEnded(process: SimProcess): void {
    this.scheduler.endWatchesOf(process)
  }

  defineVisited(): ServiceDefinition {
    const definition = define(`visited-${this.visited.length}`, {})
    this.visited.push(definition)
    return definition
  }

  /** Whether a router is attached to the leader, and nothing has stood between them for so long. */
  isCalm(router: SimRouter, forMs: number): boolean {
    const control = this.controls.find(({ name }) => name === router.agent.leader.leaderId)
    return (
      router.agent.leader.isConnected &&
      control?.leads === true &&
      this.calmMs(router, control.process) >= forMs &&
      !router.isGivenUp
    )
  }

  /** The leader's log shows which routers it declares dead. */
  leaderLog(control: SimControl): Logger {
    const { process } = control
    const listenAt = (level: 'info' | 'warn'): Logger['info'] => {
      return (fields, message) => {
        this.log[level](fields, message)
        if (fields['event'] === 'router-dead' && process.isAlive)
          this.checks.givenUp(fields['routerId'] as RouterId, control)
      }
    }
    return { ...this.log, info: listenAt('info'), warn: listenAt('warn') }
  }

  /** Looks over the leader's shoulder when a router attaches. */
  override watchAttach(control: SimControl, call: ServerEnd, stream: SimStream): void {
    let routerId: RouterId | undefined
    call.on('data', (request: AttachRequest) => {
      // A hello may come when this node does not lead yet, or not any more: it is refused.
      if (request.message?.$case !== 'hello' || control.leaderSession === undefined || !control.leads) return
      routerId = request.message.value.routerId
      stream.leaderTerm = control.leaderSession.term
      stream.heardAtMs = this.time.nowMs
      this.checks.attached(routerId, stream.leaderTerm)
    })
    // The leader ends the call with an error if it refuses the hello.
    for (const event of ['cancelled', 'end', 'error'])
      call.on(event, () => routerId !== undefined && this.checks.detached(routerId, stream.leaderTerm))
    const { leaderSays, believesAnyTerm } = this.mutant ?? {}
    stream.clientEnd.on('data', (response: AttachResponse) => {
      if (response.message?.$case !== 'assignment') return
      stream.arrivedVersion = response.message.value.version
      this.deferred += response.message.value.deferredServiceIds.length
    })
    if (leaderSays !== undefined)
      stream.tamperDown = message => leaderSays(message as AttachResponse, forged => stream.forgeUp(forged))
    if (believesAnyTerm === true) stream.tamperDown = message => [withTerm(message as AttachResponse)]
  }

  /** For how long nothing has stood between a router and another process. */
  calmMs(router: SimRouter, other: SimProcess): number {
    const { nowMs } = this.time
    const since = Math.max(router.process.calmSinceMs, other.calmSinceMs)
    return Math.min(nowMs - since, this.network.undisturbedMs(router.nodeId, other.host))
  }

  /** Planted bug: some requests never give their slot back. */
  losesRelease(): boolean {
    const every = this.mutant?.losesReleaseEvery
    if (every === undefined) return false
    this.#requestsEnded += 1
    return this.#requestsEnded % every === 0
  }
}

function plantInStore(store: KeyValueStore, mutant: Mutant | undefined): KeyValueStore {
  return {
    ...store,
    compareAndSet: async (key, expected, value) =>
      mutant?.isUnforgetting === true && value === undefined
        ? { kind: 'written', version: expected }
        : await store.compareAndSet(key, expected, value),
    list: async function* (prefix) {
      if (mutant?.isForgetful !== true) yield* store.list(prefix)
    },
  }
}

function withTerm(response: AttachResponse): AttachResponse {
  const term = 1_000_000
  const { message } = response
  if (message?.$case === 'welcome') return { message: { $case: 'welcome', value: { ...message.value, term } } }
  if (message?.$case === 'assignment') return { message: { $case: 'assignment', value: { ...message.value, term } } }
  return response
}

function define(name: string, changes: Parameters<typeof createExampleDefinition>[2]): ServiceDefinition {
  return createExampleDefinition(name, 'serve', {
    'idle-timeout-mins': 1,
    'scale-up-factor': 0.9,
    'scale-down-factor': 0.9,
    ...changes,
  })
}
