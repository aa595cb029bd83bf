import { renewSecrets } from '@waiter/applications'
import type { BackoffLimits, LeaderWriter, WorkQueue } from '@waiter/base'
import { type SecretsRecord, STORE_PREFIXES, secretsRefOf } from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** The delays before a failed call to the scheduler is repeated. */
const RETRY: BackoffLimits = { firstMs: 1_000, maxMs: 60_000 }
const SERVICES_AT_ONCE = 64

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
  readonly #writer: LeaderWriter
  /** The services whose platform must get newer secrets. */
  readonly #outdated: WorkQueue<ManagedService>

  constructor(state: LeaderState) {
    this.#state = state
    this.#records = state.openMirror<Revision>({
      prefix: STORE_PREFIXES.secrets,
      parse: text => {
        const { id, revision } = JSON.parse(text) as SecretsRecord
        return { id, revision }
      },
      onChange: (token, _before, after) => this.#changed(token, after),
    })
    this.#writer = state.openWriter(STORE_PREFIXES.secrets, 'token')
    const onError = (err: unknown, { id }: ManagedService): void =>
      state.log.warn({ err, serviceId: id }, 'could not pass the secrets of a service to its platform; retrying')
    const retry = { ...RETRY, onError }
    this.#outdated = state.openQueue({ work: service => this.#update(service), atOnce: SERVICES_AT_ONCE, retry })
  }

  /** Watches the stored secrets until the term ends. */
  run(): Promise<void> {
    return this.#records.run()
  }

  get ready(): Promise<void> {
    return this.#records.ready
  }

  /** Returns the revision of the secrets with which an instance of the service would start now. */
  revisionOf({ definition }: ManagedService): number | undefined {
    const ref = secretsRefOf(definition.core)
    const record = ref && this.#records.find(ref.token)
    return record?.id === ref?.id ? record?.revision : undefined
  }

  /** Starts to replace the service's instances if its secrets have changed. */
  review(service: ManagedService): void {
    if (this.#findNewRevision(service) === undefined) return
    // New instances may have the new revision already, and must not expire for that.
    service.requireSecrets(undefined)
    if (!this.#outdated.has(service)) this.#outdated.mark(service)
  }

  /** Returns the revision of the service's secrets, unless its platform has got that one. */
  #findNewRevision(service: ManagedService): number | undefined {
    const revision = this.revisionOf(service)
    return service.isCreated && revision !== service.secretsRevision ? revision : undefined
  }

  /** Lets the scheduler pass the secrets to its platform, and only then marks instances with other secrets as expired. */
  async #update(service: ManagedService): Promise<void> {
    const { scheduler, services, fence } = this.#state
    const revision = this.#findNewRevision(service)
    if (revision === undefined || services.get(service.id) !== service) return
    await scheduler.update(service.definition, fence)
    service.requireSecrets(revision)
    this.#state.touch(service)
  }

  #changed(token: string, record: Revision | undefined): void {
    if (record === undefined) return
    for (const service of this.#state.services.values()) {
      if (secretsRefOf(service.definition.core)?.token !== token) continue
      this.#state.touch(service)
      // New secrets do not wait for the retry of older ones, and are not lost while those are being passed on.
      if (this.#outdated.has(service)) this.#outdated.mark(service)
    }
    this.#renew(token)
  }

  #renew(token: string): void {
    const { secretSealer, log } = this.#state.options
    if (secretSealer === undefined) return
    let isRenewed = false
    const written = this.#writer.update(token, text => {
      const renewed = text && renewSecrets(token, JSON.parse(text) as SecretsRecord, secretSealer)
      if (!renewed) return text
      isRenewed = true
      return JSON.stringify(renewed)
    })
    written.then(
      () => isRenewed && log.info({ token }, 'encrypted the secrets of a token with the newest cluster secret'),
      () => undefined,
    )
  }
}
