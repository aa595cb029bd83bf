import {
  chooseStandbyStops,
  NO_SLEEPS,
  recordSleep,
  STANDBY_START_SECONDS_MIN,
  type StandbyCandidate,
} from '../standby.ts'

export interface StandbySetup {
  /** The budget of the one host on which all services run. */
  readonly budgetMb: number
  /** Returns the memory that an idle instance of the named service uses. */
  memMbOf(service: string): number
}

/** The cost and the benefit of standby, summed over all services. */
export interface StandbyTotals {
  instanceSeconds: number
  memMbSeconds: number
  memMbMax: number
  /** How often an instance was needed and came from standby. */
  savedStarts: number
}

interface Sleeper extends StandbyCandidate {
  readonly service: string
}

/** Simulates the standby of one host with the leader's rules. Its methods must be called in the order of time. */
export class StandbyPool {
  readonly totals: StandbyTotals = { instanceSeconds: 0, memMbSeconds: 0, memMbMax: 0, savedStarts: 0 }
  readonly #setup: StandbySetup
  /** The services whose last instance has stopped or is on standby. */
  readonly #asleep = new Map<string, Sleeper>()
  readonly #histories = new Map<string, StandbyCandidate['history']>()
  readonly #kept = new Set<Sleeper>()
  #memMb = 0

  constructor(setup: StandbySetup) {
    this.#setup = setup
  }

  /** Offers the last instance of a service, which its policy has given up. */
  offer(service: string, startSeconds: number, now: number): void {
    if (startSeconds <= STANDBY_START_SECONDS_MIN) return
    const history = this.#histories.get(service) ?? NO_SLEEPS
    const sleeper = { service, startSeconds, history, sinceSeconds: now, memMb: this.#setup.memMbOf(service) }
    this.#asleep.set(service, sleeper)
    this.#kept.add(sleeper)
    this.#memMb += sleeper.memMb
    for (const loser of chooseStandbyStops([...this.#kept], this.#setup.budgetMb, now)) this.#release(loser, now)
    this.totals.memMbMax = Math.max(this.totals.memMbMax, this.#memMb)
  }

  /** Ends the sleep of a service that needs an instance. Returns the start time of its instance if that is on standby. */
  wake(service: string, now: number): number | undefined {
    const sleeper = this.#asleep.get(service)
    if (sleeper === undefined) return undefined
    this.#asleep.delete(service)
    this.#histories.set(service, recordSleep(sleeper.history, now - sleeper.sinceSeconds))
    if (!this.#kept.has(sleeper)) return undefined
    this.#release(sleeper, now)
    this.totals.savedStarts += 1
    return sleeper.startSeconds
  }

  close(now: number): void {
    for (const sleeper of this.#kept) this.#release(sleeper, Math.max(now, sleeper.sinceSeconds))
  }

  #release(sleeper: Sleeper, now: number): void {
    this.#kept.delete(sleeper)
    this.#memMb -= sleeper.memMb
    this.totals.instanceSeconds += now - sleeper.sinceSeconds
    this.totals.memMbSeconds += (now - sleeper.sinceSeconds) * sleeper.memMb
  }
}
