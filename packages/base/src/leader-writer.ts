import type { BackoffLimits } from './backoff.ts'
import type { Clock } from './clocks.ts'
import type { Millis } from './ids.ts'
import type { LeaderStore, StoreOutcome } from './leader-store.ts'
import type { Logger } from './logger.ts'
import type { Signal } from './sleep.ts'
import { updateRecord } from './update-record.ts'
import { WaiterError } from './waiter-error.ts'
import { WorkQueue } from './work-queue.ts'

/** The limit on the unfinished writes of one writer. Further ones are rejected. */
export const RECORD_WRITES_MAX = 100_000
/** How many records one writer writes at once. The writes of users share the store, which takes 512 at once. */
export const RECORDS_AT_ONCE = 32
/** After this many conflicts in a row, a write backs off as after a failure. */
const CONFLICTS_MAX = 5
const RETRY: BackoffLimits = { firstMs: 100, maxMs: 2_000 }
/** An outage fails all records alike, so a writer logs each of its messages once in this time. */
const WARN_EVERY_MS = 10_000

/** The text of a record, or undefined if there is no record. */
type Text = string | undefined

export interface LeaderWriterOptions {
  readonly store: Pick<LeaderStore, 'get' | 'compareAndSet'>
  /** The key prefix of the records. A name is a key without it. */
  readonly prefix: string
  /** A copy of the records in memory. It learns the outcome of a write before the write's promise resolves. */
  readonly mirror?: { learn(name: string, text: Text, version: number): unknown } | undefined
  readonly clock: Clock
  /** Aborts when this node stops leading. */
  readonly signal: Signal
  readonly log: Logger
  /** Returns the fields by which operators find a record in the log, such as its `token`. */
  readonly logFieldsOf?: (name: string) => Readonly<Record<string, string>>
}

interface Write extends PromiseWithResolvers<unknown> {
  /** @param isInDoubt true if an earlier attempt has failed, and may yet take effect */
  readonly attempt: (isInDoubt: boolean) => Promise<unknown>
  readonly isPut: boolean
}

/** The unfinished writes of one record, oldest first. */
interface Backlog {
  readonly writes: Write[]
  isInDoubt: boolean
  /** True while the first attempt waits for the delay of a `put`. */
  isDelayed: boolean
}

/** Wraps a failure of the store that may pass. */
class Outage extends Error {}

/**
 * Writes the leader's records below one prefix. The store fences each write by the leader's term. The writes of one
 * record take effect in order, and each is repeated with back-off for as long as this node leads.
 *
 * A promise resolves only when the store has confirmed the outcome. It rejects if this node stops leading, or if
 * repeating cannot help. The writer logs the latter, so a caller that does not depend on a write may ignore its promise.
 */
export class LeaderWriter {
  readonly #options: LeaderWriterOptions
  readonly #backlogs = new Map<string, Backlog>()
  readonly #queue: WorkQueue
  #unfinished = 0
  readonly #warnedAtMs = new Map<string, Millis>()

  constructor(options: LeaderWriterOptions) {
    const { clock, signal } = options
    this.#options = options
    const onError = (error: unknown, name: string): void =>
      this.#warn(error, name, 'could not store a record; retrying')
    const work = (name: string) => this.#writeNext(name)
    this.#queue = new WorkQueue({ work, atOnce: RECORDS_AT_ONCE, retry: { ...RETRY, onError }, clock, signal })
    signal.addEventListener('abort', () => {
      const error = notLeading()
      for (const { writes } of this.#backlogs.values()) for (const { reject } of writes) reject(error)
      this.#backlogs.clear()
    })
  }

  /** Returns true if the record has an unfinished write. */
  isWriting(name: string): boolean {
    return this.#backlogs.has(name)
  }

  /**
   * Sets or deletes a record, whatever it contains. Calls that wait in a row share the write of the last one.
   *
   * @param delayMs how long the write may wait. A later write of the record that may not wait so long ends the delay.
   */
  put(name: string, text: Text, delayMs: Millis = 0): Promise<void> {
    return this.#add(name, isInDoubt => this.#change(name, () => text, isInDoubt), true, delayMs)
  }

  /**
   * Changes a record that others write too. Nothing is written if the text stays the same.
   *
   * @param change is called again after a conflict or a failure, and may then get its own earlier result
   */
  update(name: string, change: (stored: Text) => Text): Promise<void> {
    return this.#add(name, isInDoubt => this.#change(name, change, isInDoubt), false)
  }

  /**
   * Sets or deletes a record if it still has the version on which the caller has decided (0: there was no record).
   *
   * @returns the record's new version, or undefined if somebody else has changed the record
   */
  replace(name: string, version: number, text: Text): Promise<number | undefined> {
    const attempt = async (isInDoubt: boolean): Promise<number | undefined> => {
      const outcome = await this.#send(name, version, text)
      if (outcome.kind === 'written') return text === undefined ? 0 : outcome.version
      // The conflict may be with this very write, if its answer was lost.
      return isInDoubt && outcome.current?.value === text ? (outcome.current?.version ?? 0) : undefined
    }
    return this.#add(name, attempt, false)
  }

  #add<Result>(
    name: string,
    attempt: (isInDoubt: boolean) => Promise<Result>,
    isPut: boolean,
    delayMs = 0,
  ): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    promise.catch(ignore)
    if (this.#options.signal.aborted) reject(notLeading())
    else if (this.#unfinished >= RECORD_WRITES_MAX) {
      const error = unavailable(`The leader stores no more records now: ${RECORD_WRITES_MAX} wait already.`)
      this.#warn(error, name, 'could not store a record')
      reject(error)
    } else {
      const write = { promise, resolve, reject, attempt, isPut }
      const backlog = this.#backlogs.get(name) ?? { writes: [], isInDoubt: false, isDelayed: true }
      this.#unfinished += 1
      this.#backlogs.set(name, backlog)
      backlog.writes.push(write)
      if (backlog.isDelayed) this.#queue.markAfter(name, delayMs)
    }
    return promise as Promise<Result>
  }

  async #writeNext(name: string): Promise<Millis | undefined> {
    const backlog = this.#backlogs.get(name)!
    const { writes } = backlog
    backlog.isDelayed = false
    let count = 1
    while (writes[count - 1]!.isPut && writes[count]?.isPut) count += 1
    try {
      const result = await writes[count - 1]!.attempt(backlog.isInDoubt)
      backlog.isInDoubt = false
      for (const { resolve } of writes.splice(0, count)) resolve(result)
    } catch (error) {
      if (error instanceof Outage) {
        backlog.isInDoubt = true
        throw error.cause
      }
      this.#warn(error, name, 'could not store a record')
      for (const { reject } of writes.splice(0, count)) reject(error)
    }
    this.#unfinished -= count
    if (writes.length > 0) return 0
    this.#backlogs.delete(name)
    return undefined
  }

  async #change(name: string, change: (stored: Text) => Text, isInDoubt: boolean): Promise<void> {
    const { store, prefix } = this.#options
    await updateRecord({
      store: {
        get: key => store.get(key).catch(rethrow),
        compareAndSet: (_, version, text) => this.#send(name, version, text),
      },
      key: prefix + name,
      update: stored => change(stored),
      // A new version keeps the failed attempt from taking effect later.
      needsNewVersion: isInDoubt,
      attemptsMax: CONFLICTS_MAX,
      busy: () => rethrow(unavailable('Others keep changing the record.')),
    })
  }

  async #send(name: string, version: number, text: Text): Promise<StoreOutcome> {
    const { store, prefix, mirror, signal } = this.#options
    if (signal.aborted) throw notLeading()
    const outcome = await store.compareAndSet(prefix + name, version, text).catch(rethrow)
    if (outcome.kind === 'written') mirror?.learn(name, text, outcome.version)
    else if (outcome.current !== undefined) mirror?.learn(name, outcome.current.value, outcome.current.version)
    return outcome
  }

  #warn(error: unknown, name: string, message: string): void {
    const { prefix, clock, signal, log, logFieldsOf } = this.#options
    const warnedAtMs = this.#warnedAtMs.get(message) ?? Number.NEGATIVE_INFINITY
    if (signal.aborted || clock.nowMs() < warnedAtMs + WARN_EVERY_MS) return
    this.#warnedAtMs.set(message, clock.nowMs())
    log.warn({ err: error, key: prefix + name, ...logFieldsOf?.(name) }, message)
  }
}

/** Throws a failure of the store as an `Outage`, unless the store has refused the call for good. */
function rethrow(cause: unknown): never {
  throw cause instanceof WaiterError && !cause.retryable ? cause : new Outage('The store has failed.', { cause })
}

function unavailable(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_STORE_UNAVAILABLE', status: 503, retryable: true })
}

function notLeading(): WaiterError {
  return unavailable('This control node does not lead any more. The write may or may not have taken effect.')
}

function ignore(): void {}
