import { type ServiceId, WaiterError } from '@waiter/base'
import { mayChangeToken } from '@waiter/services'
import type { Explanation, ServiceStatus, StatusRow } from '@waiter/status'
import { warnOfDisks } from './disk-warnings.ts'
import { NO_LEADER, noLeaderError } from './no-leader.ts'
import { warnOfRedis } from './redis-warning.ts'
import { type RowChange, RowTable } from './row-table.ts'
import { type StatusParts, TokenInspector } from './token-inspector.ts'

/** While there are subscribers, the leader is asked for changes this often. */
const POLL_MS = 2_000
/** The cached rows are dropped after this long without a request. */
const UNUSED_MS = 60_000
const NO_ROWS: ReadonlyMap<string, StatusRow> = new Map()

/** The status of all tokens and services. All viewers on a router share one overview, which is idle without viewers. */
export class Overview {
  readonly inspector: TokenInspector
  readonly #parts: StatusParts
  readonly #listeners = new Set<(change: RowChange) => void>()
  #table: RowTable | undefined
  #warning: string | undefined
  #redisWarning: string | undefined
  #diskWarnings: readonly string[] = []
  #isInformed = false
  #refreshing: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(parts: StatusParts) {
    this.#parts = parts
    this.inspector = new TokenInspector(parts)
    parts.tokens.onChange(token => this.tokenChanged(token))
  }

  /** The rows by name, as of the last refresh. A row is replaced only if its content changes. */
  get rows(): ReadonlyMap<string, StatusRow> {
    return this.#table?.rows ?? NO_ROWS
  }

  get warnings(): readonly string[] {
    return [...this.#diskWarnings, this.#warning, this.#redisWarning].filter(warning => warning !== undefined)
  }

  /** True once a leader has responded. Until then there are no rows, because every token would look idle. */
  get isInformed(): boolean {
    return this.#isInformed
  }

  /** False if the leader did not answer the last refresh. A read of the store would then wait in vain. */
  get hasLeader(): boolean {
    return this.#warning !== NO_LEADER
  }

  /** Refreshes the rows of these names, or all. If the leader does not respond, `warnings` reports that. */
  async refresh(names?: readonly string[]): Promise<void> {
    this.#table ??= new RowTable(this.#parts, this.inspector)
    const table = this.#table
    // A refresh that is under way may have passed the missing rows.
    if (table.include(names) && this.#refreshing !== undefined) await this.#refreshing
    clearTimeout(this.#timer)
    this.#refreshing ??= this.#refresh(table)
      .catch(error => this.#parts.options.log.error({ err: error }, 'could not update the overview'))
      .finally(() => {
        this.#refreshing = undefined
        this.#arm()
      })
    await this.#refreshing
  }

  /** Keeps the rows up to date, and reports changes of rows or warnings. @returns a function that unsubscribes */
  subscribe(listener: (change: RowChange) => void): () => void {
    if (this.#listeners.add(listener).size === 1) this.#arm()
    return () => {
      if (this.#listeners.delete(listener) && this.#listeners.size === 0) this.#arm()
    }
  }

  /** Returns true if the requester is the row's owner or editor, or an administrator. */
  isOwn(requester: string, { name, kind, owner }: Pick<StatusRow, 'name' | 'kind' | 'owner'>): boolean {
    const known = kind === 'token' ? this.#parts.tokens.find(name) : undefined
    return mayChangeToken(requester, known ?? { owner }, this.#parts.options.entitlements)
  }

  /** Returns a token's ordinary and pinned services, as of the last refresh. */
  servicesOf(token: string): readonly ServiceStatus[] {
    return this.#table?.services.servicesOf(token) ?? []
  }

  findService(id: ServiceId): ServiceStatus | undefined {
    return this.#table?.services.find(id)
  }

  /** Returns one of `rows` as this user may see it: those who may read a service's logs get the names of its routes. */
  showTo(requester: string, row: StatusRow): StatusRow {
    return this.#table?.showTo(requester, row) ?? row
  }

  explain(name: string, requester: string): Promise<Explanation> {
    return this.inspector.explain(name, requester).catch(error => {
      const isUnreachable = error instanceof WaiterError && error.code === 'WTR_CONTROL_UNREACHABLE'
      throw isUnreachable ? noLeaderError(error, this.#parts.options.findClockProblem?.()) : error
    })
  }

  /** Marks a token's row for recomputation after the token was written or one of its versions was withdrawn. */
  tokenChanged(token: string): void {
    this.#table?.markToken(token)
  }

  suspensionChanged(serviceId: ServiceId): void {
    this.#table?.markService(serviceId)
  }

  stop(): void {
    this.#listeners.clear()
    clearTimeout(this.#timer)
    this.#table = undefined
    this.#isInformed = false
  }

  async #refresh(table: RowTable): Promise<void> {
    const before = this.#warning
    const warningsBefore = this.warnings.join()
    const redisBefore = this.#redisWarning
    // If no control node responds, keep the previous warning about Redis. The separate warning about the unreachable
    // leader already reports that failure.
    const asking = this.#parts.options.store.describeShared?.().then(warnOfRedis, () => redisBefore)
    try {
      await table.services.update(this.inspector.link)
      this.#warning = undefined
      this.#isInformed = true
    } catch (error) {
      if (before !== NO_LEADER) this.#parts.options.log.warn({ err: error }, 'could not read the status of services')
      this.#warning = NO_LEADER
    }
    this.#redisWarning = await asking
    this.#diskWarnings = await warnOfDisks(this.#parts)
    const change = this.#isInformed ? await table.compute() : { changed: [], removed: [] }
    const hasSameWarnings = this.warnings.join() === warningsBefore
    if (change.changed.length + change.removed.length === 0 && hasSameWarnings) return
    for (const listener of [...this.#listeners]) listener(change)
  }

  #arm(): void {
    clearTimeout(this.#timer)
    this.#timer =
      this.#listeners.size > 0
        ? setTimeout(() => void this.refresh(), POLL_MS)
        : setTimeout(() => this.stop(), UNUSED_MS)
    this.#timer.unref()
  }
}
