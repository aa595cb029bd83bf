import { withSyntaxHint } from '@waiter/base'
import { type DocumentFile, isMap, type JsonObject, type JsonValue } from '@waiter/documents'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'
import { parseJsonText } from './json-text.ts'
import { nameOf, readText } from './read-text.ts'

export type DocumentFormat = 'json' | 'yaml'

/**
 * Reads a file that contains a single map.
 *
 * @throws WaiterError that names the file but does not quote its content
 */
export async function readDocument(
  io: Io,
  file: string,
  format: DocumentFormat,
  bytesMax?: number,
): Promise<JsonObject> {
  return await parseMap({ name: nameOf(file), text: await readText(io, file, bytesMax) }, format)
}

/** Parses a single map from text that has already been read. */
export async function parseMap(file: DocumentFile, format: DocumentFormat): Promise<JsonObject> {
  const value =
    format === 'json'
      ? ((await parseJsonText(file, 'document', '--yaml reads YAML')) as JsonValue)
      : await parseYaml(file)
  if (isMap(value)) return value
  throw cliError('document', `${file.name}: it is not a map of parameters`)
}

async function parseYaml({ name, text }: DocumentFile): Promise<JsonValue> {
  const { ALIASES_MAX, resolveBooleans, YAML_OPTIONS } = await import('@waiter/documents/yaml-dialect')
  const { LineCounter, parseDocument } = await import('yaml')
  const lines = new LineCounter()
  const document = parseDocument(text, { lineCounter: lines, ...YAML_OPTIONS })
  const [problem] = document.errors
  if (problem !== undefined) {
    const { line } = lines.linePos(problem.pos[0])
    throw cliError('document', `${name}:${line}: ${withSyntaxHint(problem.message, text, line)}`)
  }
  resolveBooleans(document)
  try {
    return document.toJS({ maxAliasCount: ALIASES_MAX }) as JsonValue
  } catch (error) {
    throw cliError('document', `${name}: ${(error as Error).message}`)
  }
}
