/**
 * Turns responses and output into facts: one line for each thing on which a program may depend. A release is compatible
 * if it has all facts of the release before it.
 */
import type { TestResponse } from '@waiter/testkit'

export type Facts = readonly string[]

/** `values` compares keys and their values. `keys` compares keys and types, where values differ between runs. */
export type Depth = 'values' | 'keys'

/** Texts that differ between two runs of one release, with their placeholders. */
const VOLATILE: readonly (readonly [RegExp, string])[] = [
  [/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?/g, 'TIME'],
  [/\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d/g, 'TIME'],
  [/\b\d\d:\d\d:\d\d(\.\d+)?/g, 'TIME'],
  [/\b1\d{12}\b/g, 'TIME'],
  [/\b\d+(\.\d+)? ?(ms|s|min)\b/g, 'DURATION'],
  [/(?<=-[0-9a-f]{32})\.[0-9a-z]+-[0-9a-z]+/g, '.INSTANCE'],
  // A command gets this if the machine's own Node has no security fixes.
  [/export PATH="\$\(sh \.waiter\/choose-node\.sh\)\$PATH"; /g, ''],
  [/\bE-[0-9a-f]+/g, 'ETAG'],
  [/(?<=\b(run|step)-)[0-9a-f]{32}\b/g, 'TASK'],
  [/(?<=--from )[0-9a-f]{10}\b/g, 'ENTRY'],
  // In every release, an instance that listens on all addresses gets the one that answers its health check first.
  [/\b127\.0\.0\.\d+|\[::1\]|::1\b|%3A%3A1\b/g, 'LOOPBACK'],
  [/(?<=(LOOPBACK|localhost):)\d+/g, 'PORT'],
  [/(?<=waiter[/-]|waiter version |^)\d+\.\d+\.\d+(?![.\d])/g, 'RELEASE'],
  [/\bnode-1-[\w-]*[0-9a-f]{6,}\b/g, 'ROUTER'],
  [/\b(\d+-)?[0-9a-f]{16}\b/g, 'ID'],
]

/** These keys hold sentences for people, which may be reworded. */
const PROSE = /(^|[.-])(message|reason|advice|cause|description|summary|warnings\[\])$/
/** The values of these keys and headers differ between runs. */
const UNSTABLE = /(^|[.\- ])(content-length|port|pid|cid|ms|ns|bytes|size|cookie|directory|request-id)$/

/** A map by service has the services that run at that moment. */
const SERVICE_ID = /waiter-service-[\w-]*[0-9a-f]{32}/

/** Replaces what differs between runs, and the padding of tables. */
export function normalize(text: string): string {
  return VOLATILE.reduce((result, [pattern, name]) => result.replace(pattern, name), text).replace(
    /(?<=\S) {2,}/g,
    '  ',
  )
}

/** Lists every key of a JSON value by its path. The elements of an array share one path. */
export function describeJson(value: unknown, depth: Depth, path = ''): Facts {
  const key = `key ${path}`
  if (Array.isArray(value))
    return [key, `${key}: array`, ...value.flatMap(one => describeJson(one, depth, `${path}[]`))]
  if (value === null) return depth === 'values' ? [key, `${key} = null`] : [key]
  if (typeof value === 'object') {
    const children = Object.entries(value).flatMap(([name, one]) =>
      describeJson(one, depth, `${path}.${normalize(name).replace(SERVICE_ID, 'SERVICE')}`),
    )
    return [key, `${key}: object`, ...children]
  }
  const isCompared = depth === 'values' && typeof value !== 'function' && !PROSE.test(path) && !UNSTABLE.test(path)
  return [key, `${key}: ${typeof value}`, ...(isCompared ? [`${key} = ${normalize(String(value))}`] : [])]
}

/** Lists the lines of a text with their numbers, because scripts use `head` and `tail`. */
export function describeLines(text: string): Facts {
  const lines = text === '' ? [] : text.trimEnd().split('\n').map(normalize)
  return [...lines.map((line, index) => `line ${index + 1}: ${line}`), `last line: ${lines.at(-1) ?? '(no output)'}`]
}

export function describeResponse({ status, headers, text }: TestResponse, depth: Depth): Facts {
  const type = headers['content-type'] ?? ''
  const fields = Object.entries(headers).flatMap(([name, value]) => {
    // Whether a body is sent in chunks is invisible to clients.
    if (name === 'content-length' || name === 'transfer-encoding') return []
    return [`header ${name}`, ...(UNSTABLE.test(name) ? [] : [`header ${name} = ${normalize(String(value))}`])]
  })
  const isJson = type.includes('json') && text !== ''
  const isData = type.startsWith('text/plain') && status < 400 && depth === 'values'
  const body = isJson ? describeJson(JSON.parse(text), depth) : isData ? describeLines(text) : []
  return [`status ${status}`, ...fields, ...body]
}

/** Lists the names, types and labels in Prometheus text. */
export function describeMetrics(text: string): Facts {
  return text.split('\n').flatMap(line => {
    if (line.startsWith('#')) return line.startsWith('# TYPE') ? [line] : []
    const [name] = line.split(/[{ ]/)
    return [`metric ${name}`, ...[...line.matchAll(/(\w+)="/g)].map(([, label]) => `metric ${name} has label ${label}`)]
  })
}
