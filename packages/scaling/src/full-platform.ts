/**
 * Shares one resource of a platform that has run out of it (rules F1 to F7). The size of the platform is unknown. So the
 * services that it refuses share what they hold together, and all other services are left alone.
 */
import type { Millis } from '@waiter/base'
import { type Claim, type Quota, shareCapacity } from './share-capacity.ts'

/** A service's claim on the resource. `held` is the number of its instances that run. */
export interface Contender extends Omit<Claim, 'size'> {
  /** How much of the resource one instance takes. */
  readonly size: number
  /** The platform has no room for its missing instances. */
  readonly isRefused: boolean
  /** How long a stopped instance may keep its room. */
  readonly stopMs: number
}

export const FULL_PLATFORM_TIMES = {
  /** A platform takes some seconds to refuse a service again, so a service competes for this long after a refusal. */
  competeMs: 30_000,
  /** The platform gets this long to use free room. The scheduler of Kubernetes backs off for up to ten seconds. */
  placeMs: 10_000,
  /** After room was made in vain, the service gets none for this long. The pause doubles with each failure. */
  pauseMs: 30_000,
  pauseMsMax: 600_000,
} as const

interface Member {
  facts: Contender
  refusedAtMs: Millis
  /** `Infinity` unless room is being made. */
  share: number
  /** Room is made for this many instances at least, because less has not helped. */
  wantedMin: number
  /** The room is free, and the platform should have used it by this time. */
  dueMs: Millis | undefined
  failures: number
  pausedUntilMs: Millis
}

/** A round lasts while a refused service is below its share. Only then are the members limited to their shares. */
interface Round {
  capacity: number
  readonly endsAtMs: Millis
}

export class FullPlatform<Key> {
  readonly #members = new Map<Key, Member>()
  readonly #weights: ReadonlyMap<string, Quota>
  readonly #roundMsMax: number
  #round: Round | undefined

  /**
   * @param quotas only their weights count
   * @param roundMsMax ends a round whose surplus instances cannot be stopped
   */
  constructor(quotas: ReadonlyMap<string, Quota>, roundMsMax: number) {
    this.#weights = new Map(Array.from(quotas, ([user, { weight }]) => [user, { ...amountOf(UNLIMITED), weight }]))
    this.#roundMsMax = roundMsMax
  }

  get members(): Iterable<Key> {
    return this.#members.keys()
  }

  has(key: Key): boolean {
    return this.#members.has(key)
  }

  get isEmpty(): boolean {
    return this.#members.size === 0
  }

  /** The platform has refused a service that is not a member yet. */
  add(key: Key, facts: Contender, nowMs: Millis): void {
    const member = { facts, refusedAtMs: nowMs, failures: 0, pausedUntilMs: nowMs, ...OUTSIDE_ROUND }
    this.#members.set(key, member)
    if (this.#round !== undefined) this.#round.capacity += heldBy(member)
  }

  remove(key: Key): void {
    this.#members.delete(key)
  }

  /** The most instances that the service may request now. */
  shareOf(key: Key): number {
    return this.#members.get(key)?.share ?? UNLIMITED
  }

  /** Other services are making room for this one. */
  isGettingRoom(key: Key): boolean {
    const member = this.#members.get(key)
    return member !== undefined && member.share !== UNLIMITED && isOwed(member)
  }

  /** Computes the shares from the present state of all members. */
  update(describe: (key: Key) => Contender, nowMs: Millis): void {
    for (const [key, member] of this.#members) {
      observe(member, describe(key), nowMs)
      if (this.#round !== undefined) member.refusedAtMs = nowMs
      else if (nowMs >= member.refusedAtMs + FULL_PLATFORM_TIMES.competeMs) this.#members.delete(key)
    }
    const members = [...this.#members.values()]
    if (members.length < 2 && this.#round === undefined) return
    if (this.#round !== undefined) judgeRound(members, this.#round, nowMs)
    const capacity = this.#round?.capacity ?? members.reduce((sum, member) => sum + heldBy(member), 0)
    const claims = members.map(member => claimOf(member, nowMs))
    const shares = shareCapacity(claims, { capacity: amountOf(capacity), quotas: this.#weights })
    for (const [index, member] of members.entries()) member.share = shares.get(claims[index]!) ?? 0
    if (members.some(isOwed)) this.#round ??= { capacity, endsAtMs: nowMs + this.#roundMsMax }
    else {
      this.#round = undefined
      for (const member of members) Object.assign(member, OUTSIDE_ROUND)
    }
  }
}

const UNLIMITED = Number.POSITIVE_INFINITY
const OUTSIDE_ROUND = { share: UNLIMITED, wantedMin: 0, dueMs: undefined }

/** `shareCapacity` divides two resources. Here both are the same. */
function amountOf(amount: number): Claim['size'] {
  return { cpus: amount, memMb: amount }
}

function heldBy({ facts }: Member): number {
  return facts.held * facts.size
}

function isOwed({ facts, share }: Member): boolean {
  return facts.isRefused && facts.held < share
}

function observe(member: Member, facts: Contender, nowMs: Millis): void {
  if (facts.held > member.facts.held) Object.assign(member, { dueMs: undefined, failures: 0 })
  if (facts.isRefused) member.refusedAtMs = nowMs
  member.facts = facts
}

function claimOf({ facts, wantedMin, pausedUntilMs }: Member, nowMs: Millis): Claim {
  const spare = facts.isRefused ? wantedMin : 0
  const wanted = nowMs < pausedUntilMs ? Math.min(facts.wanted, facts.held) : Math.max(facts.wanted, spare)
  return { ...facts, size: amountOf(facts.size), wanted }
}

/** Free room may be useless to a service, for example if it is spread over many nodes. Then the service gets more, or none. */
function judgeRound(members: readonly Member[], round: Round, nowMs: Millis): void {
  const isFree = members.every(({ facts, share }) => facts.held <= share)
  const stopMs = members.reduce((longest, { facts }) => Math.max(longest, facts.stopMs), 0)
  for (const member of members) {
    const { facts, share } = member
    const isWaiting = isOwed(member) && share !== UNLIMITED
    member.dueMs = isWaiting && isFree ? (member.dueMs ?? nowMs + stopMs + FULL_PLATFORM_TIMES.placeMs) : undefined
    if (!isWaiting || nowMs < Math.min(member.dueMs ?? UNLIMITED, round.endsAtMs)) continue
    member.dueMs = undefined
    const mayGetMore = share >= Math.max(facts.wanted, member.wantedMin) && nowMs < round.endsAtMs
    if (mayGetMore) member.wantedMin = share + (share - facts.held)
    else pause(member, nowMs)
  }
}

function pause(member: Member, nowMs: Millis): void {
  const { pauseMs, pauseMsMax } = FULL_PLATFORM_TIMES
  member.pausedUntilMs = nowMs + Math.min(pauseMsMax, pauseMs * 2 ** member.failures)
  member.failures += 1
  member.wantedMin = 0
}
