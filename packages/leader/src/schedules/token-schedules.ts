import { type CallOrder, type ScheduleRecord, STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import { DueQueue } from '../state/due-queue.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** The text by which tokens with a schedule are found without parsing them. */
export const SCHEDULE_TEXT = '"schedule":[{'
/** Timers ignore a step of the wall clock, so the one timer of all schedules reads that clock at least this often. */
const CLOCK_CHECK_MS = 5_000
/** The pause before a failed write is repeated, or a call that no router has begun is ordered again. */
const RETRY_MS = 2_000
const ORDER_TIMEOUT_MS = 5_000
/** How many tokens are reconciled at a time. Many schedules name the same minute. */
const TOKENS_AT_ONCE = 16

export interface TokenSchedulesParts {
  readonly findLive: (name: string) => TokenRecord | undefined
  /** Takes the instances that a token's windows keep: 0 between windows, and undefined if it has none. */
  readonly keepInstances: (name: string, count: number | undefined) => void
}

/**
 * Carries out the schedules of tokens. `planSchedule` decides. This class stores each plan in the name of the leader's
 * term, and only then orders a router to make a call.
 */
export class TokenSchedules {
  readonly #state: LeaderState
  readonly #parts: TokenSchedulesParts
  /** When each token's plan changes, on the wall clock. */
  readonly #due = new DueQueue<string>()
  /** The tokens that have a schedule, or may still have its record. */
  readonly #known = new Set<string>()
  readonly #queue = new Set<string>()
  readonly #busy = new Set<string>()
  #cancelTimer: (() => void) | undefined
  #checkedAtMs = 0
  #orders = 0

  constructor(state: LeaderState, parts: TokenSchedulesParts) {
    this.#state = state
    this.#parts = parts
  }

  /** Begins with these tokens, and removes the records that an earlier leader has left of others. */
  start(names: readonly string[]): void {
    for (const name of names) this.tokenChanged(name, true)
    Array.fromAsync(this.#state.options.store.list(STORE_PREFIXES.schedules)).then(
      entries => {
        const stored = entries.map(({ key }) => key.slice(STORE_PREFIXES.schedules.length))
        for (const name of stored) if (!this.#known.has(name)) this.tokenChanged(name, true)
      },
      error => this.#state.log.warn({ err: error }, 'could not list the records of schedules'),
    )
  }

  tokenChanged(name: string, mayHaveSchedule: boolean): void {
    if (mayHaveSchedule) this.#known.add(name)
    if (!this.#known.has(name)) return
    this.#queue.add(name)
    this.#work()
  }

  stop(): void {
    this.#cancelTimer?.()
  }

  #work(): void {
    for (const name of this.#queue) {
      if (this.#busy.size >= TOKENS_AT_ONCE || this.#state.isStopped) return
      if (this.#busy.has(name)) continue
      this.#queue.delete(name)
      this.#busy.add(name)
      void this.#reconcile(name)
        .catch(error => {
          this.#state.log.warn({ err: error, token: name }, 'could not carry out a schedule; retrying')
          return this.#state.clock.wallMs() + RETRY_MS
        })
        .then(atMs => {
          this.#busy.delete(name)
          this.#due.set(name, atMs)
          this.#arm()
          this.#work()
        })
    }
  }

  /** @returns when the token must be reconciled again */
  async #reconcile(name: string): Promise<number> {
    const { clock, options } = this.#state
    const { store, ownStore = store } = options
    const key = STORE_PREFIXES.schedules + name
    const token = this.#parts.findLive(name)
    const planner = token?.schedule?.length ? await import('@waiter/services/schedule') : undefined
    const stored = await store.get(key)
    if (this.#state.isStopped) return Number.POSITIVE_INFINITY
    const before = stored && (JSON.parse(stored.value) as ScheduleRecord)
    const nowMs = clock.wallMs()
    const plan = planner?.planSchedule(token, before, nowMs)
    this.#parts.keepInstances(name, plan?.instances)
    const text = plan?.record && JSON.stringify(plan.record)
    const isSame = text === stored?.value
    // A conflict means that a router has just changed a call's state, so the plan is made again.
    if (!isSame && (await ownStore.compareAndSet(key, stored?.version ?? 0, text)).kind !== 'written') return nowMs
    if (plan === undefined) {
      if (!this.#queue.has(name)) this.#known.delete(name)
      return Number.POSITIVE_INFINITY
    }
    for (const call of plan.pending) await this.#order({ token: name, ...call })
    return plan.pending.length > 0 ? Math.min(plan.changesAtMs, clock.wallMs() + RETRY_MS) : plan.changesAtMs
  }

  /** Offers a call to the next router in turn. The call's record shows later whether the router has begun it. */
  async #order(order: CallOrder): Promise<void> {
    const sessions = [...this.#state.sessions.values()].filter(({ isDraining }) => !isDraining)
    const session = sessions[this.#orders++ % sessions.length]
    if (session === undefined || this.#state.isStopped) return
    const question = { topic: 'scheduled-call', argumentJson: JSON.stringify(order) }
    await this.#state.askRouters([session], question, ORDER_TIMEOUT_MS)
  }

  #arm(): void {
    const { clock } = this.#state
    this.#cancelTimer?.()
    if (this.#state.isStopped || this.#due.nextAt === Number.POSITIVE_INFINITY) return
    const nowMs = clock.wallMs()
    // After a step back, windows may be open or closed that were not before.
    if (nowMs < this.#checkedAtMs) for (const name of this.#known) this.#due.set(name, nowMs)
    this.#checkedAtMs = nowMs
    this.#cancelTimer = clock.schedule(Math.max(0, Math.min(CLOCK_CHECK_MS, this.#due.nextAt - nowMs)), () => {
      for (const name of this.#due.takeDue(clock.wallMs())) this.#queue.add(name)
      this.#arm()
      this.#work()
    })
  }
}
