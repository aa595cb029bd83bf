import type { Logger } from '@waiter/base'
import {
  addWithdrawal,
  computeStaleness,
  type Descriptor,
  findWithdrawal,
  formerVersions,
  isOfFormerOwner,
  pruneWithdrawals,
  resolveDescriptor,
  type ServicesConfig,
  STORE_PREFIXES,
  type Staleness,
  type TokenRecord,
  type Withdrawal,
  type WithdrawalRecord,
} from '@waiter/services'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'
import type { ManagedService } from '../services/managed-service.ts'
import { changeRecord } from './change-record.ts'

export interface TokenKnowledgeOptions {
  readonly store: KeyValueStore
  readonly services: ServicesConfig
  /** Called when a token's record or withdrawals have changed. */
  readonly onChange: (token: string) => void
  readonly log: Logger
}

/** The leader's cache of token records and of their withdrawn (rolled back) versions. */
export class TokenKnowledge {
  readonly #options: TokenKnowledgeOptions
  readonly #tokens: StoreMirror<() => TokenRecord | undefined>
  readonly #withdrawals: StoreMirror<WithdrawalRecord>

  constructor(options: TokenKnowledgeOptions) {
    const { store, log, onChange } = options
    this.#options = options
    this.#tokens = new StoreMirror({
      store,
      prefix: STORE_PREFIXES.tokens,
      parse: parseWhenAsked,
      onChange: token => {
        onChange(token)
        this.#prune(token)
      },
      log,
    })
    this.#withdrawals = new StoreMirror({
      store,
      prefix: STORE_PREFIXES.withdrawals,
      parse: text => JSON.parse(text) as WithdrawalRecord,
      onChange,
      log,
    })
  }

  async run(): Promise<void> {
    await Promise.all([this.#tokens.run(), this.#withdrawals.run()])
  }

  stop(): void {
    this.#tokens.stop()
    this.#withdrawals.stop()
  }

  /** Resolves when all tokens are known. */
  get ready(): Promise<void> {
    return this.#tokens.ready
  }

  /** Returns true if the token exists or is soft-deleted. Returns true for every name until the tokens are loaded. */
  hasToken(name: string): boolean {
    return !this.#tokens.isSynced || this.#tokens.find(name) !== undefined
  }

  findLive(name: string): TokenRecord | undefined {
    const record = this.#tokens.find(name)?.()
    return record?.deleted === true ? undefined : record
  }

  /**
   * Returns how the service is outdated by newer versions of its tokens, if it is. Returns undefined until the tokens
   * are loaded, so that no service is wrongly treated as superseded.
   */
  staleness(service: ManagedService): Staleness | undefined {
    if (!this.#tokens.isSynced || !this.#withdrawals.isSynced) return undefined
    return computeStaleness({
      serviceId: service.id,
      references: service.references.all(),
      findToken: name => this.#tokens.find(name)?.(),
      findWithdrawals: name => this.#withdrawals.find(name),
      config: this.#options.services,
    })
  }

  isWithdrawn(service: ManagedService): boolean {
    return service.references.sourceTokens.some(
      tokens => findWithdrawal({ serviceId: service.id, tokens }, name => this.#withdrawals.find(name)) !== undefined,
    )
  }

  /**
   * Resolves the latest version of a service's only token. Undefined if it depends on the requester or on several
   * tokens.
   */
  latestOf(service: ManagedService): Descriptor | undefined {
    const names = new Set(service.references.sourceTokens.flat().map(source => source.token))
    const [token] = names
    if (names.size !== 1 || token === undefined) return undefined
    const input = {
      headers: new Map([['token', token]]),
      host: undefined,
      findToken: (name: string) => this.#tokens.find(name)?.(),
      requester: undefined,
      isOneUser: false,
      config: this.#options.services,
    }
    const latest = resolveDescriptor(input)
    if (!latest.ok || (latest.value.core['allowed-params'] ?? []).length > 0) return undefined
    const find = (name: string): WithdrawalRecord | undefined => this.#withdrawals.find(name)
    if (findWithdrawal(latest.value, find) === undefined) return latest.value
    for (const { descriptor } of formerVersions(latest.value, input))
      if (findWithdrawal(descriptor, find) === undefined)
        return isOfFormerOwner(latest.value.discovery, descriptor.discovery) ? undefined : descriptor
    return undefined
  }

  /** Stores the withdrawal (rollback) of a bad version for all routers and for later leaders. */
  async withdraw(withdrawal: Withdrawal): Promise<void> {
    await this.#write(withdrawal.token, stored => addWithdrawal(stored, withdrawal))
  }

  /** Removes the withdrawals of versions that are no longer in the token's history. */
  #prune(token: string): void {
    const known = this.#withdrawals.find(token)
    if (known === undefined || !this.#tokens.isSynced) return
    const prune = (stored: WithdrawalRecord | undefined): WithdrawalRecord | undefined =>
      stored && pruneWithdrawals(stored, this.#tokens.find(token)?.())
    if (prune(known)?.withdrawals.length === known.withdrawals.length) return
    this.#write(token, prune).catch(error =>
      this.#options.log.warn({ err: error, token }, 'could not prune the withdrawals of old versions'),
    )
  }

  async #write(
    token: string,
    change: (stored: WithdrawalRecord | undefined) => WithdrawalRecord | undefined,
  ): Promise<void> {
    const { store } = this.#options
    await changeRecord({ store, mirror: this.#withdrawals, prefix: STORE_PREFIXES.withdrawals, name: token, change })
  }
}

/**
 * Parses a token lazily, because most tokens have no running service. Parsing all of them would double their memory and
 * slow down every garbage collection.
 */
function parseWhenAsked(text: string): () => TokenRecord | undefined {
  let record: TokenRecord | undefined
  return () => {
    try {
      record ??= JSON.parse(text) as TokenRecord
    } catch {
      // Treat an unparsable token as absent. Routers read all tokens and log the error.
    }
    return record
  }
}
