import { withSyntaxHint } from '@waiter/base'
import type { JsonObject } from '@waiter/services'
import {
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseAllDocuments,
  type YAMLMap,
} from 'yaml'
import { parseMemory } from './parse-memory.ts'
import type { DocumentProblem, TokenDocument } from './token-document.ts'
import { ALIASES_MAX, resolveBooleans, YAML_OPTIONS } from './yaml-dialect.ts'

/** A file that a user wrote. */
export interface DocumentFile {
  /** The path as the user wrote it. */
  readonly name: string
  readonly text: string
}

/** A parsed map, with the source positions of its keys. */
export interface WrittenMap extends Pick<TokenDocument, 'placeOf' | 'sourceOf'> {
  readonly value: JsonObject
}

/**
 * Reads maps from YAML or JSON documents and lists. An invalid document does not stop the others from being read.
 *
 * @param expected the error message for a value that is not a map
 */
export function readMaps(
  file: DocumentFile,
  expected: string,
): { readonly maps: readonly WrittenMap[]; readonly problems: readonly DocumentProblem[] } {
  const lines = new LineCounter()
  const parsed = parseAllDocuments(file.text, { lineCounter: lines, ...YAML_OPTIONS })
  const problems: DocumentProblem[] = []
  const maps: WrittenMap[] = []
  for (const document of parsed) {
    const [first] = [...document.errors, ...document.warnings]
    if (first !== undefined) {
      const { line } = lines.linePos(first.pos[0])
      problems.push({ file: file.name, line, message: withSyntaxHint(first.message, file.text, line) })
      continue
    }
    resolveBooleans(document)
    const { contents } = document
    if (contents === null || (isScalar(contents) && contents.value === null)) continue
    for (const node of isSeq(contents) ? contents.items : [contents]) {
      const one = readOne({ file, document, lines }, node, expected)
      if ('message' in one) problems.push(one)
      else maps.push(one)
    }
  }
  return { maps, problems }
}

interface Source {
  readonly file: DocumentFile
  readonly document: Document
  readonly lines: LineCounter
}

function readOne({ file, document, lines }: Source, node: unknown, expected: string): WrittenMap | DocumentProblem {
  const line = isNode(node) ? lineOf(lines, node) : 1
  if (!isMap(node)) return { file: file.name, line, message: expected }
  try {
    return {
      value: withMemoryInMib(node.toJS(document, { maxAliasCount: ALIASES_MAX }) as JsonObject),
      placeOf: path => ({ file: file.name, line: lineOf(lines, keyAt(node, path) ?? node) }),
      sourceOf: path => sourceAt(node, path),
    }
  } catch (error) {
    return { file: file.name, line, message: (error as Error).message }
  }
}

/** An amount of memory may have a unit, as in the flag `--mem`. */
function withMemoryInMib(map: JsonObject): JsonObject {
  const amounts = ['mem', 'build-mem'].flatMap(key => {
    const mib = typeof map[key] === 'string' ? parseMemory(map[key]) : undefined
    return mib === undefined ? [] : [[key, mib] as const]
  })
  return { ...map, ...Object.fromEntries(amounts) }
}

/**
 * Returns the YAML node (a key or a list item) at `path`. If the file lacks part of the path, returns the deepest node
 * that exists.
 */
function keyAt(map: YAMLMap, path: readonly string[]): Node | undefined {
  let found: Node | undefined
  let node: unknown = map
  for (const step of path) {
    const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && String(key.value) === step) : undefined
    const next: unknown = isSeq(node) ? node.items[Number(step)] : pair?.value
    const written: unknown = pair === undefined ? next : pair.key
    if (!isNode(written)) break
    found = written
    node = next
  }
  return found
}

function sourceAt(map: YAMLMap, path: readonly string[]): string | undefined {
  const node = map.getIn(path, true)
  return isScalar(node) ? (node.source ?? String(node.value)) : undefined
}

function lineOf(lines: LineCounter, node: Node): number {
  return node.range == null ? 1 : lines.linePos(node.range[0]).line
}
