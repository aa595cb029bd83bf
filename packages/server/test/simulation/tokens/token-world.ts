import { type Logger, type RouterId, silentLogger, type Term } from '@waiter/base'
import type { LeaderSettings } from '@waiter/leader'
import { FleetScheduler } from '@waiter/schedulers'
import { createServicesConfig, type ServicesConfig } from '@waiter/services'
import { type LeaderParts, SimCluster } from '../sim-cluster.ts'
import { SETTINGS, type SimControl } from '../sim-control.ts'
import type { ServerEnd } from '../sim-network.ts'
import { connectStore } from '../sim-store.ts'
import type { SimProcess } from '../sim-time.ts'
import { HostLink, serveMachine } from './host-link.ts'
import { connectBusyChecks } from './instance-calls.ts'
import type { Mix } from './mix.ts'
import type { SimInstance } from './sim-instance.ts'
import { SimMachine } from './sim-machine.ts'
import { collectReleases } from './sim-releases.ts'
import { connectTasks, serveTasks } from './sim-tasks.ts'
import { TokenChecks } from './token-checks.ts'
import type { TokenMutant } from './token-mutants.ts'
import { WholeRouter } from './whole-router.ts'

const LEADER_SETTINGS: LeaderSettings = {
  ...SETTINGS,
  drainTimeoutMs: 3_600_000,
  suspectAfterFailures: 5,
  deploymentError: { minFailedInstances: 2, minHosts: 1 },
}

export interface TokenWorldOptions {
  readonly seed: number
  readonly routers: number
  readonly mix: Mix
  /** If true, instances run on the hosts of the three control nodes. Otherwise they run on one other host. */
  readonly isFleet: boolean
  readonly mutant: TokenMutant | undefined
  /** Receives a line for each write, fault, instance and log entry. */
  readonly trace: ((line: string) => void) | undefined
}

/** A leader with its connections to the hosts. */
export interface LeaderTerm {
  readonly term: Term
  readonly control: SimControl
  readonly links: readonly HostLink[]
  readonly startedAtMs: number
}

/** The cluster of the scenario `tokens`: whole routers, and the real fleet scheduler over simulated hosts. */
export class TokenWorld extends SimCluster<WholeRouter> {
  readonly mutant: TokenMutant | undefined
  readonly mix: Mix
  readonly services: ServicesConfig = createServicesConfig({ waiterHostnames: ['localhost'] })
  readonly machines: readonly SimMachine[]
  readonly checks: TokenChecks
  /** The instances whose processes exist, by port. The checks count these, whatever the hosts report. */
  readonly instances = new Map<number, SimInstance>()
  /** The leader of the highest term so far. */
  newest: LeaderTerm | undefined
  hostErrorsPerMille = 0
  /** When a host last refused an order. */
  hostErrorsAtMs = 0
  readonly #trace: TokenWorldOptions['trace']
  #lastPort = 0

  constructor({ seed, routers, mix, isFleet, mutant, trace }: TokenWorldOptions) {
    super(seed, silentLogger)
    this.mutant = mutant
    this.mix = mix
    this.#trace = trace
    this.machines = (isFleet ? ['c1', 'c2', 'c3'] : ['h1']).map(name => new SimMachine(this, name))
    for (const machine of this.machines) serveMachine(this, machine)
    for (const machine of this.machines) serveTasks(this, machine)
    this.checks = new TokenChecks(this)
    this.time.onMoment = () => this.checks.atMoment()
    this.startNodes(routers)
  }

  protected createRouter(nodeId: string, id: RouterId): WholeRouter {
    return new WholeRouter(this, nodeId, id)
  }

  async openLeader(control: SimControl, term: Term): Promise<LeaderParts> {
    const { process } = control
    const { clock } = process
    const log = this.logOf(control.name)
    const links = this.machines.map(machine => new HostLink(this, machine, process, term))
    const fleet = new FleetScheduler({ clock, log, hostTasks: connectTasks(this, process) })
    fleet.setHosts(links)
    this.#watchStarts(fleet, process, term)
    if (term > (this.newest?.term ?? 0)) this.newest = { term, control, links, startedAtMs: this.time.nowMs }
    this.note(`${control.name} leads in term ${term}`)
    const store = this.mutant?.leaderStore?.(this.store) ?? this.store
    const access = { process, canCommit: () => control.reachesQuorum }
    const stopCollecting = collectReleases(connectStore(this, store, access), clock, log)
    return {
      scheduler: fleet,
      callInstance: this.mutant?.callInstance ?? connectBusyChecks(this, process),
      store,
      services: this.services,
      settings: { ...LEADER_SETTINGS, ...this.mix.settings },
      clock,
      log,
      stop: () => {
        fleet.stop()
        stopCollecting()
      },
    }
  }

  /** Shows the checks the leader's own orders. The hosts also get those that the fleet scheduler makes by itself. */
  #watchStarts(fleet: FleetScheduler, leader: SimProcess, term: Term): void {
    const [create, scale] = [fleet.create.bind(fleet), fleet.scale.bind(fleet)]
    fleet.create = (definition, count, fence) => {
      if (count > 0) this.checks.orderedStart(definition, leader, term, 'leader')
      return this.checks.followOrder(definition.id, create(definition, count, fence))
    }
    fleet.scale = (id, to, fence) => {
      const [service] = this.machines.flatMap(({ services }) => services.get(id) ?? [])
      if (service !== undefined) this.checks.orderedStart(service.definition, leader, term, 'leader')
      return this.checks.followOrder(id, scale(id, to, fence))
    }
  }

  /** Marks the instances that a user asks the leader to replace or to kill. */
  override watchCall(control: SimControl, kind: string, call: ServerEnd): void {
    call.on('data', ({ serviceId, instanceId }: { serviceId?: string; instanceId?: string }) => {
      const term = control.leads ? control.leaderSession?.term : undefined
      if (term === undefined) return
      for (const instance of this.instances.values()) {
        if (instance.definition.id !== serviceId) continue
        if (kind === 'deleteService') instance.killedInTerm = term
        if (kind === 'signalInstance' && instance.record.instanceId === instanceId) instance.restartedInTerm = term
      }
    })
  }

  /** The routers that take requests. */
  readyRouters(): WholeRouter[] {
    return this.livingRouters().filter(({ agent }) => agent !== undefined)
  }

  /** Whether a request or its response cannot pass between two hosts. */
  isCut(one: string, other: string): boolean {
    return this.network.isCut(one, other) || this.network.isCut(other, one)
  }

  nextPort(): number {
    this.#lastPort += 1
    return this.#lastPort
  }

  started(instance: SimInstance): void {
    this.note(`start ${instance}`)
    this.instances.set(instance.record.port, instance)
    this.checks.started(instance)
  }

  ended(instance: SimInstance): void {
    this.note(`end ${instance}, ${instance.ending}`)
    this.instances.delete(instance.record.port)
    this.checks.changes.moved(instance)
    for (const breakOff of instance.requests) breakOff()
  }

  /** Adds a line to the trace and to the digest. */
  note(line: string): void {
    this.time.note(() => [line])
    this.#trace?.(`${this.time.nowMs} ${line}`)
  }

  logOf(name: string): Logger {
    if (this.#trace === undefined) return silentLogger
    const write: Logger['info'] = ({ err, ...fields }, message) =>
      this.#trace?.(
        `${this.time.nowMs}   ${name}: ${message} ${JSON.stringify(fields)} ${err instanceof TypeError ? err.stack : (err ?? '')}`,
      )
    return { ...silentLogger, info: write, warn: write, error: write }
  }
}
