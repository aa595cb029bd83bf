import type { SchedulePlan } from '@waiter/applications/schedule'
import { type LeaderWriter, type Millis, SetClock, type WorkQueue } from '@waiter/base'
import { type CallOrder, type ScheduleRecord, STORE_PREFIXES } from '@waiter/services'
import type { LeaderState } from '../state/leader-state.ts'
import type { ScheduledTokens, Schedules } from '../state/schedules-port.ts'

/** Timers ignore a step of the wall clock, so that clock is read this often while any token has a schedule. */
const CLOCK_CHECK_MS = 5_000
/** The pause before a call that no router has begun is ordered again, or a plan that has failed is made again. */
const RETRY_MS = 2_000
const ORDER_TIMEOUT_MS = 5_000
/** How many tokens are reconciled at a time. Many schedules name the same minute, so owners take turns. */
const TOKENS_AT_ONCE = 16

/**
 * Carries out the schedules of tokens. `planSchedule` decides. This class stores each plan in the name of the leader's
 * term, and only then orders a router to make a call.
 */
export class TokenSchedules implements Schedules {
  readonly #state: LeaderState
  readonly #parts: ScheduledTokens
  readonly #writer: LeaderWriter
  /** The tokens that have a schedule, or may still have its record. */
  readonly #known = new Set<string>()
  readonly #queue: WorkQueue
  readonly #wallClock: SetClock
  #isWatchingClock = false
  #orders = 0

  constructor(state: LeaderState, parts: ScheduledTokens) {
    this.#state = state
    this.#parts = parts
    this.#writer = state.openWriter(STORE_PREFIXES.schedules, 'token')
    this.#wallClock = new SetClock(state.clock)
    const onError = (err: unknown, token: string): void =>
      state.log.warn({ err, token }, 'could not carry out a schedule; retrying')
    const retry = { firstMs: RETRY_MS, maxMs: RETRY_MS, onError }
    const ownerOf = (name: string): string => parts.findLive(name)?.owner ?? ''
    this.#queue = state.openQueue({ work: name => this.#reconcile(name), atOnce: TOKENS_AT_ONCE, ownerOf, retry })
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
    if (this.#known.has(name)) this.#queue.mark(name)
  }

  /** @returns after how long the token must be reconciled again */
  async #reconcile(name: string): Promise<Millis | undefined> {
    const { clock } = this.#state
    const token = this.#parts.findLive(name)
    const planner = token?.schedule?.length ? await import('@waiter/applications/schedule') : undefined
    let plan: SchedulePlan | undefined
    // Routers change the state of calls in the same record. After such a conflict, the plan is made again.
    await this.#writer.update(name, text => {
      const stored = text === undefined ? undefined : (JSON.parse(text) as ScheduleRecord)
      plan = planner?.planSchedule(this.#parts.findLive(name), stored, clock.wallMs())
      this.#parts.keepInstances(name, plan?.instances)
      return JSON.stringify(plan?.record)
    })
    if (plan === undefined) {
      if (this.#parts.findLive(name) === token) this.#known.delete(name)
      return undefined
    }
    for (const { key: entry, due, reason } of plan.skips)
      this.#state.log.warn(
        { token: name, entry, due: new Date(due).toISOString(), reason },
        'a scheduled call was skipped',
      )
    this.#watchClock()
    for (const call of this.#parts.awaitsCall(name) ? [] : plan.pending) await this.#order({ token: name, ...call })
    return Math.min(plan.changesAtMs - clock.wallMs(), plan.pending.length > 0 ? RETRY_MS : Number.POSITIVE_INFINITY)
  }

  /** Offers a call to the next router in turn. The call's record shows later whether the router has begun it. */
  async #order(order: CallOrder): Promise<void> {
    const sessions = [...this.#state.sessions.values()].filter(({ isDraining }) => !isDraining)
    const session = sessions[this.#orders++ % sessions.length]
    if (session === undefined || this.#state.isStopped) return
    const question = { topic: 'scheduled-call', argumentJson: JSON.stringify(order) }
    await this.#state.askRouters([session], question, ORDER_TIMEOUT_MS)
  }

  /** Plans all schedules again after a step of the wall clock, because other windows may then be open. */
  #watchClock(): void {
    if (this.#isWatchingClock || this.#known.size === 0) return
    this.#isWatchingClock = true
    this.#state.later(CLOCK_CHECK_MS, () => {
      this.#isWatchingClock = false
      if (this.#wallClock.takeJumpMs() !== 0) for (const name of this.#known) this.#queue.mark(name)
      this.#watchClock()
    })
  }
}
