import { attempt } from '@waiter/base'
import { isMap, type JsonObject, type JsonValue } from '@waiter/documents'
import { parse, TomlError } from 'smol-toml'
import { folderError } from '../errors.ts'
import type { Source } from './provider.ts'

/** Reads a TOML file. A missing one is empty. @throws WaiterError with the line of a mistake */
export function readToml(source: Source, path: string): JsonObject {
  try {
    return parse(source.read(path), { integersAsBigInt: 'asNeeded' }) as JsonObject
  } catch (error) {
    if (!(error instanceof TomlError)) throw error
    throw folderError(`${path}:${error.line}: ${error.message.split('\n')[0]}`, error)
  }
}

/** Returns the map below the keys, or an empty one. */
export function mapAt(value: JsonValue | undefined, ...keys: readonly string[]): JsonObject {
  const found = keys.reduce((above, key) => (isMap(above) ? above[key] : undefined), value)
  return isMap(found) ? found : {}
}

export function listOf(value: JsonValue | undefined): readonly JsonValue[] {
  return Array.isArray(value) ? value : []
}

/** A broken manifest is left to the package manager, which reports it. */
export function parseMember(text: string): JsonObject {
  return mapAt(attempt(() => JSON.parse(text)))
}
