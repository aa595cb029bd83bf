import type { Prng } from '@waiter/base'
import type { InstanceEntry } from './instance-entry.ts'
import { LoadBuckets } from './load-buckets.ts'
import type { Picker } from './picker.ts'

/** The base of the pickers that keep instances in `LoadBuckets`. Expired instances come last. */
export class BucketPicker implements Picker {
  readonly #fresh: LoadBuckets
  readonly #expired: LoadBuckets

  constructor(prng: Prng) {
    this.#fresh = new LoadBuckets(prng)
    this.#expired = new LoadBuckets(prng)
  }

  reset(_entries: readonly InstanceEntry[]): void {
    this.#fresh.reset()
    this.#expired.reset()
  }

  add(entry: InstanceEntry): void {
    this.#bucketsOf(entry).add(entry)
  }

  remove(entry: InstanceEntry): void {
    this.#bucketsOf(entry).remove(entry)
  }

  touch(entry: InstanceEntry): void {
    this.#bucketsOf(entry).touch(entry)
  }

  pick(): InstanceEntry | undefined {
    return this.#fresh.pick() ?? this.#expired.pick()
  }

  #bucketsOf(entry: InstanceEntry): LoadBuckets {
    return entry.isExpired ? this.#expired : this.#fresh
  }
}
