import type { ServiceId, Term } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { type Finding, Violation } from '@waiter/testkit/simulation'
import type { SimProcess } from '../sim-time.ts'
import { checkCapacity } from './capacity-check.ts'
import type { Action } from './operator.ts'
import { programOf } from './programs.ts'
import type { Answer } from './sim-exchange.ts'
import type { SimInstance } from './sim-instance.ts'
import type { SimMachine } from './sim-machine.ts'
import { StayChecks } from './stay-checks.ts'
import { StepChecks } from './step-checks.ts'
import { TokenLog } from './token-log.ts'
import type { TokenWorld } from './token-world.ts'
import { WantedChanges } from './wanted-changes.ts'
import type { WholeRouter } from './whole-router.ts'

const SAMPLE_MS = 100
/** A write reaches an undisturbed node within this time. */
const NEWS_MS = 2_000
/** A new leader waits a little longer than this for a host's first listing. */
const FIRST_LISTING_MS = 800
/** Orders that were sent while a host was unreachable have arrived after this time. */
const ORDERS_MS = 1_000
/** After so many failed starts in a row, requests get a deployment error (docs/reference/causes.md). */
const FAILED_STARTS_MAX = 2
/** A schedule may repeat a time after its clock has gone back by more than this (docs/reference/schedules.md). */
const CORRECTION_MS = 3 * 3_600_000

/** The rules of README.md that hold at every step, and the facts that they share. */
export class TokenChecks {
  readonly tokens: TokenLog
  readonly stays: StayChecks
  readonly steps: StepChecks
  readonly changes: WantedChanges
  violation: Finding | undefined
  requests = 0
  calls = 0
  starts = 0
  readonly #world: TokenWorld
  readonly #open = new Map<string, number>()
  readonly #calling = new Map<string, number>()
  /** When the leader was last unable to reach each host. */
  readonly #awayAtMs = new Map<SimMachine, number>()
  /** The hosts that each service's instances are exempt on (T3). */
  readonly #exempt = new Map<ServiceId, Set<SimMachine>>()
  /** When each node was last paused, or unable to read the store. */
  readonly #laggedAtMs = new Map<SimProcess, number>()
  /** When the last API call for each token ended, of those that may stop an instance. */
  readonly #calledAtMs = new Map<string, number>()
  /** When each scheduled call reached an instance, by token and by the time that the schedule names. */
  readonly #scheduledCalls = new Map<string, Map<string, number>>()
  /** The leaders' orders to start instances that are not finished. */
  readonly #orders = new Set<{ readonly id: ServiceId }>()
  /** The starts of each good service that faults have made fail since one has succeeded. */
  readonly #failedStarts = new Map<ServiceId, number>()
  /** Until when such starts have kept each token from serving. */
  readonly #unstartableUntilMs = new Map<string, number>()
  /** The most advanced time that any leader's wall clock has shown, and when a leader's was last far behind it. */
  #leaderWallMsMax = 0
  #correctedAtMs = 0
  #sampledAtMs = 0

  constructor(world: TokenWorld) {
    this.#world = world
    this.tokens = new TokenLog(world)
    this.stays = new StayChecks(world)
    this.steps = new StepChecks(world)
    this.changes = new WantedChanges(world)
  }

  fail(check: string, message: string): void {
    this.violation ??= { check, message, atMs: this.#world.time.nowMs }
  }

  /** Called after each moment in which anything happened. @throws Violation */
  atMoment(): void {
    if (this.violation !== undefined) throw new Violation(this.violation.check, this.violation.message)
    const { time, controls, routers, newest } = this.#world
    if (time.nowMs < this.#sampledAtMs + SAMPLE_MS) return
    this.#sampledAtMs = time.nowMs
    for (const { process, reachesQuorum } of controls)
      if (process.isPaused || !reachesQuorum) this.#laggedAtMs.set(process, time.nowMs)
    for (const { process, reachesStore } of routers)
      if (process.isPaused || !reachesStore) this.#laggedAtMs.set(process, time.nowMs)
    if (newest !== undefined && time.nowMs >= newest.startedAtMs + FIRST_LISTING_MS)
      for (const { isOpen, machine } of newest.links) if (!isOpen) this.lostContact(machine, newest.term)
    this.#endExemptions()
    this.#readLeaderClock()
  }

  openRequests(token: string): number {
    return this.#open.get(token) ?? 0
  }

  openCalls(token: string): number {
    return this.#calling.get(token) ?? 0
  }

  /** Counts an API call that begins (1) or ends (-1). */
  calling(token: string, action: Action, change: 1 | -1): void {
    if (change === 1) this.calls += 1
    if (change === 1) this.steps.calling(token, action)
    if (action !== 'deploy') this.#calledAtMs.set(token, this.#world.time.nowMs)
    this.#calling.set(token, this.openCalls(token) + change)
  }

  /** Whether an API call for the token has been open at any time since then. */
  wasCalled(token: string, sinceMs: number): boolean {
    return this.openCalls(token) > 0 || (this.#calledAtMs.get(token) ?? 0) >= sinceMs
  }

  /** Whether a leader has been unable to reach the host at any time since then. */
  wasAway(machine: SimMachine, sinceMs: number): boolean {
    return (this.#awayAtMs.get(machine) ?? Number.NEGATIVE_INFINITY) >= sinceMs
  }

  refusedCall(call: string, status: number, text: string): void {
    this.fail('api', `${call} got ${status}: ${text}`)
  }

  // -- T1: a good version serves ---------------------------------------------------------------------------------------

  /** Records the arrival of a request. @returns the function that checks its answer */
  requested(token: string, router: WholeRouter): (answer: Answer) => void {
    const { time } = this.#world
    const life = this.tokens.find(token)
    const arrivedAtMs = time.nowMs
    const isOwed = life?.goodSinceMs !== undefined && this.#knows(router.process, life.sinceMs)
    this.requests += 1
    this.#open.set(token, this.openRequests(token) + 1)
    return ({ status, instance, text = '' }) => {
      this.#open.set(token, this.openRequests(token) - 1)
      if (instance !== undefined) {
        this.stays.used(instance, router)
        return this.tokens.served(instance.program)
      }
      // A crashed router or instance ends its requests, and maintenance refuses them on purpose.
      const { record, maintenanceAtMs } = life ?? {}
      const isPaused =
        record?.maintenance !== undefined ||
        (maintenanceAtMs !== undefined && !this.#knows(router.process, maintenanceAtMs))
      const isExcused = status === 0 || status === 502 || isPaused || text.includes('which instance has this session')
      const untilMs = this.#unstartableUntilMs.get(token)
      const isUnstartable =
        text.startsWith('Deployment error') && untilMs !== undefined && !this.#knows(router.process, untilMs)
      if (!isOwed || isExcused || isUnstartable) return
      // A router that deletes a token refuses its waiting requests before the log of tokens has seen the write.
      time.after(0, () => {
        if (this.tokens.find(token) === life)
          this.fail('good version', `${router.id} answers ${status} for ${token}, asked at ${arrivedAtMs}: ${text}`)
      })
    }
  }

  /** Records the end of an instance's start. Only a fault makes that of a good program fail. */
  startEnded({ definition: { id }, program }: SimInstance, outcome: 'healthy' | 'failed'): void {
    if (program.behaviour !== 'good') return
    const failed = outcome === 'failed' ? (this.#failedStarts.get(id) ?? 0) + 1 : 0
    this.#failedStarts.set(id, failed)
    if (failed >= FAILED_STARTS_MAX) this.#unstartableUntilMs.set(program.token, Number.POSITIVE_INFINITY)
    else if (failed === 0 && this.#unstartableUntilMs.get(program.token) === Number.POSITIVE_INFINITY)
      this.#unstartableUntilMs.set(program.token, this.#world.time.nowMs)
  }

  /** Whether a node has been able to follow the store for long enough since a write. */
  #knows(process: SimProcess, writtenAtMs: number): boolean {
    return this.#world.time.nowMs >= Math.max(writtenAtMs, this.#laggedAtMs.get(process) ?? 0) + NEWS_MS
  }

  // -- T12: scheduled calls --------------------------------------------------------------------------------------------

  called(instance: SimInstance, due: string): void {
    const { token } = instance.program
    const { nowMs } = this.#world.time
    const calls = this.#scheduledCalls.get(token) ?? new Map<string, number>()
    this.#world.note(`call of ${due} at ${instance}`)
    instance.askedAtMs = nowMs
    // A token that is created again has a new schedule.
    if ((calls.get(due) ?? -1) >= Math.max(this.tokens.find(token)?.sinceMs ?? 0, this.#correctedAtMs))
      this.fail('call once', `${token} is called again for ${due}, after a call at ${calls.get(due)}`)
    this.#scheduledCalls.set(token, calls.set(due, nowMs))
  }

  /** One fault sets a clock by two hours at most, but several faults, or the clocks of two leaders, add up. */
  #readLeaderClock(): void {
    const wallMs = this.#world.newest?.control.process.clock.wallMs() ?? 0
    this.#leaderWallMsMax = Math.max(this.#leaderWallMsMax, wallMs)
    if (wallMs < this.#leaderWallMsMax - CORRECTION_MS) this.#correctedAtMs = this.#world.time.nowMs
  }

  hadCall(token: string, sinceMs: number): boolean {
    return [...(this.#scheduledCalls.get(token)?.values() ?? [])].some(atMs => atMs >= sinceMs)
  }

  // -- T2: deleted tokens ----------------------------------------------------------------------------------------------

  /** Follows a leader's order to start instances, which its fleet scheduler may take to a second host if the first is silent. */
  followOrder<T>(id: ServiceId, result: Promise<T>): Promise<T> {
    const order = { id }
    const end = (): void => void this.#orders.delete(order)
    this.#orders.add(order)
    result.then(end, end)
    return result
  }

  /** A leader asks for more instances of a service. Its fleet scheduler may also move a failed one to another host. */
  orderedStart(definition: ServiceDefinition, leader: SimProcess, term: Term, by: 'leader' | 'fleet'): void {
    const { token } = programOf(definition)
    const life = this.tokens.find(token)
    // A kill does not reach a silent host. If the service starts again before that host returns, its instances stay.
    for (const one of this.#world.instances.values())
      if (one.definition.id === definition.id && this.#isAway(one.machine)) one.killedInTerm = undefined
    if (life === undefined || life.record !== undefined || term !== this.#world.newest?.term) return
    const isWanted = this.openRequests(token) > 0 || [...this.#orders].some(({ id }) => id === definition.id)
    if (!this.#knows(leader, life.sinceMs) || (by === 'fleet' && isWanted)) return
    this.fail(
      'deleted',
      `the ${by} of term ${term} starts "${definition.effective.cmd}", whose token was deleted at ${life.sinceMs}`,
    )
  }

  // -- T3, T4: limits --------------------------------------------------------------------------------------------------

  started(instance: SimInstance): void {
    const { definition, program, machine } = instance
    const ofToken = [...this.#world.instances.values()].filter(other => other.program.token === program.token)
    this.starts += 1
    this.changes.moved(instance)
    this.steps.started(instance)
    checkCapacity(this.#world, instance)
    const { release } = definition.core
    if (release !== undefined && !this.tokens.hasRelease(release))
      this.fail('release kept', `${instance} starts, but its release has been collected`)
    if (ofToken.length > 1 && ofToken.some(other => other.definition.effective['single-instance'] === true))
      this.fail('single-instance', `these instances exist at once: ${ofToken.join(', ')}`)
    const ofService = ofToken.filter(other => other.definition.id === definition.id)
    for (const host of this.#world.machines) if (this.#isAway(host)) this.#exemptOn(host, definition.id)
    const exempt = this.#exempt.get(definition.id)
    const isCounted = (other: SimInstance): boolean =>
      exempt?.has(machine) ? other.machine === machine : !exempt?.has(other.machine)
    const counted = ofService.filter(isCounted)
    const max = definition.effective['max-instances']
    if (counted.length > max) this.fail('max-instances', `the limit is ${max}: ${counted.join(', ')}`)
  }

  /**
   * Notes an order to start instances. A partition can delay it, so the hosts that are unreachable now stay exempt from
   * the limit when it arrives. @returns the function to call then
   */
  sendingStart(id: ServiceId): () => void {
    const away = this.#world.machines.filter(machine => this.#isAway(machine))
    return () => {
      for (const machine of away) this.#exemptOn(machine, id)
    }
  }

  /** The leader of a term cannot reach a host. */
  lostContact(machine: SimMachine, term: Term): void {
    if (term !== this.#world.newest?.term) return
    this.#awayAtMs.set(machine, this.#world.time.nowMs)
    for (const id of machine.services.keys()) this.#exemptOn(machine, id)
  }

  #isAway(machine: SimMachine): boolean {
    return this.#world.time.nowMs < (this.#awayAtMs.get(machine) ?? Number.NEGATIVE_INFINITY) + ORDERS_MS
  }

  #exemptOn(machine: SimMachine, id: ServiceId): void {
    this.#exempt.set(id, (this.#exempt.get(id) ?? new Set()).add(machine))
  }

  /** A host that has returned stays exempt until the surplus from its absence has been removed. */
  #endExemptions(): void {
    for (const [id, exempt] of this.#exempt) {
      const parts = this.#world.machines.flatMap(({ services }) => services.get(id) ?? [])
      const count = parts.reduce((sum, { requested, running }) => sum + Math.max(requested, running.size), 0)
      if (count > (parts[0]?.definition.effective['max-instances'] ?? 0)) continue
      for (const machine of exempt) if (!this.#isAway(machine)) exempt.delete(machine)
      if (exempt.size === 0) this.#exempt.delete(id)
    }
  }
}
