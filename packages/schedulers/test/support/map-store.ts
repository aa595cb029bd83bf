import { Conditions, type LeaderStore } from '@waiter/base'
import { schedulerClock } from '../../src/clock.ts'

/** The cluster's store as a map. */
export class MapStore implements LeaderStore {
  readonly entries = new Map<string, { key: string; value: string; version: number }>()
  /** So many of the next writes take effect and then fail, as when an answer is lost. */
  lostAnswers = 0
  readonly #conditions = new Conditions(schedulerClock)
  #version = 0

  async get(key: string) {
    return this.entries.get(key)
  }

  async *list(prefix: string) {
    yield* [...this.entries.values()].filter(({ key }) => key.startsWith(prefix))
  }

  async compareAndSet(key: string, expected: number, value: string | undefined) {
    const current = this.entries.get(key)
    if ((current?.version ?? 0) !== expected) return { kind: 'conflict', current } as const
    const version = ++this.#version
    if (value === undefined) this.entries.delete(key)
    else this.entries.set(key, { key, value, version })
    this.#conditions.wake()
    if (this.lostAnswers-- > 0) throw new Error('the store did not answer')
    return { kind: 'written', version } as const
  }

  /** Resolves when exactly this many keys exist. */
  async untilSize(size: number): Promise<void> {
    if (!(await this.#conditions.until(() => this.entries.size === size, 30_000)))
      throw new Error(`expected ${size} keys, found: ${[...this.entries.keys()]}`)
  }
}
