import { setTimeout as pause } from 'node:timers/promises'
import type { MergedOutput } from '@waiter/protocol'
import type { OutputQuery } from '@waiter/schedulers'
import { type ApiParts, leaderOf } from '../api-context.ts'

/** The polling interval, which matches how often hosts collect output. */
const POLL_MS = 1_000
/**
 * How many logs can be tailed at the full polling rate. With more logs, the poller pauses longer between rounds, to
 * keep the leader's load low.
 */
const LOGS_PER_POLL = 5
const PAUSES_MAX = 10
/**
 * The most logs that one call to the leader may read. The leader starts all reads of a call in one event loop
 * iteration, so a larger call would block it.
 */
const LOGS_PER_CALL_MAX = 50

type Poll = PromiseWithResolvers<MergedOutput> & { readonly query: OutputQuery }

/**
 * Polls the leader for the logs that clients are tailing. Clients of the same log share one read, and the reads of all
 * logs without new output are batched into one call to the leader.
 */
export class LogPoller {
  readonly #parts: ApiParts
  readonly #pause: (ms: number) => Promise<void>
  readonly #pending = new Map<string, Poll>()

  constructor(parts: ApiParts, wait: (ms: number) => Promise<void> = pause) {
    this.#parts = parts
    this.#pause = wait
  }

  /** Queues a read for the next polling round. */
  poll(query: OutputQuery): Promise<MergedOutput> {
    const key = JSON.stringify(query)
    const isFirst = this.#pending.size === 0
    const poll = this.#pending.getOrInsertComputed(key, () => ({ query, ...Promise.withResolvers<MergedOutput>() }))
    if (isFirst) void this.#runRound()
    return poll.promise
  }

  async #runRound(): Promise<void> {
    for (let pauses = 1; pauses <= PAUSES_MAX && !this.#parts.drain.isLeaving; pauses++) {
      await this.#pause(POLL_MS)
      if (pauses * LOGS_PER_POLL >= this.#pending.size) break
    }
    const polls = [...this.#pending.values()]
    this.#pending.clear()
    while (polls.length > 0) void this.#read(polls.splice(0, LOGS_PER_CALL_MAX))
  }

  async #read(polls: readonly Poll[]): Promise<void> {
    try {
      const leader = leaderOf(this.#parts)
      const silent = polls.length > 1 ? await leader.probeOutput(polls.map(({ query }) => query)) : []
      for (const [at, { query, resolve }] of polls.entries()) resolve(silent[at] ?? leader.readOutput(query))
    } catch (error) {
      for (const { reject } of polls) reject(error)
    }
  }
}
