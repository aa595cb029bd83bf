import { BoundedMap } from '@waiter/base'
import { TextPacker } from '@waiter/store/port'

/** A `BoundedMap` for similar values that are rarely read. It keeps them as compressed JSON. */
export class PackedMap<Key, Value extends object> {
  /** A value that the packer has declined stays as it is. */
  readonly #entries: BoundedMap<Key, string | Value>
  #packer: TextPacker | undefined

  constructor(sizeMax: number) {
    this.#entries = new BoundedMap(sizeMax)
  }

  keys(): Iterable<Key> {
    return this.#entries.keys()
  }

  get(key: Key): Value | undefined {
    const entry = this.#entries.get(key)
    return typeof entry === 'string' ? (JSON.parse(this.#packer!.unpack(entry)) as Value) : entry
  }

  /** @returns the key that was dropped to make room */
  setNewest(key: Key, value: Value): Key | undefined {
    this.#packer ??= new TextPacker()
    return this.#entries.setNewest(key, this.#packer.pack(JSON.stringify(value)) ?? value)
  }
}
