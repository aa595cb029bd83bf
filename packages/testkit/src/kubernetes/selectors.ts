import type { KubeObject, LabelSelector, Labels } from './objects.ts'
import { badRequest } from './status-error.ts'

export type ObjectTest = (object: KubeObject) => boolean

/** Parses the label and field selectors of a list or a watch. Like Waiter, it knows only `KEY=VALUE`. */
export function parseSelectors(query: URLSearchParams): ObjectTest {
  const matchLabels = parsePairs(query.get('labelSelector') ?? '')
  const fields = Object.entries(parsePairs(query.get('fieldSelector') ?? ''))
  return object =>
    selects({ matchLabels }, object.metadata.labels ?? {}) &&
    fields.every(([path, value]) => readPath(object, path) === value)
}

/** Returns true if a ReplicaSet's selector matches these labels. */
export function selects(selector: LabelSelector, labels: Labels): boolean {
  return Object.entries(selector.matchLabels ?? {}).every(([key, value]) => labels[key] === value)
}

function parsePairs(text: string): Labels {
  const pairs = (text === '' ? [] : text.split(',')).map(part => {
    const pair = /^([^\s=!]+)=([^\s=]*)$/.exec(part)?.slice(1)
    if (pair === undefined) throw badRequest(`the fake API server cannot parse the selector "${text}"`)
    return pair
  })
  return Object.fromEntries(pairs)
}

function readPath(object: KubeObject, path: string): string {
  let found: unknown = object
  for (const step of path.split('.')) found = (found as Record<string, unknown> | undefined)?.[step]
  return found === undefined ? '' : String(found)
}
