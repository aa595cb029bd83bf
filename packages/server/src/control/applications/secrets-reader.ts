import { describeUnreadable, openSecrets } from '@waiter/applications'
import type { StartStep } from '@waiter/drivers/process'
import { schedulerError } from '@waiter/schedulers'
import {
  listLinks,
  listVersions,
  type OpenSecrets,
  type PinnedVersion,
  pinnedVersionOf,
  privateIdentityOf,
  type RolloutRecord,
  refuseSecretsOfPinned,
  resolvePinned,
  SECRETS_REVISION_FIELD,
  type SecretSealer,
  type SecretsRecord,
  type ServiceDefinition,
  type ServicesConfig,
  STORE_PREFIXES,
  secretsRefOf,
  type TokenRecord,
} from '@waiter/services'
import { readConfirmed, type StoreWithCopy } from './read-confirmed.ts'

export interface SecretsReaderOptions extends StoreWithCopy {
  readonly sealer: SecretSealer
  readonly config: ServicesConfig
}

/** Reads and decrypts the secrets with which instances start. It keeps no values. */
export class SecretsReader {
  readonly #options: SecretsReaderOptions

  constructor(options: SecretsReaderOptions) {
    this.#options = options
  }

  /** The step that gives secrets to the processes of this host. */
  get startStep(): StartStep {
    return {
      appliesTo: ({ core }) => secretsRefOf(core) !== undefined,
      prepare: async ({ definition }) => {
        const { values, revision } = await this.#read(definition)
        return { environment: values, extra: { [SECRETS_REVISION_FIELD]: revision } }
      },
    }
  }

  /**
   * Returns the secrets for a service's pods, or undefined if it has none. The definition may come from a ReplicaSet,
   * which users with access to its namespace can write. So it gets the secrets, and signed links, only if it is a
   * version of the token.
   *
   * @throws WaiterError WTR_SECRETS_UNAVAILABLE
   */
  async readForPods(definition: ServiceDefinition): Promise<OpenSecrets | undefined> {
    const { id, core } = definition
    const ref = secretsRefOf(core)
    const token = ref?.token ?? (listLinks(core).length > 0 ? privateIdentityOf(core)?.token : undefined)
    if (token === undefined) return undefined
    if (await this.#isVersion(token, definition)) return ref && (await this.#read(definition))
    const what = ref === undefined ? 'links' : 'secrets'
    throw schedulerError('WTR_SECRETS_UNAVAILABLE', `${id} is not a version of ${token}, so it gets no ${what}.`)
  }

  async #isVersion(token: string, { id, core }: ServiceDefinition): Promise<boolean> {
    const { store, config } = this.#options
    const [entry, stored] = await Promise.all([
      store.get(STORE_PREFIXES.tokens + token),
      store.get(STORE_PREFIXES.rollouts + token),
    ])
    if (entry === undefined) return false
    const rollout = stored && (JSON.parse(stored.value) as RolloutRecord)
    const context = { token, config, requester: config.oneUser }
    const [record, pinned] = [JSON.parse(entry.value) as TokenRecord, pinnedVersionOf(core)]
    if (pinned === undefined) return listVersions(record, rollout, context).some(({ serviceId }) => serviceId === id)
    const resolved = resolvePinned(record, pinned.id, context)
    return resolved.ok && resolved.value.serviceId === id
  }

  /** @throws WaiterError WTR_SECRETS_UNAVAILABLE if the version may no longer run with the secrets */
  async #checkPinned(pinned: PinnedVersion | undefined): Promise<void> {
    if (pinned === undefined) return
    const { text, isConfirmed } = await readConfirmed(this.#options, STORE_PREFIXES.tokens + pinned.token)
    // This node has no copy of tokens that are in Redis.
    if (text === undefined && !isConfirmed) return
    const refusal = refuseSecretsOfPinned(pinned, text === undefined ? undefined : (JSON.parse(text) as TokenRecord))
    if (refusal !== undefined)
      throw schedulerError('WTR_SECRETS_UNAVAILABLE', `The version gets no secrets. ${refusal}`)
  }

  /** @throws WaiterError WTR_SECRETS_UNAVAILABLE if the secrets were removed or cannot be decrypted */
  async #read({ core }: ServiceDefinition): Promise<OpenSecrets> {
    const { token, id } = secretsRefOf(core)!
    await this.#checkPinned(pinnedVersionOf(core))
    // If the copy of the store is outdated, the next leader replaces the instance.
    const { text, isConfirmed } = await readConfirmed(this.#options, STORE_PREFIXES.secrets + token)
    const record = text === undefined ? undefined : (JSON.parse(text) as SecretsRecord)
    if (record?.id !== id)
      throw isConfirmed
        ? schedulerError('WTR_SECRETS_UNAVAILABLE', `The secrets of this version of ${token} were removed.`)
        : schedulerError('WTR_START_FAILED', `The secrets of ${token} cannot be read while the cluster has no leader.`)
    const { unreadable, ...secrets } = openSecrets(token, record, this.#options.sealer)
    if (unreadable.length > 0) throw schedulerError('WTR_SECRETS_UNAVAILABLE', describeUnreadable(token, unreadable))
    return secrets
  }
}
