import type { DeploymentQueue } from '@waiter/applications'
import type { Clocks, Logger } from '@waiter/base'
import type { ReleaseId } from '@waiter/releases'
import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore, Version } from '@waiter/store/port'
import { listNamedReleases, NAMING_PREFIXES } from './named-releases.ts'
import type { ReleaseRecords, StoredRelease } from './release-records.ts'

/** How often the collector looks during one grace period. */
const LOOKS_PER_GRACE = 4
/** A release that was uploaded or asked for this recently stays even if space is needed, because a token is about to name it. */
export const JUST_RENEWED_MS = 60_000

export interface ReleaseCollectorOptions {
  readonly store: KeyValueStore
  readonly records: ReleaseRecords
  readonly keepUnusedMs: number
  /** Returns a number that changes with every write to the store. */
  readonly revision: () => number
  readonly clock: Clocks
  readonly log: Logger
}

/**
 * Deletes the records of unused releases. The leader runs it.
 *
 * A record is deleted when it has been unused and unchanged for the grace period, measured by this process's monotonic
 * clock. A router renews the record before it writes a token that names it. So either the deletion fails, because the
 * record has changed, or the renewal fails, and the token is not written.
 */
export class ReleaseCollector {
  readonly #options: ReleaseCollectorOptions
  #unused = new Map<ReleaseId, { readonly version: Version; readonly sinceMs: number }>()
  #seenRevision: number | undefined

  constructor(options: ReleaseCollectorOptions) {
    this.#options = options
  }

  /** @returns the delay before the next look, or undefined if the cluster has no releases */
  async look(): Promise<number | undefined> {
    const { store, keepUnusedMs, clock, log } = this.#options
    const revision = this.#options.revision()
    if (revision === this.#seenRevision && this.#unused.size === 0) return keepUnusedMs / LOOKS_PER_GRACE
    const records = await this.#options.records.list()
    if (records.size === 0) return undefined
    const used = await this.#listUsed(records)
    const nowMs = clock.nowMs()
    const unused = new Map(
      [...records]
        .filter(([id]) => !used.has(id))
        .map(([id, { version }]) => {
          const known = this.#unused.get(id)
          return [id, known?.version === version ? known : { version, sinceMs: nowMs }]
        }),
    )
    this.#unused = unused
    for (const [id, { version, sinceMs }] of unused) {
      if (nowMs - sinceMs < keepUnusedMs) continue
      const outcome = await store.compareAndSet(STORE_PREFIXES.releases + id, version, undefined)
      if (outcome.kind === 'written') log.info({ release: id }, 'collected an unused release')
    }
    this.#seenRevision = revision
    return keepUnusedMs / LOOKS_PER_GRACE
  }

  /** Deletes the records of unused releases without the grace period, except `held` and those being deployed. @returns their ids */
  async collectNow(held: readonly string[]): Promise<readonly ReleaseId[]> {
    const { store, clock, log } = this.#options
    const records = await this.#options.records.list()
    // A deployment ends after it has written its token, so one of these two readings covers its release.
    const deploying = await this.#listDeploying()
    const kept = new Set([...held, ...(await this.#listUsed(records))])
    const collected: ReleaseId[] = []
    for (const [id, { version, renewedMs, owners }] of records) {
      const beginnings = deploying.filter(({ user }) => owners.includes(user)).map(({ beganAtMs }) => beganAtMs)
      if (kept.has(id) || Math.min(clock.wallMs(), ...beginnings) - renewedMs < JUST_RENEWED_MS) continue
      const outcome = await store.compareAndSet(STORE_PREFIXES.releases + id, version, undefined)
      if (outcome.kind !== 'written') continue
      collected.push(id)
      log.info({ release: id }, 'collected an unused release')
    }
    return collected
  }

  /** Lists the deployments whose commands still run. No record names their releases while they build or wait. */
  async #listDeploying(): Promise<DeploymentQueue> {
    const { store, clock } = this.#options
    const queues = await Array.fromAsync(store.list(STORE_PREFIXES.deployments))
    return queues
      .flatMap(({ value }) => JSON.parse(value) as DeploymentQueue)
      .filter(({ heardAtMs }) => clock.wallMs() - heardAtMs < JUST_RENEWED_MS)
  }

  async #listUsed(records: ReadonlyMap<ReleaseId, StoredRelease>): Promise<ReadonlySet<ReleaseId>> {
    const used = new Set<ReleaseId>()
    for (const prefix of NAMING_PREFIXES)
      for await (const { value } of this.#options.store.list(prefix))
        for (const id of listNamedReleases(prefix, value)) {
          used.add(id)
          // Keep the source of a built release too, so that deploying the same folder again uploads nothing.
          used.add(records.get(id)?.build?.source ?? id)
        }
    return used
  }
}
