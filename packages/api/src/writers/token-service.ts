import { setTimeout as pause } from 'node:timers/promises'
import { secretsIdOf } from '@waiter/applications'
import { type BackoffLimits, computeRetryMs, type Result, WaiterError } from '@waiter/base'
import {
  fitDeletedToken,
  fitLiveToken,
  renderToken,
  type TokenFit,
  type TokenReplica,
  withToken,
} from '@waiter/router/tokens'
import {
  checkSchedule,
  decideTokenDelete,
  decideTokenPost,
  type Entitlements,
  explainExposure,
  hasFindings,
  type ScheduleEntry,
  type SecretsRecord,
  type ServicesConfig,
  STORE_PREFIXES,
  type TokenDeleteDecision,
  type TokenError,
  type TokenPostDecision,
  type TokenRecord,
} from '@waiter/services'
import type { NamespacesRecord } from '@waiter/services/objects'
import { type KeyValueStore, type Outcome, VALUE_BYTES_MAX, type Version, type Write } from '@waiter/store/port'
import { type GatePlan, planDeleteGates, planTagGates, planWriteGates, readNameGates } from './name-gate.ts'
import { accepted, requireLive, tokenFailure, tokenRefusal } from './token-refusals.ts'

/** Writes of one token rarely conflict. After this many conflicts, the client must retry. */
const CONFLICTS_MAX = 10
/**
 * The most attempts to write a new token if the leader fails during the write: the first attempt, and one on each of
 * the next two leaders.
 */
const FAILURES_MAX = 3
/** The pauses after a conflict at a gate. All tokens that list names of one domain share a gate, so bursts conflict. */
const GATE_RETRY: BackoffLimits = { firstMs: 10, maxMs: 1_000 }
/** In each conflict at a gate another write succeeds, so a burst of this many tokens passes on a slow store too. */
const GATE_CONFLICTS_MAX = 32
/** The most tokens with overlapping `hosts` that a write reads again before it is refused because of them. */
const OVERLAPS_READ_MAX = 16

export interface TokenServiceOptions {
  readonly store: KeyValueStore
  readonly replica: TokenReplica
  readonly services: ServicesConfig
  readonly entitlements: Entitlements
}

/** A stored token with its version in the store. */
export interface StoredToken {
  readonly record: TokenRecord | undefined
  readonly version: Version
}

type Known =
  | 'existing'
  | 'objectNamespaces'
  | 'entitlements'
  | 'config'
  | 'countLiveTokens'
  | 'findNamed'
  | 'findOverlaps'
  | 'findVersionHolder'
type PlanGates = (existing: TokenRecord | undefined) => GatePlan
/** Runs between a decision and its write, and throws to cancel the write. */
type Confirm = (before: TokenRecord | undefined, after: TokenRecord | undefined) => Promise<void>
/**
 * Joins another record to a write of a token. It reads that record before each read of the token. The function that it
 * returns computes the record's write, also if the token stays as it is, or throws to cancel both.
 */
export type Companion = () => Promise<(existing: TokenRecord | undefined, after: TokenRecord) => Write | undefined>
type PostInput = Omit<Parameters<typeof decideTokenPost>[0], Known>
type DeleteInput = Omit<Parameters<typeof decideTokenDelete>[0], 'existing' | 'entitlements' | 'config'>

interface WritePlan {
  readonly name: string
  readonly planGates: PlanGates
  readonly confirm: Confirm | undefined
  readonly companion?: Companion | undefined
  /** True for an administrator's copy of a token, which is written as it is. */
  readonly isCopy?: boolean
}

interface Decided<T> {
  readonly result: T
  /** The token after the write, unless that deletes it. */
  readonly record?: TokenRecord
  readonly change: 'none' | { readonly value: string | undefined }
}

/**
 * Reads and writes tokens with optimistic concurrency. Pure rules decide what to write from the stored value; if that
 * value has changed meanwhile, they decide again. There is no lock, and routers see the change through their watch.
 */
export class TokenService {
  readonly #options: TokenServiceOptions

  constructor(options: TokenServiceOptions) {
    this.#options = options
  }

  /** Reads a token with a linearizable read. */
  async read(name: string): Promise<StoredToken> {
    const entry = await this.#options.store.get(STORE_PREFIXES.tokens + name)
    if (entry === undefined) return { record: undefined, version: 0 }
    const known = this.#options.replica.learn(name, entry.value, entry.version)
    const record = known?.version === entry.version ? known.record : (JSON.parse(entry.value) as TokenRecord)
    return { record, version: entry.version }
  }

  /** Reads a token. Returns undefined if it does not exist or is deleted. */
  async readLive(name: string): Promise<TokenRecord | undefined> {
    const { record } = await this.read(name)
    return record?.deleted === true ? undefined : record
  }

  /** Decides a write without making it. */
  async check(input: PostInput): Promise<Result<TokenPostDecision, TokenError>> {
    const objectNamespaces = await this.#readObjectNamespaces()
    return this.#decidePost({ ...input, objectNamespaces }, (await this.read(input.token)).record)
  }

  async post(input: PostInput, confirm?: Confirm, companion?: Companion): Promise<TokenPostDecision> {
    await checkCronTimes(input)
    const objectNamespaces = await this.#readObjectNamespaces()
    const planGates: PlanGates = existing => planWriteGates(input.token, existing, input.body)
    const isCopy = input.updateMode === 'admin'
    return await this.#write({ name: input.token, planGates, confirm, companion, isCopy }, existing => {
      const decision = accepted(this.#decidePost({ ...input, objectNamespaces }, existing))
      const { kind, record } = decision
      if (kind === 'no-op') return { result: decision, record, change: 'none' }
      // Writes in admin mode (`update-mode=admin`) are used to copy other users' existing tokens, so the owner's quota
      // does not apply to them.
      const isBounded = !isCopy && record.deleted !== true
      const value = isBounded ? fitLiveToken(this.#fitOf(input.token, record)) : renderToken(record, VALUE_BYTES_MAX)
      return { result: decision, record, change: { value } }
    })
  }

  async #readObjectNamespaces(): Promise<readonly string[]> {
    const { store, services } = this.#options
    const read = async ([platform, configured]: [string, readonly string[]]): Promise<readonly string[]> => {
      const entry = await store.get(STORE_PREFIXES.objectNamespaces + platform)
      return entry === undefined ? configured : [...configured, ...(JSON.parse(entry.value) as NamespacesRecord).all]
    }
    return (await Promise.all(Object.entries(services.objectNamespaces ?? {}).map(read))).flat()
  }

  #decidePost(
    input: PostInput & { readonly objectNamespaces: readonly string[] },
    existing: TokenRecord | undefined,
  ): Result<TokenPostDecision, TokenError> {
    const { services, entitlements, replica } = this.#options
    return decideTokenPost({
      ...input,
      existing,
      entitlements,
      config: services,
      countLiveTokens: owner => replica.usageOf(owner).liveTokens,
      findNamed: name => replica.findNamed(name),
      findOverlaps: name => replica.findOverlaps(name),
      findVersionHolder: name => replica.findVersionHolder(name),
    })
  }

  async delete(input: DeleteInput, confirm?: Confirm): Promise<TokenDeleteDecision> {
    const { services, entitlements } = this.#options
    const planGates: PlanGates = existing => planDeleteGates(input.token, existing, input.isHardDelete)
    return await this.#write({ name: input.token, planGates, confirm }, existing => {
      const decided = accepted(decideTokenDelete({ ...input, existing, entitlements, config: services }))
      const value =
        decided.kind === 'soft-deleted' ? fitDeletedToken(this.#fitOf(input.token, decided.record)) : undefined
      return { result: decided, change: { value } }
    })
  }

  /**
   * Changes the tags of a live token. Tags count towards the owner's quota, but ending one always fits.
   *
   * @param change returns the token to store, or undefined to leave it; it may throw, and runs again after a conflict
   */
  async changeTags(
    name: string,
    change: (live: TokenRecord) => TokenRecord | undefined,
    confirm?: Confirm,
    companion?: Companion,
  ): Promise<TokenRecord> {
    const planGates: PlanGates = existing => planTagGates(name, existing)
    return await this.#write({ name, planGates, confirm, companion }, existing => {
      const live = requireLive(name, existing)
      const record = change(live)
      if (record === undefined) return { result: live, change: 'none' }
      return { result: record, record, change: { value: fitLiveToken(this.#fitOf(name, record)) } }
    })
  }

  /**
   * Writes a token that the caller has derived from the stored one, together with another entry.
   *
   * @returns false if either has changed since it was read
   */
  async replace(
    name: string,
    { record, expected }: { record: TokenRecord; expected: Version },
    other: Write,
  ): Promise<boolean> {
    const value = fitLiveToken(this.#fitOf(name, record))
    const outcome = await this.#put({ key: STORE_PREFIXES.tokens + name, expected, value }, [other], true)
    if (outcome.kind === 'written') this.#options.replica.learn(name, value, outcome.version)
    return outcome.kind === 'written'
  }

  /**
   * Collects the figures for checking the owner's token quota. They come from this router's in-memory copy of the
   * tokens, which is current for this token because it was just read from the store.
   */
  #fitOf(token: string, record: TokenRecord): TokenFit {
    const { replica, services } = this.#options
    const usage = replica.usageOf(record.owner)
    const known = replica.find(token)
    const present = known?.record.owner === record.owner ? known : undefined
    return {
      token,
      record,
      limit: services.token.storedBytesPerOwnerMax,
      others: present === undefined ? usage : withToken(usage, present.record, present.bytes, -1),
      presentBytes: present === undefined || present.record.deleted === true ? 0 : present.bytes,
    }
  }

  async #write<T>(
    { name, planGates, confirm, companion, isCopy }: WritePlan,
    decide: (existing: TokenRecord | undefined) => Decided<T>,
  ): Promise<T> {
    const { store, replica } = this.#options
    for (let attempt = 1; ; attempt++) {
      const accompany = await companion?.()
      const stored = await this.read(name)
      const plan = planGates(stored.record)
      const gates = await readNameGates(store, name, plan)
      // Another router may just have given a name to a token, or removed it from one.
      const holders = new Set(plan.taken.flatMap(host => replica.findOverlaps(host)).map(({ token }) => token))
      holders.delete(name)
      const others = new Set([...gates.others, ...[...holders].slice(0, OVERLAPS_READ_MAX)])
      await Promise.all([...others].map(other => this.read(other)))
      const { result, record, change } = decide(stored.record)
      await this.#requireNoExposure(name, stored.record, record, isCopy)
      const joined = await this.#join(record && accompany?.(stored.record, record), change !== 'none')
      if (joined === 'conflict') {
        if (attempt >= CONFLICTS_MAX) throw tokenBusy(name)
        continue
      }
      if (change === 'none') return result
      await confirm?.(stored.record, record)
      const write = { key: STORE_PREFIXES.tokens + name, expected: stored.version, value: change.value }
      const removal = await this.#findSecretsRemoval(name, stored.record, change.value)
      // A token in Redis cannot be written atomically with an entry of the cluster's own store.
      const later = removal.length > 0 && (await store.describeShared?.()) !== undefined ? removal.splice(0) : []
      const outcome = await this.#put(write, [...gates.writes, ...removal, ...joined], attempt < FAILURES_MAX)
      if (outcome.kind === 'written') {
        // Update the replica before responding, so that this router's next request sees the write.
        replica.learn(name, change.value, outcome.version)
        for (const { key, expected } of later) await store.compareAndSet(key, expected, undefined)
        return result
      }
      const sharesGate = gates.writes.length > 1
      if (attempt >= (sharesGate ? GATE_CONFLICTS_MAX : CONFLICTS_MAX)) throw tokenBusy(name)
      if (sharesGate) await pause(computeRetryMs(GATE_RETRY, attempt - 1, Math.random))
    }
  }

  /** Refuses a write that lets others reach code in which `waiter deploy` has found debug pages or a missing key. */
  async #requireNoExposure(
    name: string,
    existing: TokenRecord | undefined,
    record?: TokenRecord,
    isCopy = false,
  ): Promise<void> {
    if (record === undefined || isCopy || !hasFindings(record)) return
    const { store, services } = this.#options
    const entry = await store.get(STORE_PREFIXES.secrets + name)
    const stored = entry && (JSON.parse(entry.value) as SecretsRecord)
    const [before, after] = [existing, record].map(one => ({
      record: one,
      secrets: stored !== undefined && stored.id === one?.['secrets-id'] ? stored.secrets.map(({ name }) => name) : [],
    }))
    const message = explainExposure(name, { before: before!, after: after! }, services)
    if (message !== undefined) throw tokenRefusal(name, 409, message)
  }

  /**
   * Returns a companion's write if it can be atomic with that of the token, and otherwise makes it now. If it comes
   * first, a write that the companion has admitted earlier cannot follow, because the token's version changes.
   */
  async #join(write: Write | undefined, isTokenWritten: boolean): Promise<readonly Write[] | 'conflict'> {
    if (write === undefined) return []
    const { store } = this.#options
    if (isTokenWritten && (await isAtomicWithTokens(store))) return [write]
    return (await store.compareAndSet(write.key, write.expected, write.value)).kind === 'written' ? [] : 'conflict'
  }

  /** Returns the write that removes a token's secrets, if the token is about to be deleted or to change its owner. */
  async #findSecretsRemoval(
    name: string,
    before: TokenRecord | undefined,
    after: string | undefined,
  ): Promise<Write[]> {
    if (secretsIdOf(before) === undefined) return []
    if (after !== undefined && secretsIdOf(JSON.parse(after) as TokenRecord) !== undefined) return []
    const entry = await this.#options.store.get(STORE_PREFIXES.secrets + name)
    return entry === undefined ? [] : [{ key: entry.key, expected: entry.version, value: undefined }]
  }

  async #put(write: Write, gates: readonly Write[], mayTryAgain: boolean): Promise<Outcome> {
    const { store } = this.#options
    if (gates.length === 0 || store.compareAndSetAll === undefined)
      return await store.compareAndSet(write.key, write.expected, write.value)
    try {
      return await store.compareAndSetAll([...gates, write])
    } catch (error) {
      if (!mayTryAgain || !(error instanceof WaiterError && error.retryable)) throw error
      // The control node that received the write failed before it responded. Read the key from the next leader to find
      // out whether the write was applied.
      const current = await store.get(write.key)
      const isWritten = current?.value === write.value
      return isWritten
        ? { kind: 'written', version: current?.version ?? write.expected + 1 }
        : { kind: 'conflict', current }
    }
  }
}

/** Refuses a bad expression or time zone. `decideTokenPost` checks only their form, because it cannot load `croner`. */
export async function checkCronTimes({
  token,
  body: { schedule, deleted },
  nowMs,
}: Pick<PostInput, 'token' | 'body' | 'nowMs'>): Promise<void> {
  if (schedule === undefined || deleted === true || checkSchedule(schedule, 'schedule') !== undefined) return
  const { findCronProblems } = await import('@waiter/applications/schedule')
  const problems = findCronProblems(schedule as unknown as readonly ScheduleEntry[], nowMs).join('\n')
  if (problems === '') return
  const details = { token, 'friendly-error-message': problems }
  throw tokenFailure({ status: 400, message: `Validation failed for token:\n${problems}`, details })
}

/** Creates the error for a write that has met too many conflicts. */
export function tokenBusy(name: string): WaiterError {
  return new WaiterError(`Token ${name} is being changed by others right now: try again`, {
    code: 'WTR_TOKEN_BUSY',
    status: 503,
    retryable: true,
  })
}

/** Returns true if the store can write a token and a companion's record in one step. Tokens in Redis rule that out. */
export async function isAtomicWithTokens(store: TokenServiceOptions['store']): Promise<boolean> {
  return store.compareAndSetAll !== undefined && (await store.describeShared?.()) === undefined
}
