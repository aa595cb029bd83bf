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
  /** What is known of a token has changed. */
  readonly onChange: (token: string) => void
  readonly log: Logger
}

/** What the leader knows of tokens: their records, and which of their versions were withdrawn. */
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

  /** Deleted tokens that may come back are there as well; so is every token while none is known yet. */
  hasToken(name: string): boolean {
    return !this.#tokens.isSynced || this.#tokens.find(name) !== undefined
  }

  findLive(name: string): TokenRecord | undefined {
    const record = this.#tokens.find(name)?.()
    return record?.deleted === true ? undefined : record
  }

  /** Undefined while tokens are not known yet: nothing may be taken for superseded then. */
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

  /** What a service's only token means now; undefined when that depends on who asks, or on several tokens. */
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

  /** Remembers a withdrawal for all routers, and for leaders to come. */
  async withdraw(withdrawal: Withdrawal): Promise<void> {
    await this.#write(withdrawal.token, stored => addWithdrawal(stored, withdrawal))
  }

  /** The store holds only what is about versions that there are. */
  #prune(token: string): void {
    const known = this.#withdrawals.find(token)
    if (known === undefined || !this.#tokens.isSynced) return
    const prune = (stored: WithdrawalRecord | undefined): WithdrawalRecord | undefined =>
      stored && pruneWithdrawals(stored, this.#tokens.find(token)?.())
    if (prune(known)?.withdrawals.length === known.withdrawals.length) return
    this.#write(token, prune).catch(error =>
      this.#options.log.warn({ err: error, token }, 'could not forget withdrawals of versions that are gone'),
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
 * Most tokens have no service that runs, so they are not needed here. Their texts are in this process anyway; parsed,
 * all of them would take as much again, and be looked through by each garbage collection.
 */
function parseWhenAsked(text: string): () => TokenRecord | undefined {
  let record: TokenRecord | undefined
  return () => {
    try {
      record ??= JSON.parse(text) as TokenRecord
    } catch {
      // As if it were not there. Routers, which read all of them, say so in their logs.
    }
    return record
  }
}
