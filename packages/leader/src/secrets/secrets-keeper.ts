import { type BackoffLimits, computeRetryMs, type Millis } from '@waiter/base'
import { renewSecrets, type SecretsRecord, STORE_PREFIXES, secretsRefOf } from '@waiter/services'
import { StoreMirror } from '@waiter/store/port'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** The delays before a failed call to the scheduler or the store is repeated. */
const RETRY: BackoffLimits = { firstMs: 1_000, maxMs: 60_000 }

/** The part of a stored record that the leader keeps in memory. */
type Revision = Pick<SecretsRecord, 'id' | 'revision'>

/**
 * Keeps instances and stored secrets up to date. It has instances replaced that started with other secrets than the
 * stored ones, and encrypts secrets again after the cluster secret has changed. Both tasks follow from the store and the
 * instance records alone, so a new leader finishes what an earlier one began.
 */
export class SecretsKeeper {
  readonly #state: LeaderState
  readonly #records: StoreMirror<Revision>
  /** The services for which a call to the scheduler is running. */
  readonly #updating = new WeakSet<ManagedService>()
  /** The revision that the scheduler has not accepted, how often that has happened, and when to try it again. */
  readonly #failures = new WeakMap<ManagedService, { revision: number; count: number; retryAtMs: Millis }>()
  /** The tokens whose secrets may be encrypted with an older cluster secret. */
  readonly #toRenew = new Set<string>()
  #isRenewing = false

  constructor(state: LeaderState) {
    this.#state = state
    this.#records = new StoreMirror<Revision>({
      store: state.options.store,
      prefix: STORE_PREFIXES.secrets,
      parse: text => {
        const { id, revision } = JSON.parse(text) as SecretsRecord
        return { id, revision }
      },
      onChange: (token, _before, after) => this.#changed(token, after),
      log: state.log,
    })
  }

  /** Watches the stored secrets until `stop`. */
  run(): Promise<void> {
    return this.#records.run()
  }

  stop(): void {
    this.#records.stop()
    this.#toRenew.clear()
  }

  /** Starts to replace the service's instances if its secrets have changed. @returns when the next review is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    const revision = this.#revisionOf(service)
    const isDue = revision !== undefined && revision !== service.secretsRevision
    if (!isDue || !service.isCreated || this.#updating.has(service)) return Number.POSITIVE_INFINITY
    const failure = this.#failures.get(service)
    if (failure?.revision === revision && nowMs < failure.retryAtMs) return failure.retryAtMs
    void this.#update(service, revision)
    return Number.POSITIVE_INFINITY
  }

  #revisionOf({ definition }: ManagedService): number | undefined {
    const ref = secretsRefOf(definition.core)
    const record = ref && this.#records.find(ref.token)
    return record?.id === ref?.id ? record?.revision : undefined
  }

  /** Lets the scheduler pass the secrets to its platform, and only then marks instances with other secrets as expired. */
  async #update(service: ManagedService, revision: number): Promise<void> {
    const { scheduler, fence, clock, log } = this.#state
    this.#updating.add(service)
    // New instances may have the new revision already, and must not expire for that.
    service.secretsRevision = undefined
    try {
      await scheduler.update(service.definition, fence)
      service.secretsRevision = revision
      this.#failures.delete(service)
    } catch (error) {
      log.warn(
        { err: error, serviceId: service.id },
        'could not pass the secrets of a service to its platform; retrying',
      )
      const count = this.#failures.get(service)?.count ?? 0
      const retryAtMs = clock.nowMs() + computeRetryMs(RETRY, count, Math.random)
      this.#failures.set(service, { revision, count: count + 1, retryAtMs })
    }
    this.#updating.delete(service)
    if (this.#state.services.get(service.id) === service) this.#state.touch(service)
  }

  #changed(token: string, record: Revision | undefined): void {
    if (record === undefined) return
    for (const service of this.#state.services.values())
      if (secretsRefOf(service.definition.core)?.token === token) this.#state.touch(service)
    this.#toRenew.add(token)
    void this.#renewAll()
  }

  async #renewAll(): Promise<void> {
    if (this.#isRenewing) return
    this.#isRenewing = true
    try {
      for (const token of this.#toRenew) {
        this.#toRenew.delete(token)
        await this.#renew(token).catch(error => {
          this.#toRenew.add(token)
          throw error
        })
      }
    } catch (error) {
      this.#state.log.warn({ err: error }, 'could not encrypt secrets with the newest cluster secret; retrying')
      this.#state.later(RETRY.firstMs, () => void this.#renewAll())
    }
    this.#isRenewing = false
  }

  async #renew(token: string): Promise<void> {
    const { store, ownStore = store, secretSealer, log } = this.#state.options
    const entry = secretSealer && (await store.get(STORE_PREFIXES.secrets + token))
    if (secretSealer === undefined || entry === undefined) return
    const renewed = renewSecrets(token, JSON.parse(entry.value) as SecretsRecord, secretSealer)
    if (renewed === undefined) return
    // After a conflict, the watch reports the other write, and the token is checked again.
    const { kind } = await ownStore.compareAndSet(entry.key, entry.version, JSON.stringify(renewed))
    if (kind === 'written') log.info({ token }, 'encrypted the secrets of a token with the newest cluster secret')
  }
}
