import type { Millis, ServiceId } from '@waiter/base'
import type { CallSuspect, LeaderQuestions } from '@waiter/protocol'
import type { ManagedService } from '../services/managed-service.ts'
import { isEnded, recordOf } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { ShareAccount } from './share-account.ts'

/** The pause between two queries about one service. */
const ASK_EVERY_MS = 1_000
const ANSWER_MS_MAX = 5_000
/** For this long after a call, caller and callee may run together beyond a limit without a new confirmation. */
const RECENT_CALL_MS = 60_000
/**
 * Routers trace only queued requests, so a call that a running instance has accepted is unknown. When a known call has
 * waited this long, every draining service with a connection to the router counts as one of its callers.
 */
const STUCK_CALL_MS = 30_000
/**
 * A draining service that has waited this long may be waiting for itself. The time doubles with each cancelled drain,
 * so that a client which only shares an instance's address cannot prolong a turn for ever.
 */
const SELF_CALL_AFTER_MS = 10_000
/** A service counts as its own caller for this long, which cancels its drain. The drain then begins again. */
const SELF_CALL_MS = 5_000
const OPEN_QUERIES_MAX = 8
const SUSPECTS_MAX = 500

type Query = LeaderQuestions['callers']

interface Calls {
  /** When a router last confirmed each caller. */
  readonly confirmedAtMs: Map<ManagedService, Millis>
  nextQueryMs: Millis
  /** How often the service has been confirmed as its own caller in its present turn. */
  selfCalls: number
}

/** Asks the routers which services have sent the requests that wait for a service without room. */
export class CallFinder {
  readonly #state: LeaderState
  readonly #onFound: () => void
  readonly #calls = new WeakMap<ShareAccount, Calls>()
  #openQueries = 0

  constructor(state: LeaderState, onFound: () => void) {
    this.#state = state
    this.#onFound = onFound
  }

  /** Sets the `callers` of all claims, and sends the queries that are due. */
  update(accounts: ReadonlyMap<ManagedService, ShareAccount>, nowMs: Millis): void {
    const due: ShareAccount[] = []
    for (const account of accounts.values()) {
      const calls = this.#calls.get(account)
      if (isWaiting(account) && nowMs >= (calls?.nextQueryMs ?? nowMs)) due.push(account)
      if (calls !== undefined) this.#updateCallers(account, calls, accounts, nowMs)
    }
    if (due.length === 0) return
    const busy = [...accounts.keys()].filter(hasRunningRequests).slice(0, SUSPECTS_MAX)
    const dueMsOf = (account: ShareAccount): Millis => this.#calls.get(account)?.nextQueryMs ?? 0
    for (const account of due.sort((a, b) => dueMsOf(a) - dueMsOf(b))) {
      const selfCalls = this.#calls.get(account)?.selfCalls ?? 0
      const mayCallItself = nowMs >= account.waitingSinceMs! + SELF_CALL_AFTER_MS * 2 ** selfCalls
      const suspects = busy.filter(service => service !== account.service || mayCallItself)
      if (suspects.length > 0 && this.#openQueries < OPEN_QUERIES_MAX) void this.#ask(account, suspects)
    }
  }

  #updateCallers(
    account: ShareAccount,
    calls: Calls,
    accounts: ReadonlyMap<ManagedService, ShareAccount>,
    nowMs: Millis,
  ): void {
    const isOver = !isWaiting(account) && (account.isIdle || account.running === 0)
    if (account.running === 0) calls.selfCalls = 0
    for (const [caller, atMs] of calls.confirmedAtMs) {
      const isExpired = caller === account.service && nowMs >= atMs + SELF_CALL_MS
      if (isOver || isExpired || (accounts.get(caller)?.isIdle ?? true) || caller.requested === 0)
        calls.confirmedAtMs.delete(caller)
    }
    account.callers = Array.from(calls.confirmedAtMs.keys(), caller => accounts.get(caller)!)
    account.isCallRecent = [...calls.confirmedAtMs.values()].some(atMs => nowMs < atMs + RECENT_CALL_MS)
    if (isOver && !account.activity.hasWork && calls.nextQueryMs !== Number.POSITIVE_INFINITY)
      this.#calls.delete(account)
  }

  async #ask(account: ShareAccount, suspects: readonly ManagedService[]): Promise<void> {
    const { service } = account
    const calls = this.#calls.getOrInsertComputed(account, () => ({
      confirmedAtMs: new Map(),
      nextQueryMs: 0,
      selfCalls: 0,
    }))
    calls.nextQueryMs = Number.POSITIVE_INFINITY
    const waitedMs = this.#state.clock.nowMs() - (account.waitingSinceMs ?? Number.POSITIVE_INFINITY)
    const isStuck = account.callers.length > 0 && waitedMs >= STUCK_CALL_MS
    this.#openQueries += 1
    const callerIds = await this.#query(
      service,
      suspects.map(suspect => describeSuspect(suspect, isStuck && suspect !== service)),
    )
    this.#openQueries -= 1
    const nowMs = this.#state.clock.nowMs()
    // A call that an instance has already accepted is not queued, so routers do not report it.
    if (!hasRunningRequests(service)) calls.confirmedAtMs.clear()
    const callers = suspects.filter(({ id }) => callerIds.has(id))
    for (const caller of callers) calls.confirmedAtMs.set(caller, nowMs)
    if (callers.includes(service)) calls.selfCalls += 1
    calls.nextQueryMs = nowMs + ASK_EVERY_MS
    if (callers.length > 0) this.#onFound()
  }

  /** Returns no callers for routers that fail, are late, or run a release that does not know the query. */
  async #query(callee: ManagedService, suspects: readonly CallSuspect[]): Promise<ReadonlySet<ServiceId>> {
    const { sessions, askRouters, log } = this.#state
    const argument: Query['argument'] = { serviceId: callee.id, suspects }
    const question = { topic: 'callers' satisfies keyof LeaderQuestions, argumentJson: JSON.stringify(argument) }
    const asked = [...callee.loads.entries()].flatMap(([id, { waiting }]) => (waiting > 0 && sessions.get(id)) || [])
    try {
      const { answers } = await askRouters(asked, question, ANSWER_MS_MAX)
      return new Set(answers.flatMap(({ answerJson }) => (JSON.parse(answerJson) as Query['answer'] | null) ?? []))
    } catch (error) {
      log.debug({ err: error, serviceId: callee.id }, 'could not ask the routers for the callers of a service')
      return new Set()
    }
  }
}

function isWaiting({ waitingSinceMs, service }: ShareAccount): boolean {
  return waitingSinceMs !== undefined && service.loads.waiting > 0
}

function hasRunningRequests(service: ManagedService): boolean {
  const { outstanding, waiting } = service.usage()
  return outstanding > waiting
}

function describeSuspect({ id, instances, removals }: ManagedService, isStuck: boolean): CallSuspect {
  const running = [...instances.values()].map(recordOf).filter(record => !isEnded(record))
  return {
    serviceId: id,
    hosts: [...new Set(running.map(({ host }) => host))],
    directories: running.flatMap(({ logDirectory }) => logDirectory ?? []),
    matchesAnyConnection: isStuck && removals.size > 0,
  }
}
