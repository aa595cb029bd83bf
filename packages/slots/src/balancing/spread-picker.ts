import type { Prng } from '@waiter/base'
import { BucketPicker } from './bucket-picker.ts'
import type { InstanceEntry } from './instance-entry.ts'

/**
 * Picks the instance with the smallest share of its slots in use, whatever its latency (rule B11). A router that has
 * half the slots of an instance sees about half of its requests, so shares compare instances better than counts do.
 */
export class SpreadPicker extends BucketPicker {
  readonly #takesTurns: boolean
  #turn = 0

  /** @param takesTurns true if equally loaded instances take turns. A session without a request in flight adds no load. */
  constructor(prng: Prng, takesTurns: boolean) {
    super(prng)
    this.#takesTurns = takesTurns
  }

  override reset(entries: readonly InstanceEntry[]): void {
    super.reset(entries)
    // The buckets would order by a latency that `least-loaded` has measured earlier.
    for (const entry of entries) entry.latencyClass = 0
    for (const { turn } of entries) this.#turn = Math.max(this.#turn, turn)
  }

  override pick(keepsTurn = false): InstanceEntry | undefined {
    const entry = super.pick()
    if (entry === undefined || keepsTurn || !this.#takesTurns) return entry
    entry.turn = ++this.#turn
    this.touch(entry)
    return entry
  }
}
