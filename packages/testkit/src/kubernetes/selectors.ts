import type { KubeObject, LabelSelector, Labels, SelectorRequirement } from './objects.ts'
import { badRequest } from './status-error.ts'

export type ObjectTest = (object: KubeObject) => boolean

/** Parses a `labelSelector`, such as `app=a,tier in (x, y),!canary`, into a predicate. */
export function parseLabelSelector(text: string): ObjectTest {
  const requirements = splitOutsideBrackets(text).map(parseRequirement)
  return ({ metadata }) => requirements.every(requirement => isMet(requirement, metadata.labels ?? {}))
}

/** Returns true if a ReplicaSet's selector matches these labels. */
export function selects(selector: LabelSelector, labels: Labels): boolean {
  const wanted = Object.entries(selector.matchLabels ?? {})
  return (
    wanted.every(([key, value]) => labels[key] === value) &&
    (selector.matchExpressions ?? []).every(requirement => isMet(requirement, labels))
  )
}

/** Formats a selector as the `scale` subresource shows it. */
export function formatSelector(selector: LabelSelector): string {
  const equal = Object.entries(selector.matchLabels ?? {}).map(([key, value]) => `${key}=${value}`)
  return [...equal, ...(selector.matchExpressions ?? []).map(formatRequirement)].sort().join(',')
}

/** Parses a `fieldSelector`, such as `spec.nodeName=a,status.phase!=Running`, into a predicate. */
export function parseFieldSelector(text: string): ObjectTest {
  const tests = text.split(',').map(part => {
    const found = /^([\w.[\]]+?)(!=|==?)(.*)$/.exec(part.trim())
    if (found === null) throw badRequest(`unable to parse field selector "${text}"`)
    const [, path = '', operator, value] = found
    return (object: KubeObject) => (readPath(object, path) === value) === (operator !== '!=')
  })
  return object => tests.every(test => test(object))
}

function readPath(object: KubeObject, path: string): string {
  let found: unknown = object
  for (const step of path.split('.')) found = (found as Record<string, unknown> | undefined)?.[step]
  return found === undefined ? '' : String(found)
}

function splitOutsideBrackets(text: string): string[] {
  return text
    .split(/,(?![^(]*\))/)
    .map(part => part.trim())
    .filter(part => part !== '')
}

function parseRequirement(text: string): SelectorRequirement {
  const set = /^(\S+)\s+(in|notin)\s+\(([^)]*)\)$/.exec(text)
  if (set !== null) {
    const values = (set[3] as string).split(',').map(value => value.trim())
    return { key: set[1] as string, operator: set[2] === 'in' ? 'In' : 'NotIn', values }
  }
  const comparison = /^([^\s=!]+)\s*(!=|==?)\s*(\S*)$/.exec(text)
  if (comparison !== null) {
    const operator = comparison[2] === '!=' ? 'NotIn' : 'In'
    return { key: comparison[1] as string, operator, values: [comparison[3] as string] }
  }
  const existence = /^(!?)\s*([^\s=!()]+)$/.exec(text)
  if (existence === null) throw badRequest(`unable to parse requirement: found '${text}'`)
  return { key: existence[2] as string, operator: existence[1] === '!' ? 'DoesNotExist' : 'Exists' }
}

function isMet({ key, operator, values = [] }: SelectorRequirement, labels: Labels): boolean {
  const value = labels[key]
  if (operator === 'Exists') return value !== undefined
  if (operator === 'DoesNotExist') return value === undefined
  return (value !== undefined && values.includes(value)) === (operator === 'In')
}

function formatRequirement({ key, operator, values = [] }: SelectorRequirement): string {
  if (operator === 'Exists') return key
  if (operator === 'DoesNotExist') return `!${key}`
  return `${key} ${operator === 'In' ? 'in' : 'notin'} (${[...values].sort().join(',')})`
}
