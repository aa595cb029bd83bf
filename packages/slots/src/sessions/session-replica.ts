import type { ServiceId } from '@waiter/base'
import { SessionBudget } from './session-budget.ts'
import { SessionOutbox } from './session-outbox.ts'
import { type FindSessions, findPlace, type SessionTable } from './session-table.ts'
import {
  type SessionPlace,
  type SessionQuery,
  type SessionQuestion,
  type SessionUpdate,
  UPDATE_ROWS_MAX,
} from './session-types.ts'

/** A session in use is sent to the leader again after this long, so that the leader forgets idle ones first. */
const RENEWAL_MS = 60_000
/** The limit on one router's unanswered questions about one service. */
export const SESSION_QUESTIONS_MAX = 10_000

export interface SessionReplicaOptions {
  readonly find: FindSessions
  /** Lists the tables of all services. */
  readonly listTables: () => readonly SessionTable[]
  readonly nowMs: () => number
  /** Called when `collect` has a message for the leader. */
  readonly onNews: () => void
}

interface OpenQuery {
  readonly query: SessionQuery
  readonly onAnswer: (place: SessionPlace | undefined) => void
}

/**
 * A router's copy of the sessions that are identified by a header (rules T1 to T6). The router finds known sessions
 * without a message, asks the leader about the others, and gives its whole copy to every new leader.
 */
export class SessionReplica {
  readonly #options: SessionReplicaOptions
  readonly #budget: SessionBudget
  readonly #outbox = new SessionOutbox()
  readonly #wanted = new Set<ServiceId>()
  readonly #open = new Map<number, OpenQuery>()
  /** The number of open queries, by their first service. */
  readonly #openCounts = new Map<ServiceId, number>()
  #unsent = new Set<number>()
  #lastQueryId = 0
  /** The leader's round that has not been confirmed yet, or 0. */
  #round = 0
  #isConnected = false

  constructor(options: SessionReplicaOptions) {
    this.#options = options
    this.#budget = new SessionBudget(options.listTables)
  }

  /** Returns the instance of a session, or undefined if only the leader can tell whether it has one. */
  locate(serviceIds: readonly ServiceId[], key: string): SessionPlace | undefined {
    const { find, nowMs } = this.#options
    const place = findPlace(find, serviceIds, key)
    const row = place && find(place.serviceId)?.table.get(key)
    if (place !== undefined && row !== undefined && nowMs() - row.sharedAtMs >= RENEWAL_MS) this.#share(place, key)
    return place
  }

  /** Records a session that an instance has named in a response, unless an instance already has it. */
  bind(place: SessionPlace, key: string): void {
    if (this.locate([place.serviceId], key) === undefined) this.#share(place, key)
  }

  /**
   * Asks the leader. The question is repeated to each new leader until it is answered or cancelled.
   *
   * @returns a function that cancels the question, or undefined if too many are open
   */
  ask(question: SessionQuestion, onAnswer: OpenQuery['onAnswer']): (() => void) | undefined {
    const [serviceId = ''] = question.serviceIds
    const count = this.#openCounts.get(serviceId) ?? 0
    if (count >= SESSION_QUESTIONS_MAX) return undefined
    this.#openCounts.set(serviceId, count + 1)
    const queryId = ++this.#lastQueryId
    this.#open.set(queryId, { query: { ...question, queryId }, onAnswer })
    this.#unsent.add(queryId)
    this.#options.onNews()
    return () => void this.#close(queryId)
  }

  /** Exchanges a service's whole table with the leader. Call it when a leader first assigns the service. */
  follow(serviceId: ServiceId): void {
    this.#wanted.add(serviceId)
    this.#outbox.add(serviceId, this.#options.find(serviceId)?.table.keys() ?? [])
    this.#options.onNews()
  }

  /** Starts sending. Call it after `follow` was called for every service of a leader's first assignment. */
  connected(): void {
    this.#isConnected = true
    if (this.#hasNews) this.#options.onNews()
  }

  lost(): void {
    this.#isConnected = false
    this.#round = 0
    this.#outbox.clear()
    this.#wanted.clear()
    this.#unsent = new Set(this.#open.keys())
  }

  receive({ round, bindings, answers }: SessionUpdate): void {
    for (const binding of bindings) this.#write(binding, binding.key)
    for (const { queryId, place } of answers) {
      const open = this.#close(queryId)
      if (open === undefined) continue
      const { key } = open.query
      if (place !== undefined && key !== '') this.#write(place, key)
      open.onAnswer(place)
    }
    if (round === 0) return
    this.#round = round
    this.#options.onNews()
  }

  /** Returns the next message for the leader, or undefined if there is nothing to send. */
  collect(): SessionUpdate | undefined {
    if (!this.#isConnected || !this.#hasNews) return undefined
    const bindings = this.#outbox.take(this.#options.find)
    const round = this.#outbox.isEmpty ? this.#round : 0
    if (round > 0) this.#round = 0
    const queries: SessionQuery[] = []
    for (const queryId of this.#unsent) {
      if (queries.length === UPDATE_ROWS_MAX) break
      this.#unsent.delete(queryId)
      queries.push(this.#open.get(queryId)!.query)
    }
    const wantedServiceIds = [...this.#wanted]
    this.#wanted.clear()
    return { round, bindings, wantedServiceIds, queries, answers: [] }
  }

  get #hasNews(): boolean {
    return !this.#outbox.isEmpty || this.#round + this.#unsent.size + this.#wanted.size > 0
  }

  #share(place: SessionPlace, key: string): void {
    this.#write(place, key)
    this.#outbox.add(place.serviceId, [key])
    this.#options.onNews()
  }

  #write({ serviceId, instanceId }: SessionPlace, key: string): void {
    const { find, nowMs } = this.#options
    find(serviceId)?.table.set(key, instanceId, nowMs())
    this.#budget.noteWrite()
  }

  #close(queryId: number): OpenQuery | undefined {
    const open = this.#open.get(queryId)
    if (open === undefined) return undefined
    this.#open.delete(queryId)
    this.#unsent.delete(queryId)
    const [serviceId = ''] = open.query.serviceIds
    const count = this.#openCounts.get(serviceId)! - 1
    if (count === 0) this.#openCounts.delete(serviceId)
    else this.#openCounts.set(serviceId, count)
    return open
  }
}
