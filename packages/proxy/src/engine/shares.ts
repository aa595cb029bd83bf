import { exceedsShare, HELD_PER_FREE_MAX, type Logger } from '@waiter/base'
import type { Claim, Party, SharedResource } from '../contract/claim.ts'
import type { Clock } from '../time/clock.ts'

const RESOURCES = ['connections', 'files', 'memory'] as const
/** A party's new requests are refused this part of a resource before its waiting ones would have to give way. */
const MARGIN_PART = 1 / 64
/**
 * The least growth between two counts, which bounds their cost. It is less than the margin, so that a party does not pass
 * its share between two counts. Its waiting requests would have to give way then, and to line up thousands takes long.
 */
const STEP_PART = (MARGIN_PART * 2) / 3
/** No party can be at its share while this part of every resource is free. */
const ROOMY_PART = 1 / (HELD_PER_FREE_MAX + 1) + MARGIN_PART
/**
 * A refusal rests on a count that is at most this old. A count of many thousand requests takes milliseconds, so it lasts longer,
 * unless there are fewer requests by now.
 */
const COUNT_AGE_MS_MAX = { least: 100, perRequest: 0.15 }
/**
 * A count takes about a microsecond for each request, and all others wait. So beyond this many, it first estimates from a random
 * part of each connection's requests, `leastEach` or more. An estimate may be far off. So no request ends because of it, and the
 * next count follows after `roomPart` of the memory.
 */
export const SAMPLE: Readonly<Record<'requests' | 'leastEach' | 'roomPart', number>> = {
  requests: 2_000,
  leastEach: 16,
  roomPart: 1 / 16,
}
/** A request that holds less than this part of the average of its party's waiting requests stays, as it frees too little. */
const SMALL_PART = 1 / 8
const LOG_PAUSE_MS = 60_000

type Amounts = Record<SharedResource, number>

/** A request in progress, as far as it holds shared resources. */
export interface HoldingRequest {
  readonly head: { readonly bodyKind: string }
  readonly arrivedAtMs: number
  readonly isFinished: boolean
  readonly claimant: Claim | null
  /** True while the request is neither forwarded nor answered. */
  readonly isWaiting: boolean
  /** The memory of its head and its unread body. */
  readonly heldBytes: number
  /** Makes the response close the connection, unless other requests use that too. */
  closeAfterResponse(): void
}

export interface HoldingClient {
  readonly requests: readonly HoldingRequest[]
  /** Only a connection that can have many requests has streams. */
  readonly streamCount?: number
  /** Lists the requests of every `step`th stream, from the one at `first` on. */
  pickRequests?(first: number, step: number): readonly HoldingRequest[]
}

export interface SharesOptions {
  readonly limits: Readonly<Amounts>
  readonly clients: Iterable<HoldingClient>
  readonly countRequests: () => number
  /** Lists the party of each backend connection that is in use. It is undefined for a connection of no single party. */
  readonly listBackendParties: () => Iterable<Party | undefined>
  readonly clock: Pick<Clock, 'nowMs'>
  readonly log: Logger
}

interface Waiting extends Readonly<Amounts> {
  readonly request: HoldingRequest
}

interface Holding extends Amounts {
  /** The part of `memory` that requests with a body hold. */
  uploadBytes: number
}

interface Stock {
  readonly holdings: ReadonlyMap<Party, Holding>
  readonly free: Amounts
  readonly isEstimate: boolean
}

interface Shortage {
  readonly resource: SharedResource
  /** True if uploads hold most of the party's memory. They must not lock out the pages of their own service. */
  readonly isOfUploads: boolean
}

/**
 * Keeps one party from using up a resource of the server. A party at its share (`exceedsShare`) gets refusals for new
 * requests. If others then need more, its newest waiting requests give way. A forwarded request is never ended.
 *
 * No account is kept for each request. The class only adds up how much may have been taken since it last counted, and
 * counts or estimates what is held when that could have used up the room. With room, that is once in thousands of requests.
 */
export class Shares {
  readonly #options: SharesOptions
  /** How much more of each resource may be taken before the next count. */
  readonly #room: Amounts = { connections: 0, files: 0, memory: 0 }
  /** The parties that were at their share at the last count. */
  readonly #shortages = new Map<Party, Shortage>()
  #countedAtMs = Number.NEGATIVE_INFINITY
  #countedRequests = 0
  #nextLogAtMs = Number.NEGATIVE_INFINITY
  #isCountDue = false
  #isCounting = false

  constructor(options: SharesOptions) {
    this.#options = options
    this.#setRoom(options.limits)
  }

  /**
   * Returns the resource for whose lack the owner must refuse a new request of this party, if there is one.
   *
   * @param connections 1 if the request's connection has been idle, and otherwise 0
   */
  judge(request: HoldingRequest, party: Party, connections: number): SharedResource | undefined {
    const room = this.#room
    if (room.connections < 0 || room.files < 0) this.count()
    const shortage = this.#shortages.size === 0 ? undefined : this.#findShortage(request, party)
    if (shortage !== undefined) request.closeAfterResponse()
    else {
      room.connections -= connections
      room.files -= connections
    }
    return shortage
  }

  #findShortage(request: HoldingRequest, party: Party): SharedResource | undefined {
    if (this.#shortages.has(party)) this.countIfStale()
    const shortage = this.#shortages.get(party)
    return shortage?.isOfUploads && !isUpload(request) ? undefined : shortage?.resource
  }

  /** Notes that more of a resource is held. Any count follows later, because the caller may be amid a read. */
  noteGrowth(resource: SharedResource, amount: number): void {
    this.#room[resource] -= amount
    if (this.#room[resource] >= 0 || this.#isCountDue) return
    this.#isCountDue = true
    queueMicrotask(this.#countDue.bind(this))
  }

  #countDue(): void {
    this.#isCountDue = false
    if (RESOURCES.some(resource => this.#room[resource] < 0)) this.count()
  }

  countIfStale(): void {
    const { clock, countRequests } = this.#options
    const ageMs = clock.nowMs() - this.#countedAtMs
    if (ageMs < COUNT_AGE_MS_MAX.least) return
    const hasShrunk = countRequests() < this.#countedRequests * (1 - MARGIN_PART)
    if (hasShrunk || ageMs >= COUNT_AGE_MS_MAX.perRequest * this.#countedRequests) this.count()
  }

  /** Counts what each party holds, lets waiting requests give way, and decides whose new requests are refused. */
  count(): void {
    if (this.#isCounting) return
    this.#isCounting = true
    try {
      const { limits, clock, countRequests } = this.#options
      this.#countedRequests = countRequests()
      const first = this.#takeStock(Math.ceil(this.#countedRequests / SAMPLE.requests))
      const { holdings, free, isEstimate } = first.isEstimate && isAnyOver(first) ? this.#takeStock(1) : first
      const short = RESOURCES.filter(resource => free[resource] < limits[resource] * ROOMY_PART)
      this.#countedAtMs = clock.nowMs()
      this.#shortages.clear()
      for (const resource of short) this.#makeRoom(resource, holdings, free)
      for (const resource of short) this.#noteShortages(resource, holdings, free[resource])
      this.#setRoom(free)
      if (isEstimate) this.#room.memory = Math.min(this.#room.memory, limits.memory * SAMPLE.roomPart)
    } finally {
      this.#isCounting = false
    }
  }

  #setRoom(free: Readonly<Amounts>): void {
    for (const resource of RESOURCES) {
      const limit = this.#options.limits[resource]
      this.#room[resource] = Math.max(limit * STEP_PART, free[resource] - limit * ROOMY_PART)
    }
  }

  /**
   * Adds up what each party holds, and what is free. Idle connections count as free, because they are closed when needed.
   * All other requests wait for a count, so it creates no object for each request.
   *
   * @param stepMax the count may look at only one in so many streams of a connection, so 1 makes it exact
   */
  #takeStock(stepMax: number): Stock {
    const free = { ...this.#options.limits }
    let isEstimate = false
    const holdings = new Map<Party, Holding>()
    const ofNobody = createHolding()
    const holdingOf = (party: Party | undefined): Holding =>
      party === undefined ? ofNobody : holdings.getOrInsertComputed(party, createHolding)
    for (const client of this.#options.clients) {
      const { streamCount = 0 } = client
      const step = Math.min(stepMax, Math.floor(streamCount / SAMPLE.leastEach))
      if (client.pickRequests === undefined || step <= 1) chargeRequests(client.requests, 1, holdingOf)
      else {
        isEstimate = true
        const first = Math.floor(Math.random() * step)
        chargeRequests(
          client.pickRequests(first, step),
          streamCount / Math.ceil((streamCount - first) / step),
          holdingOf,
        )
      }
    }
    for (const party of this.#options.listBackendParties()) holdingOf(party).files += 1
    for (const holding of [ofNobody, ...holdings.values()]) add(free, holding, -1)
    return { holdings, free, isEstimate }
  }

  #listWaiting(party: Party): Waiting[] {
    const waiting: Waiting[] = []
    for (const { requests } of this.#options.clients) {
      const part = 1 / requests.length
      for (const request of requests)
        if (request.isWaiting && request.claimant?.party === party)
          waiting.push({ request, connections: part, files: part, memory: request.heldBytes })
    }
    return waiting
  }

  /** Ends waiting requests, each time one of the largest party that has any, until none of those exceeds its share. */
  #makeRoom(resource: SharedResource, holdings: ReadonlyMap<Party, Holding>, free: Amounts): void {
    const isOver = (holding: Holding): boolean => exceedsShare(holding[resource], free[resource])
    let rivals = [...holdings]
      .filter(([, holding]) => isOver(holding))
      .map(([party, holding]) => ({ holding, line: lineUp(this.#listWaiting(party), resource) }))
    for (;;) {
      rivals = rivals.filter(({ holding, line }) => line.length > 0 && isOver(holding))
      if (rivals.length === 0) return
      const { holding, line } = rivals.reduce((one, other) =>
        other.holding[resource] > one.holding[resource] ? other : one,
      )
      const newest = line.pop()!
      const { request } = newest
      if (!request.isWaiting) continue
      request.closeAfterResponse()
      request.claimant?.giveWay(resource)
      if (!request.isFinished) continue
      add(holding, newest, -1)
      if (isUpload(request)) holding.uploadBytes -= newest.memory
      add(free, newest, 1)
    }
  }

  #noteShortages(resource: SharedResource, holdings: ReadonlyMap<Party, Holding>, free: number): void {
    const { limits, log } = this.#options
    const spare = free - Math.min(limits[resource] * MARGIN_PART, free / 2)
    for (const [party, holding] of holdings) {
      if (this.#shortages.has(party) || !exceedsShare(holding[resource], spare)) continue
      const isOfUploads = resource === 'memory' && 2 * holding.uploadBytes > holding.memory
      this.#shortages.set(party, { resource, isOfUploads })
      if (this.#countedAtMs < this.#nextLogAtMs) continue
      this.#nextLogAtMs = this.#countedAtMs + LOG_PAUSE_MS
      log.warn(
        { resource, limit: limits[resource], held: Math.round(holding[resource]), party: party.id },
        'a shared resource is short; refusing requests of the party that holds most of it',
      )
    }
  }
}

function isAnyOver({ holdings, free }: Stock): boolean {
  return holdings.values().some(holding => RESOURCES.some(resource => exceedsShare(holding[resource], free[resource])))
}

function createHolding(): Holding {
  return { connections: 0, files: 0, memory: 0, uploadBytes: 0 }
}

/**
 * Charges the requests of one connection, which each hold an equal part of it.
 *
 * @param weight for how many requests each one stands
 */
function chargeRequests(
  requests: readonly HoldingRequest[],
  weight: number,
  holdingOf: (party: Party | undefined) => Holding,
): void {
  const part = 1 / requests.length
  for (const request of requests) {
    const holding = holdingOf(request.claimant?.party)
    holding.connections += part
    holding.files += part
    if (!request.isWaiting) continue
    const heldBytes = request.heldBytes * weight
    holding.memory += heldBytes
    if (isUpload(request)) holding.uploadBytes += heldBytes
  }
}

function isUpload({ head }: HoldingRequest): boolean {
  return head.bodyKind !== 'none'
}

function add(to: Amounts, amounts: Readonly<Amounts>, sign: 1 | -1): void {
  to.connections += sign * amounts.connections
  to.files += sign * amounts.files
  to.memory += sign * amounts.memory
}

/** Returns the waiting requests whose end would help, the newest last. */
function lineUp(waiting: readonly Waiting[], resource: SharedResource): Waiting[] {
  const average = waiting.reduce((sum, held) => sum + held[resource], 0) / waiting.length
  return waiting
    .filter(held => held[resource] >= average * SMALL_PART)
    .sort((one, other) => one.request.arrivedAtMs - other.request.arrivedAtMs)
}
