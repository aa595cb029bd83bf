import { isJsonObject, type JsonObject, ownValue } from '@waiter/services'
import { parseDurationSecs } from './quantity.ts'

/** Something that was not converted, or not fully. */
export interface Note {
  /** Where it stands in the document. */
  readonly path: readonly string[]
  /** What, and why. */
  readonly message: string
}

const NO_PARAMETER = 'Waiter has no parameter for this'

/** A map whose keys are taken one by one. Those that are left in the end have not been converted, and are reported. */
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

  /** The keys that have not been taken yet. */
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
    const value = this.#take(key)
    if (value == null) return undefined
    if (typeof value === 'string') return value
    this.note([key], 'it must be text')
    return undefined
  }

  /** Text or a number, as it is written: Kubernetes takes both for amounts. */
  scalar(key: string): string | undefined {
    const value = this.#take(key)
    if (value == null) return undefined
    if (typeof value === 'string' || typeof value === 'number') return String(value)
    this.note([key], 'it must be text or a number')
    return undefined
  }

  /** `1m30s`, in seconds. */
  seconds(key: string): number | undefined {
    const text = this.text(key)
    const seconds = text === undefined ? undefined : parseDurationSecs(text)
    if (text !== undefined && seconds === undefined) this.note([key], 'it must be a time, such as 90s')
    return seconds
  }

  /** Annotations are text also where they mean a number. */
  number(key: string): number | undefined {
    const value = this.#take(key)
    if (value == null) return undefined
    const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : value
    if (typeof number === 'number' && Number.isFinite(number)) return number
    this.note([key], 'it must be a number')
    return undefined
  }

  /** Empty when there is none. */
  map(key: string): Fields {
    const value = this.#take(key)
    if (value != null && !isJsonObject(value)) this.note([key], 'it must be a map')
    return new Fields(isJsonObject(value) ? value : {}, [...this.#path, key], this.#notes)
  }

  maps(key: string): readonly Fields[] {
    return this.#list(key).flatMap((item, index) => {
      if (isJsonObject(item)) return [new Fields(item, [...this.#path, key, String(index)], this.#notes)]
      this.note([key, String(index)], 'it must be a map')
      return []
    })
  }

  texts(key: string): readonly string[] {
    const items = this.#list(key)
    if (items.every(item => typeof item === 'string')) return items
    this.note([key], 'it must be a list of text')
    return []
  }

  /** Means nothing for Waiter, and nobody misses it. */
  skip(...keys: readonly string[]): void {
    for (const key of keys) this.#taken.add(key)
  }

  /** Reports one key, and takes it. */
  note(path: readonly string[], reason: string): void {
    this.skip(...path.slice(0, 1))
    const full = [...this.#path, ...path]
    this.#notes.push({ path: full, message: `${nameOf(full)}: ${reason}` })
  }

  /** Reports everything that nobody took. Empty maps and lists say nothing. */
  end(reason: string = NO_PARAMETER): void {
    for (const key of this.remainingKeys) if (!isNothing(ownValue(this.#map, key))) this.note([key], reason)
  }

  #list(key: string): readonly unknown[] {
    const value = this.#take(key)
    if (value == null) return []
    if (Array.isArray(value)) return value
    this.note([key], 'it must be a list')
    return []
  }

  #take(key: string): unknown {
    this.#taken.add(key)
    return ownValue(this.#map, key)
  }
}

/** The entries that say something. */
export function withoutEmpty(map: Readonly<Record<string, unknown>>): JsonObject {
  return Object.fromEntries(Object.entries(map).filter(([, value]) => !isNothing(value)))
}

function isNothing(value: unknown): boolean {
  return value == null || value === false || (typeof value === 'object' && Object.keys(value).length === 0)
}

/** The last key of a path: the line says where it stands. */
function nameOf(path: readonly string[]): string {
  const at = path.findLastIndex(step => !/^\d+$/.test(step))
  return path.slice(at).reduce((name, index) => `${name}[${index}]`)
}
