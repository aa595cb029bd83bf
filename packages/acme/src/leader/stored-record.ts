import type { Versioned } from '@waiter/store/port'
import type { KeeperOptions } from './keeper-options.ts'

type Store = Pick<KeeperOptions, 'store' | 'write' | 'signal'>

/** A record that the leader has read and may replace. A write fails if another one came between. */
export class StoredRecord<Value> {
  readonly key: string
  readonly #options: Store
  #version: number
  #value: Value

  private constructor(options: Store, key: string, entry: Versioned | undefined, value: Value) {
    this.#options = options
    this.key = key
    this.#version = entry?.version ?? 0
    this.#value = value
  }

  /** Reads the latest state, including all that earlier leaders wrote. */
  static async read<Value>(
    options: Store,
    key: string,
    parse: (text: string | undefined) => Value,
  ): Promise<StoredRecord<Value>> {
    const entry = await options.store.get(key)
    return new StoredRecord(options, key, entry, parse(entry?.value))
  }

  get value(): Value {
    return this.#value
  }

  async change(changes: Partial<Value>): Promise<void> {
    const value = { ...this.#value, ...changes }
    await this.#write(JSON.stringify(value))
    this.#value = value
  }

  async delete(): Promise<void> {
    if (this.#version !== 0) await this.#write(undefined)
  }

  async #write(text: string | undefined): Promise<void> {
    this.#options.signal.throwIfAborted()
    const outcome = await this.#options.write(this.key, this.#version, text)
    if (outcome.kind !== 'written') throw new Error(`${this.key} was changed by another writer`)
    this.#version = outcome.version
  }
}
