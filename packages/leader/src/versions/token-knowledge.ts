import { BoundedMap, type Millis, momentOf, type ServiceId } from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import {
  computeStaleness,
  type Descriptor,
  findWithdrawal,
  type PreviousToken,
  type RolloutObservation,
  type RolloutRecord,
  readTokenSummary,
  resolveVersion,
  type ServiceReference,
  STORE_PREFIXES,
  type Staleness,
  type TokenRecord,
  tokenVersion,
  type Withdrawal,
} from '@waiter/services'
import { RecordPool, readLazy, type StoreMirror } from '@waiter/store/port'
import type { NamedService } from '../services/service-references.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { LEADER_POOL } from './leader-pool.ts'
import { RolloutRecords } from './rollout-records.ts'
import { type Mention, SkimmedToken } from './skimmed-token.ts'

/** A new leader reconciles the tokens that were updated this recently, because the old one may have missed the write. */
const RECENT_MS = 600_000
/** How many tokens a new leader reconciles in one turn of the event loop. */
const TOKENS_PER_TURN = 20
/** The limit on the names of hard-deleted tokens that the leader remembers. */
const ERASED_MAX = 10_000
/** The limit on the writes whose time the leader remembers on its own clock. */
const WRITES_MAX = 10_000
/** Stands for a token that was deleted together with its history. */
const ERASED_TOKEN = { deleted: true } as TokenRecord

/** The leader's view of the tokens and of their rollout records. */
export class TokenKnowledge {
  readonly #state: LeaderState
  readonly #onChange: (token: string) => void
  readonly #tokens: StoreMirror<SkimmedToken>
  readonly #pool = new RecordPool<TokenRecord>(LEADER_POOL)
  readonly #rollouts: RolloutRecords
  readonly #erased = new BoundedMap<string, true>(ERASED_MAX)
  /** When each write happened on the leader's clock, by its `last-update-time`. */
  readonly #moments = new BoundedMap<Millis, Millis>(WRITES_MAX)
  #isLoaded = false
  /** Resolves when all tokens and rollout records are known. */
  readonly ready: Promise<void>

  /** @param onChange called when a token or its rollout record has changed */
  constructor(state: LeaderState, onChange: (token: string) => void, hasService: (token: string) => boolean) {
    this.#state = state
    this.#onChange = onChange
    const recentSinceMs = state.clock.wallMs() - RECENT_MS
    this.#tokens = state.openMirror<SkimmedToken>({
      prefix: STORE_PREFIXES.tokens,
      parse: (text, _version, stored) => new SkimmedToken(text, this.#pool.share(stored)),
      lazy: {
        skim: entry => (readTokenSummary(entry)?.writtenAtMs ?? recentSinceMs) < recentSinceMs,
        read: entry => new SkimmedToken(entry.value, this.#pool.share(entry)),
      },
      onChange: (token, before, after) => {
        if (after === undefined) this.#erased.setNewest(token, true)
        else this.#erased.delete(token)
        // A change of tags leaves the time of the token's write as it is.
        const isWrite = after !== undefined && after.writtenAtMs !== before?.writtenAtMs
        if (this.#isLoaded && isWrite) this.#moments.setNewest(after.writtenAtMs, state.clock.nowMs())
        if (this.#isLoaded) this.#rollouts.written(token, before && (() => readLazy(before.record)))
        this.#pool.release(before?.record)
        if (this.#isLoaded && this.findLive(token) === undefined) state.recorder?.noteDeletion(token)
        if (this.#tokens.isSynced || hasService(token)) onChange(token)
      },
    })
    this.#rollouts = new RolloutRecords(state, { findToken: name => this.#find(name), hasService, onChange })
    this.ready = Promise.all([this.#tokens.ready, this.#rollouts.loaded()]).then(() => {
      this.#isLoaded = true
      const unfinished = state.openQueue({ work: name => this.#reconcile(name), atOnce: TOKENS_PER_TURN })
      for (const name of this.#findUnfinished()) unfinished.mark(name)
    })
  }

  async run(): Promise<void> {
    await Promise.all([this.#tokens.run(), this.#rollouts.run()])
  }

  get isLoaded(): boolean {
    return this.#isLoaded
  }

  /**
   * Converts the time of a token's write to the leader's clock. A write that this leader has seen counts from that
   * moment, because the clock of the node that made it may differ.
   */
  momentOfWrite(wallMs: Millis): Millis {
    const { clock } = this.#state
    if (wallMs > clock.wallMs() && !this.#moments.has(wallMs)) this.#moments.setNewest(wallMs, clock.nowMs())
    return this.#moments.get(wallMs) ?? momentOf(wallMs, clock)
  }

  /** Returns true if the token exists and is not deleted. Returns true for every name until the tokens are loaded. */
  mayBeLive(name: string): boolean {
    return !this.#tokens.isSynced || this.isLive(name)
  }

  /** This is cheaper than `findLive`. A deleted token has no summary, so it is not among the unread ones. */
  isLive(name: string): boolean {
    if (this.#tokens.isUnread(name)) return true
    return this.mentions(name, 'deleted') ? this.findLive(name) !== undefined : this.#tokens.has(name)
  }

  findLive(name: string): TokenRecord | undefined {
    const record = this.#find(name)
    return record?.deleted === true ? undefined : record
  }

  /** Returns true if the stored token or its history has this setting. That is much cheaper than parsing the token. */
  mentions(name: string, mention: Mention): boolean {
    return this.#tokens.find(name)?.mentions(mention) === true
  }

  /** A token with one of these settings has no summary, so it is never among the unread ones. */
  findMentioning(mention: 'alwaysOn' | 'schedule' | 'expiry'): string[] {
    const names: string[] = []
    for (const [name, token] of this.#tokens.entriesRead()) if (token.mentions(mention)) names.push(name)
    return names
  }

  /** Returns true if any of these tokens is known to have been deleted. */
  isAnyDeleted(sources: readonly SourceToken[]): boolean {
    return sources.some(({ token }) => this.#erased.has(token) || this.#find(token)?.deleted === true)
  }

  /** Returns undefined if the token is deleted or absent, and until the records are loaded. */
  findRollout(name: string): RolloutRecord | undefined {
    return this.#isLoaded ? this.#rollouts.find(name) : undefined
  }

  /** Drops what was parsed or computed for a token whose services sleep or are gone. */
  release(name: string): void {
    this.#pool.release(this.#tokens.find(name)?.record)
    this.#rollouts.release(name)
  }

  /** Returns true if no rollout of the token is in progress, and none of its versions is withdrawn. */
  isAtRest(name: string): boolean {
    return this.#isLoaded && this.#rollouts.isAtRest(name)
  }

  /** Applies an observation to a token's rollout record. @returns true if the observed service is withdrawn by it */
  observe(name: string, observation: RolloutObservation): boolean {
    return this.#isLoaded && this.#rollouts.observe(name, observation)
  }

  /**
   * Returns how the service is outdated by newer versions of its tokens, if it is. Returns undefined until the tokens
   * are loaded, so that no service is wrongly treated as superseded.
   */
  staleness(service: NamedService): Staleness | undefined {
    return this.stalenessOf(service.id, service.references.all())
  }

  /** Does the same for a service that need not run. */
  stalenessOf(serviceId: ServiceId, references: readonly ServiceReference[]): Staleness | undefined {
    if (!this.#isLoaded) return undefined
    const isLatest = ({ token, version }: SourceToken): boolean =>
      this.isAtRest(token) && tokenVersion(this.#find(token)) === version
    if (references.some(({ sources }) => sources.every(isLatest))) return undefined
    return computeStaleness({
      serviceId,
      references,
      findToken: name => (this.#erased.has(name) ? ERASED_TOKEN : this.#find(name)),
      findRollout: name => this.findRollout(name),
      config: this.#state.options.services,
    })
  }

  /** Returns the service's withdrawals, one for each token that has withdrawn it. */
  withdrawalsOf({ id, references }: NamedService): readonly Withdrawal[] {
    return references.tokenNames
      .filter(name => !this.isAtRest(name))
      .flatMap(name => this.findRollout(name)?.withdrawn.find(({ serviceId }) => serviceId === id) ?? [])
  }

  isWithdrawn(service: NamedService): boolean {
    return this.withdrawalsOf(service).length > 0
  }

  /**
   * Resolves the version that should serve in place of a service of one token. Undefined if it depends on the requester
   * or on several tokens.
   */
  latestOf({ references }: NamedService): Descriptor | undefined {
    const [token, other] = references.tokenNames
    const serving = token === undefined || other !== undefined ? undefined : this.servingOf(token)
    return (serving?.core['allowed-params'] ?? []).length > 0 ? undefined : serving
  }

  /** Resolves a token's latest version, or its fallback if the latest one is withdrawn. */
  servingOf(token: string, requester?: string): Descriptor | undefined {
    const latest = this.#resolve(token, this.findLive(token), requester)
    if (latest === undefined || findWithdrawal(latest, name => this.findRollout(name)) === undefined) return latest
    return this.#resolve(token, this.findRollout(token)?.fallback?.token, requester)
  }

  #find(name: string): TokenRecord | undefined {
    return readLazy(this.#tokens.find(name)?.record)
  }

  #resolve(token: string, write: PreviousToken | undefined, requester: string | undefined): Descriptor | undefined {
    const resolved = write && resolveVersion(write, { token, requester, config: this.#state.options.services })
    return resolved?.ok ? resolved.value : undefined
  }

  /**
   * Finds the tokens whose last write or deletion an earlier leader may not have reconciled. It parses
   * none, because parsing thousands of idle tokens would delay the new leader.
   */
  #findUnfinished(): string[] {
    const sinceMs = this.#state.clock.wallMs() - RECENT_MS
    const names = new Set<string>()
    for (const [name, token] of this.#tokens.entriesRead())
      if (token.writtenAtMs >= sinceMs && token.mentions('previous')) names.add(name)
    for (const name of this.#rollouts.storedNames(this.#tokens.unreadNames()))
      if (this.#tokens.find(name)?.mentions('deleted') ?? true) names.add(name)
    return [...names]
  }

  #reconcile(name: string): void {
    this.#rollouts.reconcile(name)
    this.#onChange(name)
  }
}
