import { type Clock, type LeaderStore, type Logger, type Millis, sleep, updateRecord, WorkQueue } from '@waiter/base'
import { type Discovery, STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import {
  addUses,
  type Caller,
  isSameCaller,
  type NamedUse,
  readUseRecord,
  USE_DELAY_MS,
  USE_LIMITS,
  type UseRecord,
} from '@waiter/services/use'

/** The most addresses that a router has notes of. It forgets one that has had no request for `USE_DELAY_MS`. */
export const NOTED_USES_MAX = 10_000
/** A new caller is stored after this time, which doubles for as long as each write has another one. */
const NEWS_MS = 1_000
const WRITES_AT_ONCE = 4
/** A router that stops stores the notes of so many tokens, and waits so long for that. */
const LAST_WRITES = { tokens: 500, waitMs: 2_000 } as const

export interface UseRecorderOptions {
  readonly store: Pick<LeaderStore, 'get' | 'compareAndSet'>
  readonly findToken: (token: string) => TokenRecord | undefined
  readonly clock: Clock
  readonly log: Logger
}

type NotedCaller = Omit<Caller, 'atMs'> & { atMs: Millis }
type NotedUse = Omit<NamedUse, 'callers'> & { readonly callers: NotedCaller[] }

interface Notes {
  readonly owner: string
  uses: NotedUse[]
  /** The number of requests that have been noted, and of those that the store has. */
  requests: number
  stored: number
  hasNews: boolean
  newsMs: Millis
}

/** Notes the requests that name a version, and adds them to their token's record in the store. */
export class UseRecorder {
  readonly #options: UseRecorderOptions
  readonly #notes = new Map<string, Notes>()
  readonly #stopped = new AbortController()
  readonly #queue: WorkQueue
  #size = 0
  #warnedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: UseRecorderOptions) {
    this.#options = options
    this.#queue = new WorkQueue({
      work: token => this.#review(token),
      atOnce: WRITES_AT_ONCE,
      retry: { firstMs: NEWS_MS, maxMs: USE_DELAY_MS, onError: (error, token) => this.#warn(error, token) },
      clock: options.clock,
      signal: this.#stopped.signal,
    })
  }

  /** Notes an admitted request, whose discovery has a version. */
  note({ records, version }: Discovery, user: string, address: string, agent: string): void {
    const { token, record } = records[0]!
    const { id, tags } = version!.found!
    const tag = tags.find(({ name }) => name === version!.selector)?.name
    if (this.#notes.get(token)?.owner !== record.owner) this.#forget(token)
    const use = this.#notes.get(token)?.uses.find(one => one.id === id && one.tag === tag)
    if (use === undefined && this.#size >= NOTED_USES_MAX) return
    const notes = this.#open(token, record.owner)
    const { callers } = use ?? this.#add(notes, { id, tag, callers: [] })
    const atMs = this.#options.clock.wallMs()
    const caller = { user: clip(user), address, agent: clip(agent), atMs }
    const known = callers.find(one => isSameCaller(one, caller))
    notes.requests += 1
    if (known !== undefined) {
      known.atMs = atMs
      return
    }
    callers.sort((a, b) => b.atMs - a.atMs).splice(USE_LIMITS.callers - 1)
    // A part of a string would keep the whole head of its request in memory.
    callers.unshift(JSON.parse(JSON.stringify(caller)) as NotedCaller)
    notes.hasNews = true
    this.#queue.markAfter(token, notes.newsMs)
  }

  /** Reads a token's record, and adds what this router has not stored yet. Without the store, it has only that. */
  async read(token: string, record: TokenRecord): Promise<UseRecord> {
    const entry = await this.#options.store.get(STORE_PREFIXES.versionUse + token).catch(() => undefined)
    const notes = this.#notes.get(token)
    return addUses(readUseRecord(entry?.value, record.owner), notes?.owner === record.owner ? notes.uses : [], record)
  }

  /** Stores the last notes. A store that does not answer delays this only briefly. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    const unstored = [...this.#notes].filter(([, notes]) => notes.stored < notes.requests).slice(0, LAST_WRITES.tokens)
    const waiting = new AbortController()
    const writes = Promise.allSettled(unstored.map(([token, notes]) => this.#store(token, notes)))
    await Promise.race([writes, sleep(this.#options.clock, LAST_WRITES.waitMs, waiting.signal)])
    waiting.abort()
  }

  #open(token: string, owner: string): Notes {
    const known = this.#notes.get(token)
    if (known !== undefined) return known
    const notes = { owner, uses: [], requests: 0, stored: 0, hasNews: false, newsMs: NEWS_MS }
    this.#notes.set(token, notes)
    return notes
  }

  #add(notes: Notes, use: NotedUse): NotedUse {
    notes.uses.push(use)
    this.#size += 1
    return use
  }

  #forget(token: string): void {
    this.#size -= this.#notes.get(token)?.uses.length ?? 0
    this.#notes.delete(token)
  }

  /** @returns after how long the token's notes are stored again */
  async #review(token: string): Promise<Millis | undefined> {
    const notes = this.#notes.get(token)
    if (notes === undefined) return undefined
    notes.newsMs = notes.hasNews ? Math.min(2 * notes.newsMs, USE_DELAY_MS) : NEWS_MS
    notes.hasNews = false
    const beganMs = this.#options.clock.wallMs()
    if (notes.stored < notes.requests) await this.#store(token, notes)
    if (this.#notes.get(token) !== notes) return undefined
    const recent = notes.uses.filter(({ callers }) => callers.some(({ atMs }) => atMs > beganMs - USE_DELAY_MS))
    this.#size -= notes.uses.length - recent.length
    notes.uses = recent
    if (recent.length > 0) return USE_DELAY_MS
    this.#forget(token)
    return undefined
  }

  async #store(token: string, notes: Notes): Promise<void> {
    const { store, findToken } = this.#options
    const { owner, requests } = notes
    const update = (text: string | undefined): string | undefined => {
      const record = findToken(token)
      if (record === undefined || record.deleted === true || record.owner !== owner) return text
      return JSON.stringify(addUses(readUseRecord(text, owner), notes.uses, record))
    }
    const busy = (): Error => new Error('Other routers keep changing the record.')
    await updateRecord({ store, key: STORE_PREFIXES.versionUse + token, update, busy })
    notes.stored = requests
  }

  #warn(error: unknown, token: string): void {
    const { clock, log } = this.#options
    if (clock.nowMs() < this.#warnedAtMs + USE_DELAY_MS) return
    this.#warnedAtMs = clock.nowMs()
    log.warn({ err: error, token }, 'could not store the use of a version; retrying')
  }
}

function clip(text: string): string {
  return text.slice(0, USE_LIMITS.textChars)
}
