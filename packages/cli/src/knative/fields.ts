import { isJsonObject, type JsonObject, ownValue } from '@waiter/services'
import { parseDurationSecs } from '../duration.ts'

/** A report about a field that was not converted, or only partly. */
export interface Note {
  /** The field's path in the document. */
  readonly path: readonly string[]
  /** Says what was not converted, and why. */
  readonly message: string
  /** A `loss` is behaviour that the file asks for, and the result lacks. The import prints equal remarks once. */
  readonly kind: 'loss' | 'remark'
}

const NO_PARAMETER = 'Waiter has no parameter for this'

/**
 * A map whose keys are consumed one by one during conversion. Keys that remain at the end are reported as unconverted.
 */
export class Fields {
  readonly #map: JsonObject
  readonly #path: readonly string[]
  readonly #notes: Note[]
  readonly #taken = new Set<string>()

  constructor(map: JsonObject, path: readonly string[], notes: Note[]) {
    this.#map = map
    this.#path = path
    this.#notes = notes
  }

  get keys(): readonly string[] {
    return Object.keys(this.#map)
  }

  /** The keys that have not been consumed yet. */
  get remainingKeys(): readonly string[] {
    return this.keys.filter(key => !this.#taken.has(key))
  }

  get value(): JsonObject {
    return this.#map
  }

  get isEmpty(): boolean {
    return this.keys.length === 0
  }

  has(key: string): boolean {
    return ownValue(this.#map, key) != null
  }

  text(key: string): string | undefined {
    return this.#read(key, 'text', value => (typeof value === 'string' ? value : undefined))
  }

  /** Reads a string or a number as written, because Kubernetes accepts both for quantities. */
  scalar(key: string): string | undefined {
    return this.#read(key, 'text or a number', value =>
      typeof value === 'string' || typeof value === 'number' ? String(value) : undefined,
    )
  }

  /** Reads a duration such as `1m30s`, in seconds. */
  seconds(key: string): number | undefined {
    const text = this.text(key)
    const seconds = text === undefined ? undefined : parseDurationSecs(text)
    if (text !== undefined && seconds === undefined) this.note([key], 'it must be a time, such as 90s')
    return seconds
  }

  /** Reads a number, which annotations store as a string. */
  number(key: string): number | undefined {
    return this.#read(key, 'a number', value => {
      const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : value
      return typeof number === 'number' && Number.isFinite(number) ? number : undefined
    })
  }

  /** Reads a nested map. A missing key gives an empty map. */
  map(key: string): Fields {
    const map = this.#read<JsonObject>(key, 'a map', value => (isJsonObject(value) ? value : undefined))
    return new Fields(map ?? {}, [...this.#path, key], this.#notes)
  }

  maps(key: string): readonly Fields[] {
    const items = this.#read<readonly unknown[]>(key, 'a list', value => (Array.isArray(value) ? value : undefined))
    return (items ?? []).flatMap((item, index) => {
      if (isJsonObject(item)) return [new Fields(item, [...this.#path, key, String(index)], this.#notes)]
      this.note([key, String(index)], 'it must be a map')
      return []
    })
  }

  /** Consumes keys that are irrelevant to Waiter, without reporting them. */
  skip(...keys: readonly string[]): void {
    for (const key of keys) this.#taken.add(key)
  }

  /** Reports a key as lost, and consumes it. */
  note(path: readonly string[], reason: string): void {
    this.skip(...path.slice(0, 1))
    this.#report(path, reason, 'loss')
  }

  /** Returns the nearest value that Waiter allows, and reports the key if that is another one. */
  clamp(key: string, value: number, min: number, max: number): number {
    const allowed = Math.min(max, Math.max(min, value))
    if (allowed !== value) this.note([key], `Waiter allows ${min} to ${max}, so ${value} becomes ${allowed}`)
    return allowed
  }

  /** Reports a difference that loses no behaviour, such as another default or a step that the user must take. */
  remark(path: readonly string[], reason: string): void {
    this.#report(path, reason, 'remark')
  }

  /** Reports all keys that were not consumed, except empty maps and lists. */
  end(reason: string = NO_PARAMETER): void {
    for (const key of this.remainingKeys) if (!isNothing(ownValue(this.#map, key))) this.note([key], reason)
  }

  #report(path: readonly string[], reason: string, kind: Note['kind']): void {
    const full = [...this.#path, ...path]
    this.#notes.push({ path: full, message: `${nameOf(full)}: ${reason}`, kind })
  }

  /** Consumes a key, and reports its value if `convert` returns undefined for it. */
  #read<Value>(key: string, expected: string, convert: (value: unknown) => Value | undefined): Value | undefined {
    this.#taken.add(key)
    const value = ownValue(this.#map, key)
    if (value == null) return undefined
    const converted = convert(value)
    if (converted === undefined) this.note([key], `it must be ${expected}`)
    return converted
  }
}

/** Removes empty entries from a map. */
export function withoutEmpty(map: Readonly<Record<string, unknown>>): JsonObject {
  return Object.fromEntries(Object.entries(map).filter(([, value]) => !isNothing(value)))
}

function isNothing(value: unknown): boolean {
  return value == null || value === false || (typeof value === 'object' && Object.keys(value).length === 0)
}

/**
 * Names a field by the last key of its path, plus any list indexes. The full path is not needed, because the message
 * also gives the line number.
 */
function nameOf(path: readonly string[]): string {
  const at = path.findLastIndex(step => !/^\d+$/.test(step))
  return path.slice(at).reduce((name, index) => `${name}[${index}]`)
}
