import { randomBytes } from 'node:crypto'
import { addSecretsId, changeSecrets, openSecrets, type SecretsChange, type SecretsChanged } from '@waiter/applications'
import { quoteWord, WaiterError } from '@waiter/base'
import {
  explainExposure,
  findSecretsProblems,
  type SecretsRecord,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import type { Version, Write } from '@waiter/store/port'
import type { ApiParts } from '../api-context.ts'
import {
  accepted,
  requireLive,
  requireMayChange,
  requireNoOtherWriter,
  tokenRefusal,
} from '../writers/token-refusals.ts'
import { tokenBusy } from '../writers/token-service.ts'

/** Writes of one token's secrets rarely conflict. After this many conflicts, the client must retry. */
const CONFLICTS_MAX = 10
const ID_BYTES = 12

/** A secret as the API shows it, which is without its value. */
export interface ListedSecret {
  readonly name: string
  readonly 'last-update-time': string
  readonly 'last-update-user': string
  /** False if the value was encrypted with a cluster secret that this Waiter does not have. */
  readonly readable: boolean
}

interface Stored {
  readonly live: TokenRecord
  readonly tokenVersion: Version
  readonly record: SecretsRecord | undefined
  readonly recordVersion: Version
}

/** Lists and changes the secrets of one token for one user. */
export class TokenSecrets {
  readonly #parts: ApiParts
  readonly #token: string
  readonly #requester: string

  constructor(parts: ApiParts, { token, requester }: { readonly token: string; readonly requester: string }) {
    this.#parts = parts
    this.#token = token
    this.#requester = requester
  }

  async list(): Promise<readonly ListedSecret[]> {
    const { live, record } = await this.#read({ isChange: false })
    if (record === undefined || record.id !== live['secrets-id']) return []
    const { unreadable } = openSecrets(this.#token, record, this.#parts.options.secretSealer)
    return record.secrets.map(({ name, 'last-update-time': time, 'last-update-user': user }) => ({
      name,
      'last-update-time': new Date(time).toISOString(),
      'last-update-user': user,
      readable: !unreadable.includes(name),
    }))
  }

  /** Returns the named secrets for a build, still encrypted. @throws WaiterError 400 if one is not set */
  async selectForBuild(names: readonly string[]): Promise<SecretsRecord> {
    const token = this.#token
    const stored = await this.#read({ isChange: false }).catch(error => {
      if (!(error instanceof WaiterError && error.status === 404)) throw error
    })
    const record = stored?.record?.id === stored?.live['secrets-id'] ? stored?.record : undefined
    const secrets = record?.secrets.filter(({ name }) => names.includes(name)) ?? []
    const missing = [...new Set(names)].filter(name => !secrets.some(secret => secret.name === name))
    if (record !== undefined && missing.length === 0) return { ...record, secrets }
    const flag = stored === undefined ? ' --create' : ''
    throw tokenRefusal(
      this.#token,
      400,
      `The build needs secrets that ${token} does not have: ${missing.join(', ')}. Set each with: waiter secrets set ${quoteWord(token)} ${missing[0]}${flag}`,
    )
  }

  /** Applies a change with optimistic concurrency, as `TokenService` does for tokens. */
  async change(change: SecretsChange): Promise<Omit<SecretsChanged, 'record'>> {
    const { options } = this.#parts
    const sealer = options.secretSealer
    const user = options.entitlements.nameOf(this.#requester)
    for (let attempt = 1; attempt <= CONFLICTS_MAX; attempt++) {
      const stored = await this.#read({ isChange: true })
      const ref = { token: this.#token, id: stored.live['secrets-id'] ?? randomBytes(ID_BYTES).toString('hex') }
      const { record, ...names } = accepted(
        changeSecrets({ ...change, ref, stored: stored.record, sealer, user, nowMs: Date.now() }),
      )
      if (record !== undefined) this.#requireNoExposure(stored.live, record, names.unset)
      if (record === undefined || (await this.#write(stored, record, user))) return names
    }
    throw tokenBusy(this.#token)
  }

  /** Refuses to remove a key without which others could forge logins. */
  #requireNoExposure(record: TokenRecord, { secrets }: SecretsRecord, removed: readonly string[]): void {
    const after = { record, secrets: secrets.map(({ name }) => name) }
    const before = { record, secrets: [...after.secrets, ...removed] }
    const message = explainExposure(this.#token, { before, after }, this.#parts.options.services)
    if (message !== undefined) throw tokenRefusal(this.#token, 409, message)
  }

  /** @returns false after a conflict */
  async #write(stored: Stored, record: SecretsRecord, user: string): Promise<boolean> {
    const { options, rollouts, tokenService } = this.#parts
    const { live } = stored
    const key = STORE_PREFIXES.secrets + this.#token
    const write: Write = { key, expected: stored.recordVersion, value: JSON.stringify(record) }
    if (JSON.stringify(record).length > JSON.stringify(stored.record ?? {}).length)
      await this.#requireRoom(live.owner, record)
    if (live['secrets-id'] !== undefined)
      return (await options.store.compareAndSet(key, write.expected, write.value)).kind === 'written'
    await this.#requireFirstSecretPossible(live)
    const rollout = rollouts.find(this.#token, live)
    const token = addSecretsId({ live, rollout, id: record.id, user, nowMs: Date.now(), config: options.services })
    return await tokenService.replace(this.#token, { record: token, expected: stored.tokenVersion }, write)
  }

  /** The secrets of an owner may take as many bytes as the owner's tokens may. */
  async #requireRoom(owner: string, record: SecretsRecord): Promise<void> {
    const { tokens, options } = this.#parts
    const limit = options.services.token.storedBytesPerOwnerMax
    let bytes = JSON.stringify(record).length
    for await (const { key, value } of options.store.list(STORE_PREFIXES.secrets)) {
      const token = key.slice(STORE_PREFIXES.secrets.length)
      if (token !== this.#token && tokens.find(token)?.record.owner === owner) bytes += value.length
    }
    if (bytes <= limit) return
    throw new WaiterError(
      `The secrets of ${owner} would have ${bytes} bytes, and the limit for one owner is ${limit}. Remove some, or ask an ` +
        'administrator to raise token-config.limit-bytes-per-owner.',
      { code: 'WTR_OWNER_FULL', status: 403, details: { limit, owner, token: this.#token } },
    )
  }

  async #requireFirstSecretPossible(live: TokenRecord): Promise<void> {
    const { store, services } = this.#parts.options
    const problems = findSecretsProblems(live, services)
    if (problems.length > 0) throw tokenRefusal(this.#token, 400, problems.join('\n'))
    if ((await store.describeShared?.()) !== undefined)
      throw tokenRefusal(
        this.#token,
        409,
        'Secrets are not available while tokens are kept in Redis, because the other clusters that read the token would not have them. Use env instead.',
      )
  }

  async #read({ isChange }: { readonly isChange: boolean }): Promise<Stored> {
    const token = this.#token
    const { tokenService, options } = this.#parts
    // Read the secrets first. If the token is deleted in between, the write of its secrets then conflicts.
    const entry = await options.store.get(STORE_PREFIXES.secrets + token)
    const { record: found, version: tokenVersion } = await tokenService.read(token)
    const live = requireLive(token, found)
    if (isChange) requireNoOtherWriter(token, live)
    requireMayChange({ token, requester: this.#requester }, live, options.entitlements, 'list and change its secrets')
    const record = entry && (JSON.parse(entry.value) as SecretsRecord)
    return { live, tokenVersion, record, recordVersion: entry?.version ?? 0 }
  }
}
