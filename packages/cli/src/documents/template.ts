import { randomUUID } from 'node:crypto'
import { type DocumentFile, isMap, type JsonObject, type JsonValue } from '@waiter/documents'
import { cliError } from '../errors.ts'
import { type ReadScalar, typeParameter } from './parameter-types.ts'
import { type DocumentFormat, parseMap } from './read-document.ts'

const VARIABLE = /\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)\})/g
/**
 * A random word that surrounds a template variable's name while the file is parsed. It has only letters and digits, so
 * JSON and YAML parsers treat it as ordinary text.
 */
const MARK = `v${randomUUID().slice(-12)}`
const PLACEHOLDER = new RegExp(`${MARK}(\\w+?)${MARK}`, 'g')
const JSON_STRING_OR_WORD = /"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+/g

/**
 * Reads a token file in which `$name` and `${name}` stand for keys, scalars or parts of them; `$$` is a dollar sign. The file is
 * parsed with placeholders, so no value can change its structure.
 *
 * @throws WaiterError for a variable without a value
 */
export async function parseTemplate(
  file: DocumentFile,
  format: DocumentFormat,
  variables: JsonObject,
): Promise<JsonObject> {
  const template = { name: file.name, variables }
  const marked = file.text.replaceAll(VARIABLE, (all, plain?: string, braced?: string) =>
    all === '$$' ? '$' : `${MARK}${plain ?? braced}${MARK}`,
  )
  const text = format === 'json' ? marked.replaceAll(JSON_STRING_OR_WORD, word => quote(template, word)) : marked
  const parsed = await parseMap({ name: file.name, text }, format)
  return fillMap(template, parsed, (value, key) => typeParameter(key, read => fill(template, value, read)))
}

interface Template {
  readonly name: string
  readonly variables: JsonObject
}

function quote(template: Template, word: string): string {
  if (word.startsWith('"') || !word.includes(MARK)) return word
  if (!/["\n]/.test(fillText(template, word))) return `"${word}"`
  const variable = word.replaceAll(PLACEHOLDER, '$$$1')
  throw cliError('document', `${template.name}: ${variable} has a quote or a line break; write it as "${variable}"`)
}

function fill(template: Template, value: JsonValue, read: ReadScalar): JsonValue {
  if (typeof value === 'string' && value.includes(MARK)) return read(fillText(template, value))
  if (Array.isArray(value)) return value.map(item => fill(template, item, read))
  return isMap(value) ? fillMap(template, value, item => fill(template, item, read)) : value
}

function fillMap(
  template: Template,
  map: JsonObject,
  fillValue: (value: JsonValue, key: string) => JsonValue,
): JsonObject {
  const filled = new Map<string, JsonValue>()
  for (const [written, value] of Object.entries(map)) {
    const key = fillText(template, written)
    if (filled.has(key))
      throw cliError('document', `${template.name}: with this context, the key ${key} is there twice`)
    filled.set(key, fillValue(value, key))
  }
  return Object.fromEntries(filled)
}

function fillText({ name: file, variables }: Template, text: string): string {
  return text.replaceAll(PLACEHOLDER, (_, name: string) => {
    const value = Object.hasOwn(variables, name) ? variables[name] : undefined
    if (value !== undefined && typeof value !== 'object') return String(value)
    throw cliError('document', `${file}: the context has no value for $${name} ($$ is a dollar sign)`)
  })
}
