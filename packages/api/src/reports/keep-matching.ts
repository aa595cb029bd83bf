import { isJsonObject, type JsonObject } from '@waiter/services'

/**
 * Keeps the metrics whose dotted name contains `text`, and drops the sections that become empty.
 *
 * @example keepMatching({ a: { b: 1, c: 2 } }, 'a.b') // { a: { b: 1 } }
 */
export function keepMatching(tree: JsonObject, text: string, prefix = ''): Record<string, unknown> {
  const kept: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(tree)) {
    const path = `${prefix}${name}`
    if (path.includes(text)) kept[name] = value
    else if (isJsonObject(value)) {
      const inner = keepMatching(value, text, `${path}.`)
      if (Object.keys(inner).length > 0) kept[name] = inner
    }
  }
  return kept
}
