import type { Clock, Term } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { ServiceState } from '../../../../drivers/src/process/service-state.ts'
import { type Program, programOf } from './programs.ts'
import type { SimMachine } from './sim-machine.ts'

/** The default of `expiry-threshold`. */
const EXPIRY_THRESHOLD = 5

/** A request that `fails` gets the status 500 at once. One that `hangs` gets no response. */
export type Sickness = 'fails' | 'hangs'

/** An application gives up a route that hangs after this time, and closes the connection. */
const HANGING_ROUTE_MS = 20_000
/** The same for the requests at an instance that hangs. */
const HANGING_INSTANCE_MS = 100_000

/** An instance, with the fields that the process scheduler's pure functions read. */
export class SimInstance {
  record: InstanceRecord
  readonly machine: SimMachine
  readonly definition: ServiceDefinition
  readonly program: Program
  readonly setup: { readonly streak: number }
  /** Set when the instance is told to stop or fails. Its process exists until `exited` resolves. */
  ending: 'killed' | 'failed' | undefined
  healthySinceMs: number | undefined
  // These times are those of the simulation, which no fault changes.
  readonly startedAtMs: number
  healthyAtMs: number = Number.POSITIVE_INFINITY
  /** When the last ordinary request arrived. */
  askedAtMs = 0
  /** The term of the last leader that a user has asked to replace the instance, or to kill its service. */
  restartedInTerm: Term | undefined
  killedInTerm: Term | undefined
  wasOfferedStandby = false
  /** Set once `expiry-threshold` connections of one router have timed out in a row. */
  hasExpired = false
  /** How long its scheduled calls take, if that is not left to chance. */
  callMs: number | undefined
  /** Set if all requests go wrong, although the health check passes. */
  sickness: Sickness | undefined
  readonly exited = Promise.withResolvers<void>()
  /** The callbacks that break the requests in progress. */
  readonly requests = new Set<() => void>()
  /** When the last of its background jobs ends, by the clock of its host. */
  #busyUntilMs = 0
  readonly #timeoutsByRouter = new Map<object, number>()

  constructor(machine: SimMachine, { definition, streak }: ServiceState, record: InstanceRecord, nowMs: number) {
    this.startedAtMs = nowMs
    this.machine = machine
    this.definition = definition
    this.program = programOf(definition)
    this.setup = { streak }
    this.record = record
  }

  get isActive(): boolean {
    return this.ending === undefined
  }

  get isStopping(): boolean {
    return this.ending !== undefined
  }

  get isFailing(): boolean {
    return this.ending === 'failed'
  }

  get isListening(): boolean {
    return this.isActive && this.record.state === 'healthy'
  }

  noteConnection(router: object, outcome: 'answered' | 'timed out'): void {
    const timeouts = outcome === 'answered' ? 0 : (this.#timeoutsByRouter.get(router) ?? 0) + 1
    this.#timeoutsByRouter.set(router, timeouts)
    if (timeouts >= EXPIRY_THRESHOLD) this.hasExpired = true
  }

  get healthyMs(): number {
    return this.healthySinceMs === undefined ? 0 : this.machine.process.clock.nowMs() - this.healthySinceMs
  }

  get isKilledByUser(): boolean {
    return this.killedInTerm !== undefined
  }

  get isBusy(): boolean {
    return this.machine.process.clock.nowMs() < this.#busyUntilMs
  }

  beginJob(lastsMs: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.machine.process.clock.nowMs() + lastsMs)
  }

  /** Works on a request, whose sender has this clock. `onReset` is called if the process ends first. */
  serve(
    clock: Clock,
    tookMs: number,
    ends: { onAnswer(status: number): void; onReset(): void },
    route?: Sickness,
  ): void {
    const sickness = this.sickness ?? route
    const hangMs = this.sickness === undefined ? HANGING_ROUTE_MS : HANGING_INSTANCE_MS
    const breakOff = (): void => {
      cancel()
      ends.onReset()
    }
    const cancel = clock.schedule({ fails: 1, hangs: hangMs, none: tookMs }[sickness ?? 'none'], () => {
      this.requests.delete(breakOff)
      if (sickness === 'hangs') ends.onReset()
      else ends.onAnswer(this.program.behaviour === 'good' && sickness === undefined ? 200 : 500)
    })
    this.requests.add(breakOff)
  }

  toString(): string {
    const { definition, machine, record } = this
    return `"${definition.effective.cmd}" ${definition.id.slice(-6)} on ${machine.name}:${record.port}`
  }
}
