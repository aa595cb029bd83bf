import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Millis, ServiceId } from '@waiter/base'
import type { KnownToken } from '@waiter/router'
import { findMissingRequired, type TokenRecord, type TokenVersion } from '@waiter/services'
import { hasRouteNames, rowOfService, rowOfToken, type ServiceStatus, type StatusRow } from '@waiter/status'
import { StatusReplica, tokensOf } from './status-replica.ts'
import type { StatusParts, TokenInspector } from './token-inspector.ts'

/** How many rows are computed before yielding to the event loop. */
const ROWS_PER_TURN = 250

export interface RowChange {
  readonly changed: readonly StatusRow[]
  readonly removed: readonly string[]
}

/**
 * A row for each token, and for each running service that no token's row covers. Only rows marked as changed are
 * recomputed.
 */
export class RowTable {
  readonly rows: Map<string, StatusRow> = new Map()
  readonly services: StatusReplica = new StatusReplica(service => this.#mark(service))
  readonly #parts: StatusParts
  readonly #inspector: TokenInspector
  readonly #markedTokens = new Set<string>()
  readonly #markedServices = new Set<ServiceId>()
  /** Maps each token to the services that its row covers. */
  readonly #covered = new Map<string, readonly (ServiceId | undefined)[]>()
  /**
   * Maps each token to the end of its fallback period, during which an older version may serve in place of the latest.
   */
  readonly #expiries = new Map<string, Millis>()
  /** The resolved versions of each token, by its rollout record, which is replaced at every write. */
  readonly #resolved = new WeakMap<object, readonly TokenVersion[]>()
  /** Computes a row for one user. It lists only rows whose services have route names, which the shared rows omit. */
  readonly #personal = new Map<string, (requester: string) => StatusRow>()
  /** True if the leader does not know a suspended service. Only the id of each token's service then tells whose it is. */
  #hasUnknownSuspended = false
  #hasAll = false

  constructor(parts: StatusParts, inspector: TokenInspector) {
    this.#parts = parts
    this.#inspector = inspector
  }

  /**
   * Makes the next computation cover these names, or all tokens. Otherwise a sleeping token gets no row, so that a
   * question about one token stays cheap. Returns true if a row has yet to be computed.
   */
  include(names: readonly string[] | undefined): boolean {
    if (this.#hasAll) return this.#markedTokens.size > 0
    const { tokens } = this.#parts
    this.#hasAll = names === undefined
    const wanted =
      names?.filter(name => tokens.find(name) !== undefined) ?? Array.from(tokens.entries(), ([name]) => name)
    const missing = wanted.filter(name => !this.#covered.has(name))
    for (const name of missing) this.markToken(name)
    return missing.length > 0
  }

  /** Returns a row with the names of routes that this user may see. */
  showTo(requester: string, row: StatusRow): StatusRow {
    return this.#personal.get(row.name)?.(requester) ?? row
  }

  markToken(token: string): void {
    this.#markedTokens.add(token)
  }

  markService(id: ServiceId): void {
    const service = this.services.find(id)
    if (service !== undefined) this.#mark(service)
    // Any token may describe a service that the leader does not know.
    else for (const token of this.#covered.keys()) this.markToken(token)
  }

  async compute(): Promise<RowChange> {
    const nowMs = Date.now()
    for (const [token, untilMs] of this.#expiries) if (nowMs >= untilMs) this.markToken(token)
    const suspensions = this.#markedTokens.size === 0 ? [] : [...this.#parts.suspensions.entries()]
    this.#hasUnknownSuspended = suspensions.some(([id, { suspended }]) => suspended && !this.services.find(id))
    const computed = new Map<string, StatusRow | undefined>()
    for (const token of [...this.#markedTokens]) {
      this.#markedTokens.delete(token)
      computed.set(token, this.#rowOfToken(token))
      if (computed.size % ROWS_PER_TURN === 0) await nextTurn()
    }
    // If a token has the same name as a service id, the token takes precedence.
    for (const id of this.#markedServices) if (!this.#covered.has(id)) computed.set(id, this.#rowOfService(id))
    this.#markedServices.clear()
    const changed: StatusRow[] = []
    const removed: string[] = []
    for (const [name, row] of computed) {
      if (row === undefined && this.rows.delete(name)) removed.push(name)
      if (row === undefined || isSame(row, this.rows.get(name))) continue
      this.rows.set(name, row)
      changed.push(row)
    }
    return { changed, removed }
  }

  #mark(service: ServiceStatus): void {
    this.#markedServices.add(service.id)
    for (const token of tokensOf(service)) this.markToken(token)
  }

  #rowOfService(id: ServiceId): StatusRow | undefined {
    const service = this.services.find(id)
    this.#personal.delete(id)
    if (service === undefined || service.state === 'idle') return undefined
    const isCovered = tokensOf(service).some(token => this.#covered.get(token)?.includes(id))
    if (isCovered) return undefined
    if (hasRouteNames(service))
      this.#personal.set(id, requester => rowOfService(this.#inspector.showServiceTo(requester, service)))
    return rowOfService(service)
  }

  #rowOfToken(token: string): StatusRow | undefined {
    const known = this.#parts.tokens.find(token)
    const services = this.services.servicesOf(token)
    for (const { id } of services) this.#markedServices.add(id)
    this.#expiries.delete(token)
    this.#personal.delete(token)
    if (known === undefined || known.record.deleted === true) {
      this.#covered.delete(token)
      return undefined
    }
    const ordinary = services.filter(({ pinned }) => pinned === undefined)
    const versions = this.#findPlainVersion(token, known, ordinary) ?? this.#resolve(token, known.record)
    const standing = this.#inspector.standingOf(token, known.record, versions, services)
    const own = [...standing.services, ...standing.pinned]
    const ids = [...versions.map(({ serviceId }) => serviceId), ...own.map(({ id }) => id)]
    this.#covered.set(token, ids)
    if (Number.isFinite(standing.untilMs)) this.#expiries.set(token, standing.untilMs)
    const variants = services.filter(one => one.state !== 'idle' && !ids.includes(one.id))
    if (standing.services.some(hasRouteNames))
      this.#personal.set(token, requester =>
        rowOfToken(this.#inspector.showTokenTo(requester, standing), variants.length),
      )
    return rowOfToken(standing, variants.length)
  }

  /**
   * Finds a token's versions without resolving the token to a service id, which would take seconds for thousands of
   * tokens. This covers the common case: the token has no service, or only the service of its latest version. Returns
   * undefined otherwise.
   */
  #findPlainVersion(
    token: string,
    known: KnownToken,
    services: readonly ServiceStatus[],
  ): readonly TokenVersion[] | undefined {
    const { withdrawals, options } = this.#parts
    const { record } = known
    if (withdrawals.find(token) !== undefined) return undefined
    if (services.length === 0) {
      const hasBasics = record.cmd && record.cpus && record.mem && record.version
      const isComplete =
        hasBasics || findMissingRequired(record, options.services).every(name => name === 'run-as-user')
      return isComplete && !this.#hasUnknownSuspended ? [{ record, etag: '' }] : undefined
    }
    const isLatest = ({ sources }: ServiceStatus): boolean => sources.some(({ version }) => version === known.etag)
    const [only, other] = services.filter(service => service.state !== 'idle' || isLatest(service))
    if (only === undefined || other !== undefined || !isLatest(only)) return undefined
    const isPlain =
      only.user === (record['run-as-user'] ?? record.owner) &&
      only.version === record.version &&
      record['allowed-params'] === undefined
    return isPlain ? [{ record, etag: known.etag, serviceId: only.id }] : undefined
  }

  #resolve(token: string, record: TokenRecord): readonly TokenVersion[] {
    const key = this.#parts.rollouts.find(token, record) ?? record
    return this.#resolved.getOrInsertComputed(key, () => this.#inspector.versionsOf(token, record, record.owner))
  }
}

function isSame(row: StatusRow, other: StatusRow | undefined): boolean {
  return other !== undefined && (Object.keys(row) as (keyof StatusRow)[]).every(key => row[key] === other[key])
}
